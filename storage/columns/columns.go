// Package columns keeps the spans of one tenant in memory, by column. An ingester searches a Set while its
// spans are live, and builds the block directly from the same Set.
//
// A span consists of a fixed-size Row, a list of attribute values (slots), and its remaining fields as
// verbatim wire bytes (extra). Everything that repeats is interned once per Set: resources, scopes,
// operations (service, name, kind), keys, values and shapes. The shape of a span is its ordered list of
// keys and value types.
//
// Shapes make the columns lossless, because they preserve attribute order and repeated keys. They also
// reduce decoding and searching to comparisons of small integers. Memory is allocated in pointer-free
// chunks, so growing never moves data and the garbage collector has nothing to scan.
//
// Part.Search evaluates Jaeger's searches on the rows. engine.NewSearch could replace it, but must first turn rows into
// columns: most searches for a tag then take 2 to 6 times the CPU, and 3 to 13 times if a querier fetches the columns
// from an ingester. See BenchmarkTwoSearches in package querier.
package columns

import (
	"hash/maphash"
	"math"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/clewtrace/clew/internal/prefetch"
	"github.com/clewtrace/clew/storage/trace"
)

// Row is the fixed part of one span. Rows are numbered from 0 in the order of
// their arrival.
type Row struct {
	SpanID, Parent trace.SpanID
	Start, End     uint64 // nanoseconds since the Unix epoch, as received
	Extra          Ref    // other fields of the span, see SplitExtra
	Trace          uint32 // index into the traces of the Set
	Prev           uint32 // 1 + the previous row of the same trace; 0 = none
	Resource       uint32 // index for Set.Resource
	Scope          uint32 // index for Set.Scope
	Op             uint32 // index for Set.Op
	Shape          uint32 // index for Set.Shape
	Slots          uint32 // address for Set.SlotsOf
	Flags          uint32
	Status         int32 // status code
}

// Duration returns the duration of the span. See trace.Duration.
func (r *Row) Duration() int64 { return trace.Duration(r.Start, r.End) }

// EffectiveEnd is when the span ended, see trace.EndOf.
func (r *Row) EffectiveEnd() uint64 { return trace.EndOf(r.Start, r.End) }

// Trace is a Set's entry for one trace.
type Trace struct {
	ID               trace.ID
	Start, End       uint64 // earliest span start, latest span end
	Last             uint32 // 1 + the newest row
	Rows             uint32 // rows, duplicates included
	OutOfWindow      bool   // a span started too long before or after its arrival
	outOfWindowSince uint32 // the first such row
}

// Options define the time window of normal traces.
type Options struct {
	// A trace is out of window if one of its spans starts more than MaxAge before its arrival, or more
	// than MaxAhead after it.
	MaxAge, MaxAhead time.Duration
}

// DefaultOptions are 7 days back and 1 hour ahead.
func DefaultOptions() Options { return Options{MaxAge: 7 * 24 * time.Hour, MaxAhead: time.Hour} }

const (
	rowChunkBits = 12
	rowChunk     = 1 << rowChunkBits
	// firstRows is the initial size of the first chunk, which doubles when it is full: many tenants are small.
	firstRows = 64
)

// Set holds spans in columns. Only one goroutine at a time may call Append or Seal. All other methods may
// run concurrently with it, and never see a partial append.
type Set struct {
	opts Options
	name string
	mark uint64 // see storage.TraceRows.Source

	mu     sync.RWMutex // held for writing by Append, for reading by queries
	sealed bool
	nrows  uint32
	rows   [][]Row // rowChunk rows each; the first chunk starts smaller
	traces traceTable
	slots  slotArena
	blobs  arena

	resources    internTable // wire bytes of ResourceSpans without scope_spans
	scopes       internTable // wire bytes of ScopeSpans without spans
	services     []string    // by resource index
	serviceNums  []uint32    // by resource index: its number in serviceIndex
	badResource  []bool      // by resource index: the resource is malformed
	badScope     []bool      // by scope index
	names        internTable // span names
	ops          []storedOp
	firstOps     []uint32 // by name: 1 + the first operation that has it, or 0
	serviceIndex map[string]uint32
	opIndex      map[opKey]uint32 // the other operations
	keys         internTable
	attrs        []*Attr
	attrIndex    map[attrKey]uint32
	shapes       []*Shape
	shapeIDs     internTable // keyed by attribute numbers; see shapeKey

	// See copies.go.
	replaced   rowBits       // the copies for which another row counts; nil if there is none
	mergedRows uint32        // the rows that were not received, but made of copies
	settled    atomic.Uint32 // the rows before this one have no copies among them that are still to be merged

	bounds   [2]timeBounds // normal, out of window; over rows
	bytes    int64
	dec      decoder
	orderMu  sync.Mutex
	ordering *Order // guarded by orderMu; set once the Set is sealed

	snapshotting  chan struct{} // a lock, held while lastSnapshot is being built
	lastSnapshot  atomic.Value  // see latest
	snapshotBytes atomic.Int64
}

type attrKey struct {
	key uint32
	typ ValueType
}

type timeBounds struct {
	any                        bool
	minStart, maxStart, maxEnd uint64
}

func (b *timeBounds) add(start, end uint64) {
	if !b.any {
		*b = timeBounds{true, start, start, end}
		return
	}
	b.minStart, b.maxStart, b.maxEnd = min(b.minStart, start), max(b.maxStart, start), max(b.maxEnd, end)
}

