package filter

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
)

// FromJSON parses the parameter query.filter.
func FromJSON(text string) (*Filter, error) {
	d := json.NewDecoder(strings.NewReader(text))
	d.DisallowUnknownFields()
	var c call
	if err := d.Decode(&c); err != nil {
		return nil, fmt.Errorf("want JSON such as %s: %w", `{"op":"eq","args":[{"attr":{"key":"http.method"}},{"scalar":{"value":"GET"}}]}`, err)
	}
	if _, err := d.Token(); !errors.Is(err, io.EOF) {
		return nil, errors.New("unexpected data after the JSON object")
	}
	return compile(&c)
}

// FromWire parses a message jaeger.expression.v1.Call.
func FromWire(b []byte) (*Filter, error) {
	c, err := readCall(b, 1)
	if err != nil {
		return nil, err
	}
	return compile(c)
}

// fields calls yield for each length-delimited field of a message; filters have no others.
func fields(b []byte, yield func(num protowire.Number, v []byte) error) error {
	for len(b) > 0 {
		num, typ, n := protowire.ConsumeTag(b)
		if n < 0 {
			return protowire.ParseError(n)
		}
		size := protowire.ConsumeFieldValue(num, typ, b[n:])
		if size < 0 {
			return protowire.ParseError(size)
		}
		if typ == protowire.BytesType {
			v, _ := protowire.ConsumeBytes(b[n:])
			if err := yield(num, v); err != nil {
				return err
			}
		}
		b = b[n+size:]
	}
	return nil
}

func readCall(b []byte, depth int) (*call, error) {
	if depth > maxDepth {
		return nil, errTooDeep
	}
	c := &call{}
	err := fields(b, func(num protowire.Number, v []byte) error {
		switch num {
		case 1:
			c.Op = string(v)
		case 2:
			t, err := readTerm(v, depth)
			if err != nil {
				return err
			}
			c.Args = append(c.Args, t)
		}
		return nil
	})
	return c, err
}

// readTerm decodes an Expression. If several members are set, the last one wins.
func readTerm(b []byte, depth int) (t term, err error) {
	err = fields(b, func(num protowire.Number, v []byte) (err error) {
		var text [3]string // the values of fields 1 and 2
		if num < 5 {
			err = fields(v, func(num protowire.Number, v []byte) error {
				if num < 3 {
					text[num] = string(v)
				}
				return nil
			})
		}
		switch num {
		case 1:
			t = term{Attr: &attributeTerm{text[1], text[2]}}
		case 2:
			t = term{Field: &fieldTerm{text[1], text[2]}}
		case 3:
			t = term{Nested: &nestedTerm{text[1]}}
		case 4:
			t = term{Scalar: &scalarTerm{text[1], text[2]}}
		case 5:
			l := &listTerm{}
			err = fields(v, func(num protowire.Number, v []byte) error {
				switch num {
				case 1:
					l.Values = append(l.Values, string(v))
				case 2:
					l.Type = string(v)
				}
				return nil
			})
			t = term{List: l}
		case 6:
			var c *call
			c, err = readCall(v, depth+1)
			t = term{Call: c}
		}
		return err
	})
	return t, err
}
