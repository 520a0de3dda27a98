package compare

import (
	"fmt"
	"math/bits"
	"strings"
	"sync"
	"sync/atomic"
	"unsafe"

	"github.com/clewtrace/clew/internal/engine/exemplars"
	"github.com/clewtrace/clew/querier/traceql"
)

const (
	// maxComparedBytes is the memory limit for the values of one field.
	maxComparedBytes = 4 << 20
	// maxComparedValues is the limit on the distinct values of one field. A field with more, such as an
	// ID, says little about a difference and would take most of the time.
	maxComparedValues = 10_000
)

// comparedValues assigns an index to each value of each field, for all counters of a compare(). Each value
// is therefore stored once, counters merge by addition, and a field overflows for all counters at once. It
// is safe for concurrent use.
//
// A field overflows when it has more than maxComparedValues values or they take more than maxFieldBytes.
// Only its total is counted then. maxFieldBytes is halved until all fields fit, and an overflowed field is
// charged the full maxFieldBytes. The same spans therefore overflow the same fields, whatever their order
// and however many goroutines count them.
type comparedValues struct {
	maxBytes  int64
	overflows atomic.Int32 // the number of fields that have overflowed

	mu             sync.Mutex // acquired before a field's mutex
	fields         map[traceql.Field]*fieldValues
	maxFieldBytes  int
	valueBytesUsed int // size of the values, at most maxFieldBytes per field
	fieldBytesUsed int // size of the fields without their values
}

// fieldValues are the distinct values of one field.
type fieldValues struct {
	field      traceql.Field
	overflowed atomic.Bool // the field has too many values
	bytes      int         // size of the values plus one Counter's counts; guarded by comparedValues.mu

	mu    sync.RWMutex
	table *valueTable // nil after an overflow
}

func newComparedValues(maxBytes int64) *comparedValues {
	return &comparedValues{maxBytes: maxBytes, maxFieldBytes: maxComparedBytes, fields: map[traceql.Field]*fieldValues{}}
}

// of returns the values of a field, and adds the field if it is new. bytes is the field's size without
// values. It fails if there are too many fields.
func (all *comparedValues) of(f traceql.Field, bytes int) (*fieldValues, error) {
	all.mu.Lock()
	defer all.mu.Unlock()
	of := all.fields[f]
	if of != nil {
		return of, nil
	}
	if int64(all.fieldBytesUsed+bytes) > all.maxBytes/2 {
		return nil, &traceql.RequestError{Field: "q", Reason: fmt.Sprintf("compare() found more than %d attributes, too many to count at once (querier.max_memory_bytes); request one point, or a shorter time range", len(all.fields))}
	}
	f.Name = strings.Clone(f.Name) // the name might otherwise keep a page in memory
	of = &fieldValues{field: f, table: &valueTable{}}
	all.fields[f] = of
	all.fieldBytesUsed += bytes
	all.shrinkToFit()
	return of, nil
}

// index returns the index of a value, or -1 if the field has overflowed.
func (of *fieldValues) index(v plainValue) (place int32, isNew bool) {
	place = -1
	of.mu.Lock()
	if of.table != nil {
		place, isNew = of.table.index(v)
	}
	of.mu.Unlock()
	return place, isNew
}

// find calls valueTable.find. ok is false if the field has overflowed.
func (of *fieldValues) find(values []plainValue, places []int32) (touched uint32, ok bool) {
	of.mu.RLock()
	defer of.mu.RUnlock()
	if of.table == nil {
		return 0, false
	}
	return of.table.find(values, places), true
}

// list returns the values seen so far, by index. ok is false if the field has overflowed.
func (of *fieldValues) list() (values valueList, ok bool) {
	of.mu.Lock()
	defer of.mu.Unlock()
	if of.table == nil {
		return values, false
	}
	return of.table.list(), true
}

// added accounts for a new value of a field. This can make the field overflow, and other fields too if the
// total exceeds the limit.
func (all *comparedValues) added(of *fieldValues, place int32, bytes int) {
	all.mu.Lock()
	defer all.mu.Unlock()
	if of.overflowed.Load() {
		return
	}
	of.bytes += bytes
	all.valueBytesUsed += bytes
	if of.bytes > all.maxFieldBytes || place >= maxComparedValues {
		all.overflow(of)
	}
	all.shrinkToFit()
}

// markOverflowed records that a field has overflowed in another process.
func (all *comparedValues) markOverflowed(of *fieldValues) {
	all.mu.Lock()
	defer all.mu.Unlock()
	if !of.overflowed.Load() {
		all.overflow(of)
		all.shrinkToFit()
	}
}

