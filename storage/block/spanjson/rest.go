package spanjson

import (
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/columns"
)

// Rest encodes the values of attrs_rest of one block. The zero value is ready for use.
type Rest struct {
	shapes []restShape       // by number in the block
	names  map[string]string // the encoded form of each key, which the shapes share
}

// restShape has the attributes of a shape that are in attrs_rest.
type restShape struct {
	known, shown bool // shown: at least one of the attributes has a name
	attrs        []restAttr
}

type restAttr struct {
	name string // the key in quotes, and a colon; empty if an earlier attribute has the key
	typ  columns.ValueType
}

// Has reports whether spans with shape number n have anything to encode. It must be called before Append.
func (r *Rest) Has(shapes []index.Shape, n uint32) bool {
	if int(n) >= len(r.shapes) || !r.shapes[n].known {
		r.learn(shapes, n)
	}
	return r.shapes[n].shown
}

func (r *Rest) learn(shapes []index.Shape, n uint32) {
	if r.names == nil {
		r.names = map[string]string{}
	}
	r.shapes = append(r.shapes, make([]restShape, len(shapes)-len(r.shapes))...) // the table grows during a merge
	s := &r.shapes[n]
	s.known = true
	var keys keySet
	for _, a := range shapes[n].Attrs {
		key := []byte(a.Key)
		first := keys.add(valid(key))
		if a.Column >= 0 {
			continue
		}
		attr := restAttr{typ: a.Type}
		if first {
			if r.names[a.Key] == "" {
				r.names[a.Key] = string(appendString(nil, key)) + ":"
			}
			attr.name, s.shown = r.names[a.Key], true
		}
		s.attrs = append(s.attrs, attr)
	}
}

// Append appends the attrs_rest of a span with shape number n, as an object. It omits damaged values, which
// the readers of that column report.
func (r *Rest) Append(dst []byte, n uint32, rest []byte) []byte {
	dst = append(dst, '{')
	for _, a := range r.shapes[n].attrs {
		bits, val, left, ok := index.NextRestValue(rest, a.typ)
		if !ok {
			break
		}
		if rest = left; a.name != "" {
			dst = appendTyped(append(separate(dst), a.name...), a.typ, bits, val)
		}
	}
	return append(dst, '}')
}
