package export

import (
	"fmt"
	"os"
	"path/filepath"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/internal/validtext"
	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/querier/offline"
	"github.com/clewtrace/clew/storage/trace"
)

const (
	// requestBytes limits a protobuf file. It is below the 4 MiB that gRPC servers accept by default.
	requestBytes = 4_000_000
	// lineBytes limits the protobuf form of one JSON line, so that the line usually stays below the 1 MiB that
	// the Collector's file receiver reads by default.
	lineBytes = 192 << 10
	// fileBytes is the size after which a JSON or Parquet file is ended.
	fileBytes = 256 << 20
)

// otlpWriter writes export requests: as protobuf with one in each file, or as JSON with one in each line.
// Only a request with a single span may exceed its limit.
type otlpWriter struct {
	dir     string
	json    bool
	request offline.Request
	files   int
	file    *os.File
	written int // to file
}

func (w *otlpWriter) add(s *offline.Span) error {
	limit := requestBytes
	if w.json {
		limit = lineBytes
	}
	if w.request.SizeWith(s) > limit {
		if err := w.flush(); err != nil {
			return err
		}
	}
	w.request.Add(s)
	return nil
}

func (w *otlpWriter) flush() (err error) {
	if w.request.Empty() {
		return nil
	}
	data, extension := w.request.Take(), "pb"
	if w.json {
		extension = "jsonl"
		if data, err = jsonLine(data); err != nil {
			return err
		}
	}
	if w.file == nil {
		w.files++
		if w.file, err = vfs.CreatePrivate(filepath.Join(w.dir, fmt.Sprintf("traces-%06d.%s", w.files, extension))); err != nil {
			return err
		}
	}
	if _, err := w.file.Write(data); err != nil {
		return err
	}
	if w.written += len(data); w.json && w.written < fileBytes {
		return nil
	}
	return w.closeFile()
}

func (w *otlpWriter) closeFile() (err error) {
	if w.file != nil {
		err = w.file.Close()
	}
	w.file, w.written = nil, 0
	return err
}

func (w *otlpWriter) finish() error {
	if err := w.flush(); err != nil {
		return err
	}
	return w.closeFile()
}

func (w *otlpWriter) abandon() { _ = w.closeFile() } // the file is deleted next

func jsonLine(request []byte) ([]byte, error) {
	data, err := (&ptrace.ProtoUnmarshaler{}).UnmarshalTraces(request)
	if err != nil { // Clew stores some odd spans that the Collector's decoder refuses
		traces, err := trace.AssembleAll(request)
		if err != nil {
			return nil, err
		}
		data = ptrace.NewTraces()
		for _, t := range traces {
			trace.Decode(t).ResourceSpans().MoveAndAppendTo(data.ResourceSpans())
		}
	}
	line, err := (&ptrace.JSONMarshaler{}).MarshalTraces(data)
	return append(validtext.JSON(line), '\n'), err
}
