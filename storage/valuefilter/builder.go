package valuefilter

import (
	"math"
	"unsafe"

	"github.com/clewtrace/clew/internal/grow"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/trace"
)

const (
	// bitsPerValue and probes give 0.8 % false positives.
	bitsPerValue = 10
	probes       = 7

	// segmentValues is the number of spans and distinct values at which a segment ends. Larger segments repeat
	// fewer values, but a query then scans more row groups for each match or false positive.
	segmentValues = 200_000
	// maxSegmentValues bounds the hash set to 32 MiB, and maxBytes bounds the finished filters of a block.
	// A segment that exceeds either gets no filter.
	maxSegmentValues = 4 << 20
	maxBytes         = 128 << 20
)

// Builder builds the value filter of a block. Add the values of each row group and call EndGroup. The
// result depends only on the set of values in each row group, not on their order.
type Builder struct {
	hasher   Hasher
	pending  []Hash // not yet in values
	values   hashSet
	spanIDs  []Hash // they rarely repeat, so they bypass values
	groups   int    // in the open segment
	segments []segment
	bytes    int // of segments

	endAt, maxValues, maxBytes int // the constants above; tests lower them
}

// NewBuilder returns an empty Builder.
func NewBuilder() *Builder {
	return &Builder{pending: make([]Hash, 0, 1024), endAt: segmentValues, maxValues: maxSegmentValues, maxBytes: maxBytes}
}

// AddSpanID adds the ID of a span.
func (b *Builder) AddSpanID(id *trace.SpanID) {
	b.spanIDs = append(grow.Doubling(b.spanIDs, 1), b.hasher.spanID(id))
}

// Add adds a value in its stored form; see columns.ValueOf.
func (b *Builder) Add(typ columns.ValueType, bits uint64, val []byte) {
	switch typ {
	case columns.String:
		b.add(b.hasher.Text(unsafe.String(unsafe.SliceData(val), len(val))))
	case columns.Bytes:
		b.add(b.hasher.Bytes(val))
	case columns.Int:
		b.add(HashNumber(float64(int64(bits))))
	case columns.Double, columns.Any:
		v := columns.ValueOf(typ, bits, val)
		b.addValue(&v)
	}
}

func (b *Builder) addValue(v *storage.Value) {
	switch v.Type {
	case storage.Text:
		b.add(b.hasher.Text(v.Text))
	case storage.Bytes:
		b.add(b.hasher.Bytes([]byte(v.Text)))
	case storage.Int:
		b.add(HashNumber(float64(int64(v.Num))))
	case storage.Double:
		b.add(HashNumber(math.Float64frombits(v.Num)))
	case storage.List:
		for i := range v.List {
			b.addValue(&v.List[i])
		}
	}
}

func (b *Builder) add(h Hash) {
	if b.pending = append(b.pending, h); len(b.pending) == cap(b.pending) {
		b.flush()
	}
}

// flush inserts the pending hashes in one loop, so that the CPU can overlap its cache misses.
func (b *Builder) flush() {
	b.values.addAll(b.pending, b.maxValues)
	b.pending = b.pending[:0]
}

// EndGroup ends a row group. It reports whether that also ended a segment. Until then, adding a value
// again has no effect.
func (b *Builder) EndGroup() (segmentEnded bool) {
	b.flush()
	if b.groups++; b.count() < b.endAt {
		return false
	}
	b.endSegment()
	return true
}

func (b *Builder) count() int { return b.values.n + len(b.spanIDs) }

func (b *Builder) endSegment() {
	s := segment{groups: b.groups, width: max(1, (b.count()*bitsPerValue+8*stripes-1)/(8*stripes))}
	if b.values.n > b.maxValues || b.bytes+s.width*stripes > b.maxBytes {
		s.width = 0
	} else {
		s.bits = make([]byte, s.width*stripes)
		for _, list := range [][]Hash{b.values.drain(), b.spanIDs} {
			for _, h := range list {
				setBits(s.bits[stripeOf(h)*s.width:][:s.width], h)
			}
		}
	}
	b.segments, b.bytes, b.groups = append(b.segments, s), b.bytes+len(s.bits), 0
	b.values.reset()
	b.spanIDs = b.spanIDs[:0]
}

// Finish returns the section of the index. The Builder must not be used afterwards.
func (b *Builder) Finish() []byte {
	if b.groups > 0 {
		b.endSegment()
	}
	segments := b.segments
	*b = Builder{}
	return encode(segments)
}
