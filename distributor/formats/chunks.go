package formats

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/clewtrace/clew/distributor/lenient"
)

// chunkBytes is how much JSON is decoded at a time. Spans take many times their size in
// between, and much less as OTLP.
const chunkBytes = 256 << 10

// inChunks reads a long list in JSON piece by piece. Requests in protobuf, one after the
// other, are one with the spans of all.
func inChunks(read Translator) Translator {
	return func(req []byte, report *lenient.Report) ([]byte, error) {
		if len(req) <= chunkBytes {
			return read(req, report)
		}
		var out []byte
		err := chunks(req, func(list []byte) error {
			otlp, err := read(list, report)
			out = append(out, otlp...)
			return err
		})
		if err != nil {
			return nil, err
		}
		return out, nil
	}
}

// chunks calls each with lists that have all elements of a longer one. They are valid until
// it returns.
func chunks(list []byte, each func([]byte) error) error {
	d := json.NewDecoder(bytes.NewReader(list))
	next := func() (json.Token, error) {
		t, err := d.Token()
		if err != nil && !errors.Is(err, io.EOF) {
			err = fmt.Errorf("read a list in JSON: %w", err)
		}
		return t, err
	}
	if t, err := next(); err != nil {
		return err
	} else if t != json.Delim('[') {
		return errors.New("read a list in JSON: it is none")
	}
	chunk := []byte("[")
	for d.More() {
		var element json.RawMessage
		if err := d.Decode(&element); err != nil {
			return fmt.Errorf("read a list in JSON: at byte %d: %w", d.InputOffset(), err)
		}
		if len(chunk) > 1 {
			chunk = append(chunk, ',')
		}
		if chunk = append(chunk, element...); len(chunk) >= chunkBytes {
			if err := each(append(chunk, ']')); err != nil {
				return err
			}
			chunk = chunk[:1]
		}
	}
	if _, err := next(); err != nil { // the end of the list
		return err
	}
	if _, err := next(); !errors.Is(err, io.EOF) {
		return errors.New("read a list in JSON: something comes after it")
	}
	return each(append(chunk, ']'))
}
