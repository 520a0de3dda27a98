// Package spanfile reads spans from files and streams, and recognizes their formats by their content: OTLP in
// protobuf and JSON, the files of the Collector's file exporter, and the JSON of Jaeger and Zipkin.
package spanfile

import (
	"bytes"
	"compress/bzip2"
	"errors"
	"fmt"
	"io"
	"regexp"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
	"golang.org/x/text/encoding/unicode"
)

const (
	// maxItemBytes limits what must be in memory as a whole: one protobuf message, one ResourceSpans in JSON, or
	// one of Jaeger's traces.
	maxItemBytes = 128 << 20
	// maxLayers limits the nesting of compression and framing.
	maxLayers = 4
	// sniffBytes is how much of a stream decides its format.
	sniffBytes = 512
	// searchBytes is how much of a stream is searched for a format if its start is damaged.
	searchBytes = 4 << 20
)

var errTooLarge = fmt.Errorf("a message or a trace is larger than %d MiB", maxItemBytes>>20)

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
	r.warn()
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
	in := &window{in: raw}
	has := func(at int, magic string) bool {
		head := in.peek(sniffBytes)
		return len(head) >= at && bytes.HasPrefix(head[at:], []byte(magic))
	}
	for _, f := range foreign {
		if has(f.at, f.magic) {
			return errors.New(f.what)
		}
	}
	// A file that was truncated while its writer had it open begins with zeros. So does the length of a frame.
	hadZeros := has(0, "\x00")
	if r.skipZeros(in) {
		return r.frames(in, layer)
	}
	head := in.peek(sniffBytes)
	head = bytes.Clone(head[:min(len(head), sniffBytes)])
	switch {
	case len(head) == 0:
		return in.failure()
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
	case (has(0, "\xff\xfe") || has(0, "{\x00") || has(0, "[\x00")) && has(3, "\x00"), has(0, "\xfe\xff\x00"): // Windows PowerShell writes UTF-16
		return r.json(&window{in: unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewDecoder().Reader(in)})
	case hadZeros && hasFrame(in, 0, searchBytes): // the first one is damaged
		return r.frames(in, layer)
	case has(0, utf8BOM), isText(head):
		return r.json(in)
	case isRequestTag(head[0]):
		return r.protobuf(in)
	case isDelimited(head):
		return r.delimited(in, layer)
	}
	return r.damagedStart(in, layer)
}

// jsonLine matches the start of a line of JSON.
var jsonLine = regexp.MustCompile(`(^|[\x00\n])\[*\{"\w+":`)

// damagedStart reads a stream that does not begin like any format, if a frame or a line of JSON follows soon.
func (r *reader) damagedStart(in *window, layer int) error {
	if hasFrame(in, 0, searchBytes) {
		return r.frames(in, layer)
	}
	if head := in.peek(searchBytes); jsonLine.Match(head[:min(len(head), searchBytes)]) {
		return r.json(in)
	}
	return errUnknownFormat
}

// isText reports whether some bytes have no control characters, which protobuf has from its first attribute on.
// Zeros do not count, because a crash leaves them in any file.
func isText(b []byte) bool {
	return !bytes.ContainsFunc(b, func(c rune) bool { return c > 0 && c < ' ' && c != '\t' && c != '\n' && c != '\r' })
}
