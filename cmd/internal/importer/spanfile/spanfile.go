// Package spanfile reads spans from files and streams, and recognizes their formats by their content: OTLP in
// protobuf and JSON, the files of the Collector's file exporter, and the JSON of Jaeger and Zipkin.
package spanfile

import (
	"bufio"
	"bytes"
	"compress/bzip2"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
	"golang.org/x/text/encoding/unicode"

	"github.com/clewtrace/clew/cmd/internal/importer"
)

const (
	// maxItemBytes limits what must be in memory as a whole: one protobuf message, one ResourceSpans in JSON, or
	// one of Jaeger's traces.
	maxItemBytes = 128 << 20
	// maxLayers limits the nesting of compression and framing.
	maxLayers = 4
	// partBytes is the amount of OTLP between two places at which an import can resume.
	partBytes = 64 << 20
	// sniffBytes is how much of a stream decides its format.
	sniffBytes = 512
)

var errTooLarge = fmt.Errorf("a message or a trace is larger than %d MiB", maxItemBytes>>20)

// Files is a list of files to import.
type Files struct {
	Units []importer.Unit
	Bytes int64
}

// List returns the given files, and all files below the given folders except for hidden ones. A path that
// cannot be read becomes a unit that reports why.
func List(paths []string) *Files {
	files, seen := &Files{}, map[string]bool{}
	add := func(path string, err error) {
		u := importer.Unit{Name: path, Times: importer.Always}
		var info fs.FileInfo
		if err == nil {
			info, err = os.Stat(path)
		}
		if err == nil && !info.Mode().IsRegular() {
			err = errors.New("it is not a regular file")
		}
		if err == nil {
			path, err = filepath.Abs(path)
		}
		if err != nil {
			u.Read = func(context.Context, importer.Range, importer.Output) error { return err }
			files.Units = append(files.Units, u)
		} else if !seen[path] {
			u.Key = fmt.Sprintf("file %q %d %d", path, info.Size(), info.ModTime().UnixNano())
			u.Read = func(_ context.Context, _ importer.Range, out importer.Output) error { return readFile(path, out) }
			seen[path], files.Units, files.Bytes = true, append(files.Units, u), files.Bytes+info.Size()
		}
	}
	for _, root := range paths {
		if info, err := os.Stat(root); err != nil || !info.IsDir() {
			add(root, err)
			continue
		}
		// With the separator, WalkDir follows a root that is a symbolic link.
		root += string(filepath.Separator)
		_ = filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error { // add keeps the errors
			switch hidden := err == nil && path != root && strings.HasPrefix(d.Name(), "."); {
			case hidden && d.IsDir():
				return fs.SkipDir
			case err != nil || !hidden && !d.IsDir():
				add(path, err)
			}
			return nil
		})
	}
	return files
}

func readFile(path string, out importer.Output) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	return Read(f, &inParts{Output: out, part: -1})
}

// inParts divides a file into parts. A file cannot be entered in the middle, so parts that are done are read
// again, but not written.
type inParts struct {
	importer.Output
	bytes int64
	part  int
	done  bool
}

// Spans implements importer.Output.
func (p *inParts) Spans(otlp []byte) (err error) {
	if part := int(p.bytes / partBytes); part != p.part {
		p.part = part
		if p.done, err = p.Part(part); err != nil {
			return err
		}
	}
	if p.bytes += int64(len(otlp)); p.done {
		return nil
	}
	return p.Output.Spans(otlp)
}

// Sink receives what Read finds. It is a subset of importer.Output.
type Sink interface {
	Spans(otlp []byte) error
	Problem(error)
	Warning(string)
}

// Read passes the spans of a stream to out. It reports damage after which it can go on to out.Problem, and
// returns other errors.
func Read(in io.Reader, out Sink) error {
	r := &reader{out: out}
	err := r.stream(in, 0)
	if text := r.unread.Message(); text != "" {
		out.Warning(text)
	}
	return err
}

// foreign lists the first bytes of files that people may try to import.
var foreign = []struct {
	at          int
	magic, what string
}{
	{0, "PAR1", "it is a Parquet file: for Tempo's blocks, use clew import tempo"},
	{0, "PK\x03\x04", "it is a zip archive: unpack it first"},
	{257, "ustar", "it is a tar archive: unpack it first"},
	{0, "\xfd7zXZ", "it is compressed with xz: unpack it first"},
	{0, "\x04\x22\x4d\x18", "it is compressed with lz4: unpack it first"},
	{0, "\xff\x06\x00\x00", "it is compressed with Snappy: unpack it first"},
}

const (
	gzipMagic = "\x1f\x8b\x08"
	zstdMagic = "\x28\xb5\x2f\xfd"
	utf8BOM   = "\xef\xbb\xbf"
)

// stream reads a stream of any format.
func (r *reader) stream(raw io.Reader, layer int) error {
	if layer > maxLayers {
		return fmt.Errorf("it has more than %d layers of compression", maxLayers)
	}
	in := bufio.NewReaderSize(raw, 64<<10)
	head, err := in.Peek(sniffBytes)
	if len(head) == 0 {
		return withoutEOF(err)
	}
	has := func(at int, magic string) bool { return len(head) >= at && bytes.HasPrefix(head[at:], []byte(magic)) }
	for _, f := range foreign {
		if has(f.at, f.magic) {
			return errors.New(f.what)
		}
	}
	switch {
	case has(0, gzipMagic):
		z, err := gzip.NewReader(in)
		if err != nil {
			return err
		}
		return r.stream(z, layer+1)
	case has(0, zstdMagic):
		z, err := zstd.NewReader(in, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(maxItemBytes))
		if err != nil {
			return err
		}
		defer z.Close()
		return r.stream(z, layer+1)
	case has(0, "BZh") && has(4, "1AY&SY"):
		return r.stream(bzip2.NewReader(in), layer+1)
	case has(0, "\xff\xfe") && has(3, "\x00"), has(0, "\xfe\xff\x00"): // Windows PowerShell writes UTF-16
		return r.json(unicode.UTF16(unicode.LittleEndian, unicode.ExpectBOM).NewDecoder().Reader(in))
	case has(0, utf8BOM):
		_, _ = in.Discard(len(utf8BOM)) // they are in the buffer
		return r.json(in)
	case isText(head):
		return r.json(in)
	case head[0] == resourceSpansTag:
		return r.protobuf(in)
	case head[0] <= maxItemBytes>>24:
		return r.frames(in, layer, readFixedLength)
	}
	return r.frames(in, layer, readVarintLength)
}

// isText reports whether some bytes have no control characters, which protobuf has from its first attribute on.
func isText(b []byte) bool {
	return !bytes.ContainsFunc(b, func(c rune) bool { return c < ' ' && c != '\t' && c != '\n' && c != '\r' })
}

func withoutEOF(err error) error {
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}
