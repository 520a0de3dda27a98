package spanfile

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/clewtrace/clew/distributor/lenient"
)

const (
	// lineSniffBytes is how much of a text decides whether each of its lines is a document.
	lineSniffBytes = 8 << 20
	// maxDepth limits the lists and objects around a trace or a span.
	maxDepth = 8
)

// json reads a sequence of JSON documents. If each has a line of its own, a damaged one costs only its line.
func (r *reader) json(raw io.Reader) error {
	defer r.flushZipkin()
	var head bytes.Buffer
	_, readErr := io.CopyN(&head, raw, lineSniffBytes)
	if readErr != nil {
		raw = failing{readErr}
	}
	byLine, in := hasLines(head.Bytes()), bufio.NewReaderSize(io.MultiReader(&head, raw), 64<<10)
	if first := bytes.TrimSpace(head.Bytes()); !byLine && len(first) > 0 && first[0] != '{' && first[0] != '[' {
		return errUnknownFormat
	}
	if !byLine {
		return r.documents(in)
	}
	outer := r.where
	for n := 1; ; n++ {
		r.where = fmt.Sprintf("%sline %d: ", outer, n)
		l := &line{in: in}
		err := r.documents(l)
		if r.stopped != nil {
			return r.stopped
		}
		if _, readErr := io.Copy(io.Discard, l); readErr != nil {
			return fmt.Errorf("line %d: %w", n, midway(readErr))
		} else if err != nil {
			r.problem(err)
		}
		if l.last {
			return nil
		}
	}
}

// failing is the rest of a stream that has ended or failed.
type failing struct{ err error }

func (f failing) Read([]byte) (int, error) { return 0, f.err }

// hasLines reports whether a text has one document in each line. The first line may be damaged. Within a larger
// document, two lines that are documents by themselves cannot follow each other.
func hasLines(head []byte) bool {
	lines := bytes.SplitN(bytes.TrimSpace(head), []byte("\n"), 4)
	isDocument := func(n int) bool {
		if n >= len(lines) {
			return false
		}
		text := bytes.TrimSpace(lines[n])
		return len(text) > 0 && (text[0] == '{' || text[0] == '[') && json.Valid(text)
	}
	return len(lines) > 1 && isDocument(0) || isDocument(1) && (len(lines) == 2 || isDocument(2))
}

// line reads up to the next line break.
type line struct {
	in   *bufio.Reader
	err  error // io.EOF after the line
	last bool
}

func (l *line) Read(p []byte) (int, error) {
	if l.err != nil {
		return 0, l.err
	}
	if _, l.err = l.in.Peek(1); l.err != nil {
		l.last = true
		return 0, l.err
	}
	b, _ := l.in.Peek(min(len(p), l.in.Buffered()))
	if end := bytes.IndexByte(b, '\n'); end >= 0 {
		b, l.err = b[:end+1], io.EOF
	}
	return l.in.Discard(copy(p, b))
}

// walker finds the spans in JSON documents without holding a whole document in memory.
type walker struct {
	*reader
	d *json.Decoder
}

// itemLimit fails a decoder that buffers more than maxItemBytes.
type itemLimit struct {
	io.Reader
	d    *json.Decoder
	read int64
}

func (l *itemLimit) Read(p []byte) (int, error) {
	if l.read-l.d.InputOffset() > maxItemBytes {
		return 0, errTooLarge
	}
	n, err := l.Reader.Read(p)
	l.read += int64(n)
	return n, err
}

func (r *reader) documents(in io.Reader) error {
	limit := &itemLimit{Reader: in}
	limit.d = json.NewDecoder(limit)
	w := &walker{r, limit.d}
	for {
		t, err := w.d.Token()
		if errors.Is(err, io.EOF) {
			return nil
		} else if err == nil {
			err = w.value(t, 0)
		}
		if r.stopped != nil {
			return r.stopped
		} else if err != nil {
			return fmt.Errorf("JSON near byte %d: %w", w.d.InputOffset(), midway(err))
		}
	}
}

// value reads the value that starts with a token.
func (w *walker) value(t json.Token, depth int) error {
	switch {
	case depth > maxDepth:
		return errUnknownFormat
	case t == nil:
		return nil
	case t == json.Delim('{'):
		return w.object(depth)
	case t == json.Delim('['):
		return w.elements(func() error { return w.next(depth + 1) })
	}
	return errUnknownFormat
}

func (w *walker) next(depth int) error {
	t, err := w.d.Token()
	if err != nil {
		return err
	}
	return w.value(t, depth)
}

// elements calls each for the rest of a list or an object, and consumes its end.
func (w *walker) elements(each func() error) error {
	for w.d.More() {
		if err := each(); err != nil {
			return err
		} else if w.stopped != nil {
			return w.stopped
		}
	}
	_, err := w.d.Token()
	return err
}

// object reads a container of spans piece by piece, and any other object as a whole.
func (w *walker) object(depth int) error {
	fields, size, isContainer := map[string]json.RawMessage{}, 0, false
	err := w.elements(func() error {
		t, err := w.d.Token()
		if err != nil {
			return err
		}
		key, _ := t.(string)
		switch lenient.Fold(key) {
		case "resourcespans", "batches": // the second is from Tempo's API
			isContainer = true
			return w.resourceSpansList()
		case "data", "result", "trace": // the responses of Jaeger's two APIs, and of Tempo's
			isContainer = true
			return w.next(depth + 1)
		}
		var raw json.RawMessage
		if err = w.d.Decode(&raw); err == nil {
			if fields[key], size = raw, size+len(key)+len(raw); size > maxItemBytes {
				return errTooLarge
			}
		}
		return err
	})
	if err == nil {
		w.classify(fields, isContainer)
	}
	return err
}

func (w *walker) resourceSpansList() error {
	if t, err := w.d.Token(); err != nil || t == nil {
		return err
	} else if t != json.Delim('[') {
		return errors.New("resourceSpans is not a list")
	}
	return w.elements(func() error {
		var raw json.RawMessage
		err := w.d.Decode(&raw)
		if err == nil {
			w.resourceSpans(raw)
		}
		return err
	})
}

// classify converts an object by the names of its fields.
func (w *walker) classify(fields map[string]json.RawMessage, isContainer bool) {
	has := func(key string) bool { return len(fields[key]) > 0 && string(fields[key]) != "null" }
	switch {
	case has("spans") && (has("processes") || has("traceID")):
		w.jaegerTrace(fields["spans"], fields["processes"])
	case has("traceId") && has("id"):
		raw, _ := json.Marshal(fields) // the values are valid JSON
		w.zipkinSpan(raw)
	case has("error"):
		w.problem(fmt.Errorf("it holds an error: %.300s", fields["error"]))
	case has("errors") && string(fields["errors"]) != "[]":
		w.problem(fmt.Errorf("it holds errors: %.300s", fields["errors"]))
	case !isContainer && len(fields) > 0:
		w.problem(fmt.Errorf("an object with the fields %.100q: %w", strings.Join(slices.Sorted(maps.Keys(fields)), ", "), errUnknownFormat))
	}
}
