package columns

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/protobuf/proto"

	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/trace"
)

// changingSpans makes spans of some operations, whose attributes change a little from one to the next: mostly
// to another text of the same length.
type changingSpans struct {
	rng   *rand.Rand
	attrs [][6][]byte // by operation
	n     uint64
}

func (c *changingSpans) next() (span []byte, sound bool) {
	rng := c.rng
	op := rng.IntN(1 + rng.IntN(len(c.attrs)))
	attrs := &c.attrs[op]
	for range rng.IntN(4) {
		at := rng.IntN(len(attrs))
		key := fmt.Appendf(nil, "k%0*d", 1+at/5*245, at+rng.IntN(10)/9) // with the last, heads are near 255 bytes
		value := fmt.Appendf(nil, "%0*d", 7+at%2*130, rng.IntN(1<<(4*at)))
		if attrs[at] = appendBytesField(nil, 9, appendAnyValue(appendBytesField(nil, 1, key), String, 0, value)); rng.IntN(20) == 0 {
			attrs[at] = randomAttr(rng)
		}
	}
	c.n++
	span = appendBytesField(nil, 1, binary.LittleEndian.AppendUint64(make([]byte, 8), 1+c.n/8+rng.Uint64N(3)))
	span = appendBytesField(span, 2, binary.LittleEndian.AppendUint64(nil, c.n))
	span = append(appendBytesField(span, 5, fmt.Append(nil, op)), bytes.Join(attrs[:], nil)...)
	if op%2 == 1 {
		span, _ = backwards(span)
	}
	if c.n/10%5 == 0 { // in ten in a row texts lie further from the beginning of their fields
		span = longLengths(span)
	}
	if rng.IntN(20) == 0 {
		return span[:len(span)-1], false
	}
	return span, true
}

// longLengths writes the lengths of the attributes of a span in three bytes, as protobuf allows.
func longLengths(span []byte) (out []byte) {
	for i := 0; i < len(span); {
		f, next := trace.NextField(span, i)
		if n := len(f.Data); f.Num == 9 {
			out = append(append(out, tagAttribute, byte(n)|0x80, byte(n>>7)|0x80, byte(n>>14)), f.Data...)
		} else {
			out = append(out, span[i:next]...)
		}
		i = next
	}
	return out
}

// TestRowsAreCompleteAfterAppend batches the lookups of many spans while other spans are rejected,
// templates are dropped, requests end in malformed bytes and request buffers are reused. The protobuf
// library supplies the expected spans.
func TestRowsAreCompleteAfterAppend(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	for _, operations := range []int{1, 4, 2 * maxTemplates} {
		s, from := New("test", DefaultOptions()), changingSpans{rng: rng, attrs: make([][6][]byte, operations)}
		for s.Len() < 10_000 {
			var all, want [][]byte
			for range 1 + rng.IntN(3*maxLookups) {
				span, sound := from.next()
				if all = append(all, span); sound {
					want = append(want, span)
				}
			}
			request, damaged, first := envelope("shop", all...), rng.IntN(4) == 0, s.Len()
			if damaged {
				request = append(request, 1<<3|2, 100)
			}
			if res, err := s.Append(request, 0); errors.Is(err, ErrMalformed) != damaged || res.Spans != len(want) {
				t.Fatalf("%d sound spans, damaged %v: %+v, %v", len(want), damaged, res, err)
			}
			clear(request)
			for i, span := range want {
				checkRow(t, s, uint32(first+i), span)
			}
		}
		checkChains(t, s)
	}
}

func checkRow(t *testing.T, s *Set, row uint32, span []byte) {
	t.Helper()
	var want, got tracepb.Span
	if err := errors.Join(proto.Unmarshal(span, &want), proto.Unmarshal(s.appendSpanBytes(nil, s.Row(row)), &got)); err != nil {
		t.Fatal(err)
	}
	if want.Status, got.Status = nil, nil; !proto.Equal(&want, &got) {
		t.Fatalf("row %d:\n%.2000s\nis kept as\n%.2000s", row, &want, &got)
	}
}

// checkChains fails unless each trace leads to all of its rows.
func checkChains(t *testing.T, s *Set) {
	t.Helper()
	want := map[[16]byte][]uint32{}
	for r := range uint32(s.Len()) {
		id := s.TraceAt(s.Row(r).Trace).ID
		want[id] = append(want[id], r)
	}
	for n := range uint32(s.NumTraces()) {
		tr, w := s.TraceAt(n), orderer{s: s}
		if w.follow(tr.Last); !slices.Equal(w.rows, want[tr.ID]) || int(tr.Rows) != len(w.rows) {
			t.Fatalf("trace %x has %d rows and leads to %v, want %v", tr.ID, tr.Rows, w.rows, want[tr.ID])
		}
	}
}

// TestValuesWithOneHash covers a hash collision, which makes the first guess of a code wrong.
func TestValuesWithOneHash(t *testing.T) {
	s := New("test", DefaultOptions())
	var a, b []byte
	for n, seen := 0, map[uint32][]byte{}; a == nil; n++ {
		b = fmt.Appendf(nil, "%08d", n)
		a, seen[s.keys.hash(b)] = seen[s.keys.hash(b)], b
	}
	for row, value := range [][]byte{a, b, a, b} {
		span := appendBytesField(appendBytesField(nil, 1, bytes.Repeat([]byte{1}, 16)), 2, bytes.Repeat([]byte{1}, 8))
		span = appendBytesField(span, 9, appendAnyValue(appendBytesField(nil, 1, []byte("k")), String, 0, value))
		if _, err := s.Append(envelope("shop", span), 0); err != nil {
			t.Fatal(err)
		}
		checkRow(t, s, uint32(row), span)
	}
	if n := s.Attr(0).Dict.Len(); n != 2 {
		t.Errorf("two values have %d codes", n)
	}
}
