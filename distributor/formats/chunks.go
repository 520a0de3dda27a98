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
	all := make([][]byte, 2*len(list)/chunkBytes+1)
	flush := func(i int) error {
		if len(all[i]) == 0 {
			return nil
		}
		all[i][0] = '[' // in place of the first comma
		err := each(append(all[i], ']'))
		all[i] = all[i][:0]
		return err
	}
	err := eachElement(list, func(d *jsontext.Decoder) error {
		element, err := d.ReadValue()
		if err != nil {
			return fmt.Errorf("read a list in JSON: %w", err)
		}
		i := int(hashOfTrace(element) % uint32(len(all)))
		all[i] = append(append(grow.Doubling(all[i], len(element)+2), ','), element...)
		if len(all[i]) >= chunkBytes {
			return flush(i)
		}
		return nil
	})
	for i := 0; i < len(all) && err == nil; i++ {
		err = flush(i)
		all[i] = nil
	}
	return err
}

// fieldOptions read only some fields of an element.
var fieldOptions = jsonv2.JoinOptions(listOptions, jsonv2.RejectUnknownMembers(false))

func hashOfTrace(span jsontext.Value) uint32 {
	var ids struct{ TraceID jsontext.Value }
	_ = jsonv2.Unmarshal(span, &ids, fieldOptions) // the translator reports what is wrong
	return crc32.ChecksumIEEE(ids.TraceID)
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
