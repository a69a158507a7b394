//! What one rendering may do in all. Values are shared, so that a few lines of a template can ask for more than any machine
//! has: a list that holds another twice, sixty levels deep, is small, and its text would fill every disk there is.
//!
//! What makes or walks values counts it here, before where it can be large. Each rendering has a thread of its own, and with
//! it a count of its own.

use std::cell::Cell;

use crate::value::Value;

/// In bytes made or looked at. A fuzzer would spend its time on inputs that take seconds to get there.
const MOST: usize = if cfg!(fuzzing) { 1 << 25 } else { 1 << 30 };

/// What a value costs besides its text.
pub(crate) const VALUE: usize = 64;

/// What a part of a text costs that becomes an item of a list: for a while it is there twice.
pub(crate) const PART: usize = 4 * VALUE;

/// What a byte of a text costs that is parsed into values or templates.
pub(crate) const PARSED: usize = 16;

/// What takes as long as some milliseconds of anything else: a hash that is slow by design, a key's primes.
pub(crate) const SLOW: usize = (1 << 30) / 100;

thread_local! {
    static SPENT: Cell<usize> = const { Cell::new(0) };
}

/// Counts what is about to be done.
///
/// # Errors
///
/// It is too much, as is all that comes after it.
pub(crate) fn spend(amount: usize) -> Result<(), &'static str> {
    SPENT.set(SPENT.get().saturating_add(amount));
    if SPENT.get() > MOST { Err("the chart asks for more than one rendering may do") } else { Ok(()) }
}

/// What it costs to make a value, or to look at it, without what is in its parts.
pub(crate) fn of(value: &Value) -> usize {
    match value {
        Value::String(text) | Value::Bytes(text) => VALUE + text.len(),
        Value::List(_, items) => VALUE + VALUE * items.len(),
        Value::Map(_, map) => VALUE + 2 * VALUE * map.borrow().len(),
        Value::Absent
        | Value::Nil
        | Value::Bool(_)
        | Value::Integer(..)
        | Value::Float(_)
        | Value::Time(_)
        | Value::Duration(_)
        | Value::Object(_) => VALUE,
    }
}
