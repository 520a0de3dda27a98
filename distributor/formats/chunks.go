package formats

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/clewtrace/clew/distributor/lenient"
)

// chunkBytes is how much JSON is decoded at a time. Decoded spans take many times their JSON size until
// they are encoded as OTLP, which is much smaller.
const chunkBytes = 256 << 10

// inChunks makes read process a long JSON list in chunks. Concatenated protobuf requests form one request
// with all of their spans.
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

// chunks splits a JSON list into shorter lists and passes them to each. A list is valid only until each
// returns.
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
		return errors.New("read a list in JSON: the body is not a list")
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