func (all *comparedValues) overflow(of *fieldValues) {
	all.valueBytesUsed += all.maxFieldBytes - of.bytes
	of.mu.Lock()
	of.overflowed.Store(true)
	of.table, of.bytes = nil, 0
	of.mu.Unlock()
	all.overflows.Add(1)
}

func (all *comparedValues) shrinkToFit() {
	for int64(all.fieldBytesUsed+all.valueBytesUsed) > all.maxBytes && all.maxFieldBytes > 0 {
		all.maxFieldBytes /= 2
		used := 0
		for _, of := range all.fields {
			if of.bytes > all.maxFieldBytes {
				all.overflow(of)
			}
			if of.overflowed.Load() {
				used += all.maxFieldBytes
			} else {
				used += of.bytes
			}
		}
		all.valueBytesUsed = used
	}
}

// valueBytes estimates the size of a value without its counts: twice its datum.AppendKey key, plus
// overhead.
func valueBytes(v plainValue) int {
	key := 1 + 8
	if n := len(v.text); v.typ == traceql.String {
		key = 1 + (bits.Len(uint(n|1))+6)/7 + n
	}
	return 2*key + 100
}

// fieldBytes estimates the size of a field in a Counter, without its values.
func (c *Counter) fieldBytes(f *traceql.Field) int {
	n := 16*c.points + len(f.Name) + 200
	if c.wantExemplars {
		n += 2 * exemplars.Bytes
	}
	return n
}

// fieldNamed returns a field, and adds it if it is new. It fails if there are too many fields.
func (c *Counter) fieldNamed(f traceql.Field) (*comparedField, error) {
	if to := c.fields[f]; to != nil {
		return to, nil
	}
	values, err := c.values.of(f, c.fieldBytes(&f))
	if err != nil {
		return nil, err
	}
	to := &comparedField{fieldValues: values, totals: make([]uint64, 2*c.points), minHash: [2]uint64{exemplars.NoHash, exemplars.NoHash}}
	c.fields[values.field] = to
	return to, nil
}

// keepsValues reports whether the field has not overflowed. If it has, keepsValues frees its counts.
func (of *comparedField) keepsValues() bool {
	if !of.overflowSeen && of.overflowed.Load() {
		of.overflowSeen, of.counts, of.valueBytes = true, nil, 0
	}
	return !of.overflowSeen
}

// index returns the index of a value and allocates counts for it. It returns -1 if the field has
// overflowed. It may free the counts of other fields.
func (c *Counter) index(to *comparedField, v plainValue) int32 {
	if c.rounds {
		v = v.rounded()
	}
	p, isNew := to.index(v)
	if isNew {
		bytes := valueBytes(v)
		to.valueBytes += bytes
		c.values.added(to.fieldValues, p, 16*c.points+bytes)
	}
	if !c.reserve(to, p) {
		return -1
	}
	return p
}

// indexAll is like index, for many values. It returns false if the field has overflowed.
func (c *Counter) indexAll(to *comparedField, values []plainValue, places []int32) bool {
	if c.rounds {
		for k, v := range values {
			values[k] = v.rounded()
		}
	}
	touched, ok := to.find(values, places)
	if c.touched += touched; !ok {
		to.keepsValues() // frees the counts
		return false
	}
	last := int32(-1)
	for k, p := range places[:len(values)] {
		if p < 0 {
			if p = c.index(to, values[k]); p < 0 {
				return false
			}
			places[k] = p
		}
		last = max(last, p)
	}
	return c.reserve(to, last)
}

// reserve allocates counts for the values up to an index. It returns false if the field has overflowed. It
// may free the counts of other fields.
func (c *Counter) reserve(to *comparedField, place int32) bool {
	if n := (int(place) + 1) * 2 * c.points; n > len(to.counts) {
		if drops := c.values.overflows.Load(); drops != c.overflows {
			c.overflows = drops
			for _, of := range c.fields {
				of.keepsValues()
			}
		}
		to.grow(n)
	}
	return to.keepsValues()
}

// grow extends counts to length n, unless the field has overflowed.
func (of *comparedField) grow(n int) {
	if !of.overflowSeen && n > len(of.counts) {
		of.counts = append(of.counts, make([]uint64, n-len(of.counts))...)
	}
}

// MemoryUsed estimates the Counter's size. It includes only the values that this Counter saw first, so
// that a query is charged once for each value.
func (c *Counter) MemoryUsed() (n int64) {
	for _, of := range c.fields {
		of.keepsValues()
		n += int64(c.fieldBytes(&of.field) + 8*cap(of.counts) + of.valueBytes)
	}
	n += 4 * int64(cap(c.sums))
	for _, t := range c.tables {
		n += int64(cap(t.values))*int64(unsafe.Sizeof(groupValue{})) + 8*int64(len(t.byGroup))
	}
	return n
}
