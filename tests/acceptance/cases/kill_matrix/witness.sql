-- Writes down what each transaction changes. Renewed leases are left out, since they come by the clock; tombstones, since they
-- come with a deletion.
CREATE TABLE act (number INTEGER PRIMARY KEY, at REAL NOT NULL, what TEXT NOT NULL, secrets TEXT);
CREATE INDEX act_by_name ON act (what);

CREATE TRIGGER made AFTER INSERT ON record WHEN NEW.kind != 'Tombstone' BEGIN
    INSERT INTO act (at, what, secrets) VALUES (unixepoch('subsec'),
        NEW.kind || iif(NEW.kind = 'Lease', '', ' ' || NEW.name) || ' made', NEW.body ->> 'secrets');
END;

CREATE TRIGGER deleted AFTER DELETE ON record BEGIN
    INSERT INTO act (at, what) VALUES (unixepoch('subsec'),
        OLD.kind || iif(OLD.kind = 'Lease', '', ' ' || OLD.name) || ' deleted');
END;

-- A change is named by what it changes, so that it is known again in a run that was taken up half-way: by the outermost fields
-- that differ and are not objects on both sides, and by the reasons of conditions that are new.
CREATE TRIGGER changed AFTER UPDATE ON record WHEN NEW.kind != 'Lease' BEGIN
    INSERT INTO act (at, what, secrets) VALUES (unixepoch('subsec'),
        NEW.kind || ' ' || NEW.name || ': ' || coalesce((SELECT group_concat(field, ', ') FROM (
            SELECT DISTINCT CASE
                WHEN node.fullkey = '$.conditions' THEN 'conditions' || coalesce((
                    SELECT ' ' || group_concat(DISTINCT value ->> 'reason') FROM json_each(NEW.body, '$.conditions')
                    WHERE value ->> 'reason' NOT IN (SELECT value ->> 'reason' FROM json_each(OLD.body, '$.conditions'))), '')
                -- Their keys hold paths.
                WHEN node.fullkey LIKE '%chart_digests%' THEN 'chart_digests'
                ELSE iif(coalesce(NEW.body -> node.fullkey, 'null') IN ('null', 'false', '"Untouched"'), 'no ', '') ||
                    replace(substr(coalesce(
                        (SELECT replace(node.fullkey, uid, name) FROM record WHERE instr(node.fullkey, uid)),
                        node.fullkey), 3), '"', '')
            END AS field
            FROM (SELECT fullkey, path FROM json_tree(NEW.body) UNION SELECT fullkey, path FROM json_tree(OLD.body)) AS node
            -- Whether these change hangs on the operations before.
            WHERE node.fullkey != '$.state' AND node.fullkey NOT LIKE '$.charts%' AND node.fullkey NOT LIKE '%released%'
                AND NOT instr(node.fullkey, '[') AND NEW.body -> node.fullkey IS NOT OLD.body -> node.fullkey
                AND json_type(NEW.body, node.path) = 'object' AND json_type(OLD.body, node.path) = 'object'
                AND (json_type(NEW.body, node.fullkey), json_type(OLD.body, node.fullkey)) IS NOT ('object', 'object')
            ORDER BY field)), 'nothing'),
        NEW.body ->> 'secrets');
END;

-- The acts at which something is to happen: the so-manieth of that name.
CREATE TABLE held (id INTEGER PRIMARY KEY, what TEXT NOT NULL, count INTEGER NOT NULL, is_before INTEGER NOT NULL);
CREATE VIEW due AS SELECT * FROM held WHERE count = (SELECT count(*) FROM act WHERE what = held.what);
CREATE TABLE weight (text TEXT NOT NULL);
CREATE VIEW forever AS
    WITH RECURSIVE turn(number) AS (SELECT 1 UNION ALL SELECT number + 1 FROM turn) SELECT number FROM turn;

-- Nothing of a transaction can be seen from outside, unless it writes so much that SQLite has to begin putting it into the log
-- beside the file.
CREATE TRIGGER holds AFTER INSERT ON act WHEN EXISTS (SELECT 1 FROM due WHERE is_before AND what = NEW.what) BEGIN
    INSERT INTO weight SELECT replace(hex(zeroblob(800000)), '00', id || ' is held ') FROM due WHERE what = NEW.what;
    SELECT count(number) FROM forever;
END;

-- Whoever waits for an act has the time to stop the provider before its next one.
CREATE TRIGGER brakes BEFORE INSERT ON act WHEN EXISTS
    (SELECT 1 FROM due WHERE NOT is_before AND what = (SELECT what FROM act ORDER BY number DESC LIMIT 1)) BEGIN
    SELECT count(number) FROM (SELECT number FROM forever LIMIT 400000);
END;
