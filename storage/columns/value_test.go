package columns

import (
	"encoding/binary"
	"math"
	"testing"

	"github.com/clewtrace/clew/storage"
)

// message is a field of wire type 2.
func message(num byte, parts ...[]byte) []byte {
	var body []byte
	for _, p := range parts {
		body = append(body, p...)
	}
	return append(binary.AppendUvarint([]byte{num<<3 | 2}, uint64(len(body))), body...)
}

func TestAnyValue(t *testing.T) {
	double := binary.LittleEndian.AppendUint64([]byte{4<<3 | 1}, math.Float64bits(1.5))
	deep := message(1, []byte("x"))
	for range maxDepth + 2 {
		deep = message(5, message(1, deep))
	}
	for name, c := range map[string]struct {
		in   []byte
		want storage.ValueType
		num  uint64
		list int
	}{
		"nothing":        {nil, storage.None, 0, 0},
		"text":           {message(1, []byte("a")), storage.Text, 0, 0},
		"bool":           {[]byte{2 << 3, 1}, storage.Bool, 1, 0},
		"int":            {[]byte{3 << 3, 7}, storage.Int, 7, 0},
		"double":         {double, storage.Double, math.Float64bits(1.5), 0},
		"bytes":          {message(7, []byte{1}), storage.Bytes, 0, 0},
		"map":            {message(6, message(1, message(1, []byte("k")))), storage.Map, 0, 1},
		"list":           {message(5, message(1, double), message(1)), storage.List, 0, 2},
		"the last one":   {append(message(1, []byte("a")), 3<<3, 7), storage.Int, 7, 0},
		"a later member": {message(9, []byte("a")), storage.None, 0, 0},
		"damaged":        {[]byte{1<<3 | 2, 5, 'a'}, storage.None, 0, 0},
		"too deep":       {deep, storage.None, 0, 0},
	} {
		if got := AnyValue(c.in); got.Type != c.want || got.Num != c.num || len(got.List) != c.list {
			t.Errorf("%s: %+v, want type %d, %d, %d elements", name, got, c.want, c.num, c.list)
		}
	}
}

// TestRepeatedKey checks that the last key of a KeyValue counts, as in protobuf.
func TestRepeatedKey(t *testing.T) {
	event := message(3, message(1, []byte("a")), message(2, message(1, []byte("v"))), message(1, []byte("b")))
	for key, want := range map[string]bool{"a": false, "b": true} {
		if _, ok := first(event, 3, key); ok != want {
			t.Errorf("%s is found: %t", key, ok)
		}
	}
}

// FuzzValues reads any bytes as values, events and links.
func FuzzValues(f *testing.F) {
	f.Add(message(5, message(1, message(1, []byte("a")))))
	f.Add(message(11, message(2, []byte("exception")), message(3, message(1, []byte("k")), message(2, message(1, []byte("v"))))))
	f.Add(message(13, message(1, make([]byte, 16)), message(2, make([]byte, 8)), message(4, message(1, []byte("k")))))
	f.Fuzz(func(t *testing.T, b []byte) {
		AnyValue(b)
		ValueOf(Any, 0, b)
		ResourceValue(b, "k")
		var lists Lists
		for of := storage.OfScope; of <= storage.OfLinkSpan; of++ {
			field := storage.Field{Of: of, Key: "k"}
			if of <= storage.OfScope {
				ScopeValue(b, field)
				continue
			}
			if v, ok := lists.Of(field, b, 1); ok && (v.Type != storage.List || len(v.List) == 0 || len(v.List) > len(b)) {
				t.Fatalf("%+v: %+v", field, v)
			}
		}
	})
}
