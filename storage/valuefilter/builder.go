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

// Builder builds the value filters of a block. Add the values of each row group and call EndGroup. The
// result depends only on the set of values in each row group, not on their order.
type Builder struct {
	hasher Hasher
	// inMaps has the values inside maps, and plain all others. Only Sought looks into maps, and the blocks of releases
	// up to 0.6.0 have only the plain filter. Both have the same segments.
	plain, inMaps filter
	hasMaps       bool // inMaps has got a value
	groups        int  // in the open segment

	endAt, maxValues, maxBytes int // the constants above; tests lower them
}

// filter is a filter that is being built.
type filter struct {
	pending  []Hash // not yet in values
	values   hashSet
	spanIDs  []Hash // they rarely repeat, so they bypass values
	segments []segment
	bytes    int // of segments
}

// maxPending is the number of hashes that are inserted together.
const maxPending = 1024

// NewBuilder returns an empty Builder.
func NewBuilder() *Builder {
	return &Builder{plain: filter{pending: make([]Hash, 0, maxPending)}, endAt: segmentValues, maxValues: maxSegmentValues, maxBytes: maxBytes}
}

// AddSpanID adds the ID of a span.
func (b *Builder) AddSpanID(id *trace.SpanID) {
	b.plain.spanIDs = append(grow.Doubling(b.plain.spanIDs, 1), b.hasher.spanID(id))
}

// Add adds a value in its stored form; see columns.ValueOf.
func (b *Builder) Add(typ columns.ValueType, bits uint64, val []byte) {
	switch typ {
	case columns.String:
		b.add(&b.plain, b.hasher.Text(unsafe.String(unsafe.SliceData(val), len(val))))
	case columns.Bytes:
		b.add(&b.plain, b.hasher.Bytes(val))
	case columns.Int:
		b.add(&b.plain, HashNumber(float64(int64(bits))))
	case columns.Double, columns.Any:
		v := columns.ValueOf(typ, bits, val)
		b.addValue(&b.plain, &v)
	}
}

func (b *Builder) addValue(to *filter, v *storage.Value) {
	switch v.Type {
	case storage.Text:
		b.add(to, b.hasher.Text(v.Text))
	case storage.Bytes:
		b.add(to, b.hasher.Bytes([]byte(v.Text)))
	case storage.Int:
		b.add(to, HashNumber(float64(int64(v.Num))))
	case storage.Double:
		b.add(to, HashNumber(math.Float64frombits(v.Num)))
	case storage.Map:
		to = &b.inMaps
	}
	for i := range v.List {
		b.addValue(to, &v.List[i])
	}
}

func (b *Builder) add(to *filter, h Hash) {
	if to.pending = append(to.pending, h); len(to.pending) == maxPending {
		to.flush(b.maxValues)
	}
}

// flush inserts the pending hashes in one loop, so that the CPU can overlap its cache misses.
func (f *filter) flush(maxValues int) {
	f.values.addAll(f.pending, maxValues)
	f.pending = f.pending[:0]
}

// EndGroup ends a row group. It reports whether that also ended a segment. Until then, adding a value
// again has no effect.
func (b *Builder) EndGroup() (segmentEnded bool) {
	b.plain.flush(b.maxValues)
	if b.groups++; b.plain.count() < b.endAt {
		return false
	}
	b.endSegment()
	return true
}

func (f *filter) count() int { return f.values.n + len(f.spanIDs) }

func (b *Builder) endSegment() {
	b.inMaps.flush(b.maxValues)
	b.hasMaps = b.hasMaps || b.inMaps.count() > 0
	b.endSegmentOf(&b.plain)
	b.endSegmentOf(&b.inMaps)
	b.groups = 0
}

func (b *Builder) endSegmentOf(f *filter) {
	s := segment{groups: b.groups, width: max(1, (f.count()*bitsPerValue+8*stripes-1)/(8*stripes))}
	if f.values.n > b.maxValues || f.bytes+s.width*stripes > b.maxBytes {
		s.width = 0
	} else {
		s.bits = make([]byte, s.width*stripes)
		for _, list := range [][]Hash{f.values.drain(), f.spanIDs} {
			for _, h := range list {
				setBits(s.bits[stripeOf(h)*s.width:][:s.width], h)
			}
		}
	}
	f.segments, f.bytes = append(f.segments, s), f.bytes+len(s.bits)
	f.values.reset()
	f.spanIDs = f.spanIDs[:0]
}

// Finish returns the two sections of the index. inMaps is empty if no map has a value. The Builder must not be used
// afterwards.
func (b *Builder) Finish() (plain, inMaps []byte) {
	if b.groups > 0 {
		b.endSegment()
	}
	segments, ofMaps, hasMaps := b.plain.segments, b.inMaps.segments, b.hasMaps
	*b = Builder{}
	if hasMaps {
		inMaps = encode(ofMaps)
	}
	return encode(segments), inMaps
}
