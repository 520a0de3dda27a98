// Package export writes selected spans into a folder, as flat Parquet or as OTLP, for clew export.
// docs/export.md describes the files.
//
//	tables.go       the Parquet tables spans, events and links
//	partitions.go   divides their rows by hour, within a memory limit
//	parquet.go      writes one Parquet file
//	otlp.go         writes OTLP
package export

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/querier/offline"
)

// Format is a format of exported files.
type Format string

// The formats.
const (
	Parquet  Format = "parquet"
	OTLP     Format = "otlp"
	OTLPJSON Format = "otlp-json"
)

// ParseFormat returns the format with a name.
func ParseFormat(name string) (Format, error) {
	switch f := Format(strings.ToLower(strings.TrimSpace(name))); f {
	case Parquet, OTLP, OTLPJSON:
		return f, nil
	}
	return "", fmt.Errorf("%.40q: want parquet, otlp or otlp-json", name)
}

// Options configure an export.
type Options struct {
	// Folder must be empty or missing.
	Folder string
	Format Format
	// BufferBytes limits the rows that wait to be written as Parquet.
	BufferBytes int
	// Progress is as in offline.Sink.
	Progress func(done, total int64)
}

// Result counts what was written.
type Result struct {
	Spans, Files int
	Bytes        int64
	// Thinned counts the spans with a retention weight above 1, which OTLP cannot hold.
	Thinned int
}

// writer writes one format.
type writer interface {
	add(*offline.Span) error
	// finish writes what is buffered, and closes all files.
	finish() error
	// abandon closes all files after an error.
	abandon()
}

// unfinished is the subfolder that has the files until all are written. SQL engines ignore names that start
// with an underscore.
const unfinished = "_unfinished"

// Run exports a selection. After an error, it leaves no files.
func Run(ctx context.Context, r *offline.Reader, selection *offline.Selection, o Options) (res Result, err error) {
	dir, err := begin(o.Folder)
	if err != nil {
		return res, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	var w writer = &otlpWriter{dir: dir, json: o.Format == OTLPJSON}
	if o.Format == Parquet {
		w = newTables(dir, o.BufferBytes)
	}
	err = r.Select(ctx, selection, offline.Sink{Progress: o.Progress, Add: func(s *offline.Span) error {
		if res.Spans++; s.RetentionWeight > 1 {
			res.Thinned++
		}
		return w.add(s)
	}})
	if err == nil {
		err = w.finish()
	}
	if err != nil {
		w.abandon()
		return res, err
	}
	err = publish(dir, &res)
	return res, err
}

// begin creates the subfolder for unfinished files.
func begin(folder string) (string, error) {
	if err := os.MkdirAll(folder, vfs.DirMode); err != nil {
		return "", err
	}
	entries, err := os.ReadDir(folder)
	if err != nil {
		return "", err
	}
	for _, e := range entries {
		if e.Name() != "lost+found" { // the root of a new volume has it
			return "", fmt.Errorf("%s is not empty (it has %s), and spans would be counted twice: delete it, or choose another folder", folder, e.Name())
		}
	}
	dir := filepath.Join(folder, unfinished)
	return dir, os.Mkdir(dir, vfs.DirMode)
}

// publish counts the files in dir, and moves them to its parent.
func publish(dir string, res *Result) error {
	err := filepath.WalkDir(dir, func(_ string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		info, err := e.Info()
		if err == nil {
			res.Files, res.Bytes = res.Files+1, res.Bytes+info.Size()
		}
		return err
	})
	if err != nil {
		return err
	}
	entries, err := os.ReadDir(dir)
	for i := 0; i < len(entries) && err == nil; i++ {
		err = os.Rename(filepath.Join(dir, entries[i].Name()), filepath.Join(dir, "..", entries[i].Name()))
	}
	return err
}
