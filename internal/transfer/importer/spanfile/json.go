package spanfile

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/clewtrace/clew/distributor/lenient"
)

// maxDepth limits the lists and objects around a trace or a span.
const maxDepth = 8

// json reads a sequence of JSON documents. After damage, it goes on with the next line that is a value by itself.
func (r *reader) json(in *window) error {
	t := &text{in: in, nextLine: 1}
	r.text = t
	defer func() {
		r.flushZipkin()
		r.text, r.zeroBytes = nil, r.zeroBytes+t.zeroBytes
	}()
	for n := 1; t.next(); n++ {
		isForeign := n == 1 && !opensValue(in.peek(1)[0])
		err := r.documents(t)
		if r.stopped != nil {
			return r.stopped
		}
		line := t.line
		t.finish(err != nil)
		switch atEnd := len(in.peek(1)) == 0; {
		case err == nil || t.isRemnant:
		case atEnd && in.failure() != nil: // it is the cause
		case atEnd && isForeign:
			return errUnknownFormat
		default:
			t.line = line
			r.problem(err)
		}
	}
	if err := in.failure(); err != nil {
		return fmt.Errorf("line %d: %w", t.nextLine, err)
	}
	return nil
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

func (r *reader) documents(in *text) error {
	firstLine := in.nextLine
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
		switch {
		case r.stopped != nil:
			return r.stopped
		case err != nil && in.line == firstLine:
			return fmt.Errorf("JSON near byte %d: %w", w.d.InputOffset(), midway(err))
		case err != nil:
			return fmt.Errorf("JSON: %w", midway(err))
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
			return w.list(key, w.resourceSpans)
		case "resourcemetrics", "resourcelogs", "resourceprofiles":
			isContainer, w.hasOtherSignals = true, true
			return w.list(key, func(json.RawMessage) {})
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

// list passes on the elements of the list in a field.
func (w *walker) list(field string, each func(json.RawMessage)) error {
	if t, err := w.d.Token(); err != nil || t == nil {
		return err
	} else if t != json.Delim('[') {
		return fmt.Errorf("%.40s is not a list", field)
	}
	return w.elements(func() error {
		var raw json.RawMessage
		err := w.d.Decode(&raw)
		if err == nil {
			each(raw)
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
		w.zipkinSpan(raw, fields["traceId"])
	case has("scopeSpans") || has("instrumentationLibrarySpans"):
		raw, _ := json.Marshal(fields)
		w.resourceSpans(raw)
	case w.text.isRemnant: // any part of the damaged document
	case has("error"):
		w.problem(fmt.Errorf("it holds an error: %.300s", fields["error"]))
	case has("errors") && string(fields["errors"]) != "[]":
		w.problem(fmt.Errorf("it holds errors: %.300s", fields["errors"]))
	case !isContainer && len(fields) > 0:
		w.problem(fmt.Errorf("an object with the fields %.100q: %w", strings.Join(slices.Sorted(maps.Keys(fields)), ", "), errUnknownFormat))
	}
}