// New returns an empty Set. name appears in errors and reports.
func New(name string, opts Options) *Set {
	seed := maphash.MakeSeed()
	s := &Set{opts: opts, name: name, mark: rand.Uint64(), snapshotting: make(chan struct{}, 1), serviceIndex: map[string]uint32{}, opIndex: map[opKey]uint32{}, attrIndex: map[attrKey]uint32{}}
	s.traces.init()
	for _, t := range []*internTable{&s.resources, &s.scopes, &s.names, &s.keys, &s.shapeIDs} {
		t.init(seed, &s.blobs)
	}
	s.shapes = append(s.shapes, &Shape{}) // shape 0 has no attributes
	s.shapeIDs.intern(nil)
	return s
}

// Name is the name given to New.
func (s *Set) Name() string { return s.name }

// Len is the number of rows, duplicates included.
func (s *Set) Len() int {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return int(s.nrows)
}

// Bytes returns the memory of the columns in bytes. It counts reserved capacity too, because the process
// pays for that.
func (s *Set) Bytes() int64 {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.bytesLocked()
}

func (s *Set) bytesLocked() int64 {
	n := s.bytes + s.opBytes() + s.blobs.bytes + s.slots.bytes + s.traces.bytes() + s.dec.templates.bytes + s.snapshotBytes.Load()
	for _, t := range []*internTable{&s.resources, &s.scopes, &s.names, &s.keys, &s.shapeIDs} {
		n += t.bytes()
	}
	for _, a := range s.attrs {
		n += a.Dict.bytes()
	}
	return n
}

// Seal ends appending. A sealed Set changes only by merging copies, and not at all once it has an Order.
func (s *Set) Seal() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.sealed = true
	s.dec = decoder{}
	s.names.slots, s.firstOps, s.opIndex = nil, nil, nil // only Append looks up names and operations
}

// Row returns row r. The pointer is valid as long as the Set; do not write. Rows never change once they are
// part of the Set.
func (s *Set) Row(r uint32) *Row { return &s.rows[r>>rowChunkBits][r&(rowChunk-1)] }

// Prefetch loads the given scattered rows into the CPU cache.
func (s *Set) Prefetch(rows []uint32) {
	for _, r := range rows {
		prefetch.Value(s.Row(r))
	}
}

// TraceAt returns trace t. Do not write.
func (s *Set) TraceAt(t uint32) *Trace { return s.traces.at(t) }

// NumTraces is the number of distinct trace IDs.
func (s *Set) NumTraces() int { return s.traces.n }

// SlotsOf returns the attribute slots of a row. The row's Shape gives their number and positions.
func (s *Set) SlotsOf(r *Row) []uint32 { return s.slotsAt(r.Shape, r.Slots) }

func (s *Set) slotsAt(shape, address uint32) []uint32 {
	n := s.shapes[shape].Slots
	if n == 0 {
		return nil
	}
	return s.slots.get(address, n)
}

// ExtraOf returns the fields of the span that have no place in Row or slots,
// as OTLP wire bytes. Do not write.
func (s *Set) ExtraOf(r *Row) []byte { return s.blobs.get(r.Extra) }

// NumResources, NumScopes, NumOps, NumShapes and NumAttrs return the sizes of the interned tables, which
// are indexed from 0.
func (s *Set) NumResources() int { return s.resources.len() }
func (s *Set) NumScopes() int    { return s.scopes.len() }
func (s *Set) NumOps() int       { return len(s.ops) }
func (s *Set) NumShapes() int    { return len(s.shapes) }
func (s *Set) NumAttrs() int     { return len(s.attrs) }

// Resource returns the wire bytes of a ResourceSpans message without its
// scope_spans. Do not write.
func (s *Set) Resource(i uint32) []byte { return s.resources.value(i) }

// ResourceService returns the service name of resource i.
func (s *Set) ResourceService(i uint32) string { return s.services[i] }

// Scope returns the wire bytes of a ScopeSpans message without its spans.
func (s *Set) Scope(i uint32) []byte { return s.scopes.value(i) }

// Shape returns shape i. Do not write.
func (s *Set) Shape(i uint32) *Shape { return s.shapes[i] }

// Attr returns attribute column i. Do not write.
func (s *Set) Attr(i uint32) *Attr { return s.attrs[i] }

// nextRow returns the memory for the next row. Its contents are undefined.
func (s *Set) nextRow() *Row {
	if s.nrows == math.MaxUint32-1 {
		panic("columns: too many rows in one Set") // 2^32 rows are 300 GiB; the head is cut long before that
	}
	switch n := int(s.nrows); {
	case n < rowChunk && (len(s.rows) == 0 || n == len(s.rows[0])):
		first := make([]Row, max(firstRows, 2*n))
		if n > 0 {
			copy(first, s.rows[0])
		}
		s.rows = [][]Row{first} // a new list, because snapshots read the old one without a lock
		s.bytes += int64(len(first)-n) * rowSize
	case n>>rowChunkBits == len(s.rows):
		s.rows = append(s.rows, prefetch.Pages(make([]Row, rowChunk)))
		s.bytes += rowChunk * rowSize
	}
	return &s.rows[s.nrows>>rowChunkBits][s.nrows&(rowChunk-1)]
}

// link adds a row to a trace as its newest row.
func (s *Set) link(row, of uint32) {
	r, t := s.Row(row), s.traces.at(of)
	over := r.EffectiveEnd()
	r.Trace, r.Prev, t.Last = of, t.Last, row+1
	if t.Rows == 0 {
		t.Start, t.End = r.Start, over
	} else {
		t.Start, t.End = min(t.Start, r.Start), max(t.End, over)
	}
	t.Rows++
	if r.Start < s.dec.earliest || r.Start > s.dec.latest {
		if !t.OutOfWindow {
			t.OutOfWindow, t.outOfWindowSince = true, row
		}
		s.bounds[1].add(r.Start, over)
	} else {
		s.bounds[0].add(r.Start, over)
	}
}
