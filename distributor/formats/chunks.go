package formats

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"slices"

	"github.com/clewtrace/clew/distributor/lenient"
	"github.com/clewtrace/clew/internal/grow"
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

// chunks splits a JSON list of spans into shorter lists and passes them to each. A list is valid only until each
// returns. The spans of a trace share a list unless they fill it, because a part of a span needs the others.
func chunks(list []byte, each func([]byte) error) error {
	all := make([]chunk, 2*len(list)/chunkBytes+1)
	var text []byte
	flush := func(c *chunk) error {
		if c.bytes == 0 {
			return nil
		}
		text = slices.Grow(text[:0], c.bytes+1)
		for _, at := range c.elements {
			text = append(append(text, ','), list[at[0]:at[1]]...)
		}
		text[0] = '[' // in place of the first comma
		c.elements, c.bytes = c.elements[:0], 0
		return each(append(text, ']'))
	}
	err := eachElement(list, func(d *jsontext.Decoder) error {
		element, err := d.ReadValue()
		if err != nil {
			return fmt.Errorf("read a list in JSON: %w", err)
		}
		c, end := &all[hashOfTrace(element)%uint32(len(all))], uint32(d.InputOffset())
		c.elements = append(grow.Doubling(c.elements, 1), [2]uint32{end - uint32(len(element)), end})
		if c.bytes += 1 + len(element); c.bytes >= chunkBytes {
			return flush(c)
		}
		return nil
	})
	for i := 0; i < len(all) && err == nil; i++ {
		err = flush(&all[i])
	}
	return err
}

// chunk has the start and the end of some elements of a list. A copy of them would double the memory of a request.
type chunk struct {
	elements [][2]uint32
	bytes    int
}

// fieldOptions read only some fields of an element.
var fieldOptions = jsonv2.JoinOptions(listOptions, jsonv2.RejectUnknownMembers(false))

func hashOfTrace(span jsontext.Value) uint32 {
	var ids struct{ TraceID jsontext.Value }
	_ = jsonv2.Unmarshal(span, &ids, fieldOptions) // the translator reports what is wrong
	return crc32.ChecksumIEEE(bytes.ToLower(bytes.TrimLeft(ids.TraceID, `"0`)))
}

// listOptions are the rules of encoding/json, such as names in any case, without its pass that only validates.
var listOptions = jsonv2.JoinOptions(json.DefaultOptionsV1(), json.ReportErrorsWithLegacySemantics(false), jsonv2.RejectUnknownMembers(true))

// eachElement calls read for each element of a JSON list. read must consume the element, or return an error.
func eachElement(list []byte, read func(*jsontext.Decoder) error) error {
	d := jsontext.NewDecoder(bytes.NewBuffer(list), listOptions) // it reads a Buffer in place
	if t, err := d.ReadToken(); err != nil || t.Kind() != '[' {
		return errors.New("read a list in JSON: the body is not a list")
	}
	for d.PeekKind() != ']' {
		if err := read(d); err != nil {
			return err
		}
	}
	if _, err := d.ReadToken(); err != nil {
		return fmt.Errorf("read a list in JSON: %w", err)
	}
	if _, err := d.ReadToken(); !errors.Is(err, io.EOF) {
		return errors.New("read a list in JSON: something comes after it")
	}
	return nil
}
