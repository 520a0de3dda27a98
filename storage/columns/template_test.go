package columns

import (
	"bytes"
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

func TestCommonPrefix(t *testing.T) {
	for n := range 70 {
		a := bytes.Repeat([]byte{7}, n)
		if got := commonPrefix(a, append(slices.Clone(a), 7)); got != n {
			t.Errorf("%d equal bytes: %d", n, got)
		}
		for at := range n {
			b := slices.Clone(a)
			b[at] ^= 1 << (at & 7)
			if got := commonPrefix(a, b); got != at {
				t.Errorf("%d bytes that differ at %d: %d", n, at, got)
			}
		}
	}
}

// randomAttr is the field of an attribute, of a few keys and values.
func randomAttr(rng *rand.Rand) []byte {
	typ, bits := ValueType(rng.IntN(7)), uint64(rng.IntN(2))
	if typ != Bool {
		bits <<= rng.IntN(64)
	}
	size := rng.IntN(4)
	if rng.IntN(20) == 0 {
		size = []int{125, 126, 127, 128, 300, maxRaw, 1 << 14, 1 << 16}[rng.IntN(8)]
	}
	val := []byte(strings.Repeat("v", size))
	if typ == Any {
		val = appendBytesField(nil, 5, appendBytesField(nil, 1, appendBytesField(nil, 1, val)))
	}
	return appendBytesField(nil, 9, appendAnyValue(appendBytesField(nil, 1, []byte("k"+strconv.Itoa(rng.IntN(3)))), typ, bits, val))
}

// TestSpansLikeTheLast appends spans of one operation, each slightly different from the previous one. Some
// are rejected halfway through decoding. The protobuf library supplies the expected spans.
func TestSpansLikeTheLast(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	s := New("test", DefaultOptions())
	var attrs [][]byte
	for n := range 3000 {
		switch at := rng.IntN(len(attrs) + 1); {
		case n%1000 == 500:
			for range 3 * maxEntries {
				attrs = append(attrs, appendBytesField(nil, 9, appendAnyValue(nil, Bool, 1, nil)))
			}
		case len(attrs) > 20 && rng.IntN(8) == 0:
			attrs = attrs[at:]
		case at == len(attrs) || rng.IntN(4) == 0:
			attrs = slices.Insert(attrs, at, randomAttr(rng))
		case rng.IntN(4) == 0:
			attrs = slices.Delete(attrs, at, min(len(attrs), at+1+rng.IntN(3)))
		case rng.IntN(2) == 0:
			attrs[at] = randomAttr(rng)
		}
		fields, sound := slices.Clone(attrs), rng.IntN(10) > 0
		if at := rng.IntN(len(attrs) + 1); !sound {
			fields = slices.Insert(fields, at, randomAttr(rng), []byte{tagAttribute, 1, tagKey})
		} else if n/10%10 == 0 { // ten in a row have another field between their attributes
			fields = slices.Insert(fields, min(1, len(fields)), []byte{tagKind, 1})
		}
		span := appendBytesField(nil, 1, bytes.Repeat([]byte{1}, 16))
		span = appendBytesField(span, 2, binary.LittleEndian.AppendUint64(nil, uint64(n+1)))
		span = append(appendBytesField(span, 5, []byte("operation")), tagKind, 1)
		span = append(span, bytes.Join(fields, nil)...)
		if b, ok := backwards(span); ok && n/100%2 == 1 {
			span = b
		}
		res, err := s.Append(envelope("shop", span), 0)
		if err != nil || (res.Spans == 1) != sound {
			t.Fatalf("span %d, sound %v: %+v, %v", n, sound, res, err)
		}
		if !sound {
			continue
		}
		checkRow(t, s, uint32(s.Len()-1), span)
		if most := 2 * (2*maxEntries*templateEntrySize + 2*maxRaw + templateSize + 16); s.dec.templates.bytes > most {
			t.Fatalf("span %d: two templates take %d bytes, more than %d", n, s.dec.templates.bytes, most)
		}
	}
}
