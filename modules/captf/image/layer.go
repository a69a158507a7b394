package main

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"time"
)

// Of every file, so that the same content is the same layer.
var epoch = time.Unix(0, 0)

// layer is an archive that is being written. An error of the archive stays with it, and shows when it is closed.
type layer struct {
	archive *tar.Writer
	folders map[string]bool
	failed  error
}

// folder adds a folder, with all above it.
func (l *layer) folder(name string, mode int64) {
	if name == "." || l.folders[name] {
		return
	}
	l.folder(path.Dir(name), 0o755)
	l.folders[name] = true
	l.add(&tar.Header{Typeflag: tar.TypeDir, Name: name + "/", Mode: mode})
}

func (l *layer) add(header *tar.Header) {
	header.ModTime, header.Format = epoch, tar.FormatPAX
	if err := l.archive.WriteHeader(header); l.failed == nil {
		l.failed = err
	}
}

// program adds a file that everybody may run.
func (l *layer) program(name, from string) error {
	opened, err := os.Open(from)
	if err != nil {
		return err
	}
	defer opened.Close()
	info, err := opened.Stat()
	if err != nil {
		return err
	}
	l.folder(path.Dir(name), 0o755)
	l.add(&tar.Header{Typeflag: tar.TypeReg, Name: name, Mode: 0o755, Size: info.Size()})
	_, err = io.Copy(l.archive, opened)
	return err
}

// text adds a file that everybody may read.
func (l *layer) text(name string, content []byte) error {
	l.folder(path.Dir(name), 0o755)
	l.add(&tar.Header{Typeflag: tar.TypeReg, Name: name, Mode: 0o644, Size: int64(len(content))})
	_, err := l.archive.Write(content)
	return err
}

// module adds the files of a module: those of the language, and nothing that a client left beside them.
func (l *layer) module(name, from string) error {
	return filepath.WalkDir(from, func(found string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if entry.IsDir() && entry.Name() == ".terraform" {
			return fs.SkipDir
		}
		if entry.IsDir() || filepath.Ext(found) != ".tf" {
			return nil
		}
		below, err := filepath.Rel(from, found)
		if err != nil {
			return err
		}
		content, err := os.ReadFile(found)
		if err != nil {
			return err
		}
		return l.text(path.Join(name, filepath.ToSlash(below)), content)
	})
}

// pack puts a provider into the archive in which mirrors keep it.
func pack(provider, name string) ([]byte, error) {
	opened, err := os.Open(provider)
	if err != nil {
		return nil, err
	}
	defer opened.Close()
	var packed bytes.Buffer
	archive := zip.NewWriter(&packed)
	// Its layer is compressed, and unpacked once a node. This is unpacked by every Job.
	header := &zip.FileHeader{Name: name, Method: zip.Store}
	// Clients keep the mode.
	header.SetMode(0o755)
	file, err := archive.CreateHeader(header)
	if err != nil {
		return nil, err
	}
	if _, err := io.Copy(file, opened); err != nil {
		return nil, err
	}
	if err := archive.Close(); err != nil {
		return nil, err
	}
	return packed.Bytes(), nil
}
