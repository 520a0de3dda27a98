package compare

import (
	"fmt"
	"math/bits"
	"strings"
	"sync"
	"sync/atomic"
	"unsafe"

	"github.com/clewtrace/clew/engine/exemplars"
	"github.com/clewtrace/clew/querier/traceql"
)

const (
	// maxComparedBytes is how much memory the values of one field may take at most.
	maxComparedBytes = 4 << 20
	// maxComparedValues is how many values of one field are told apart at most. A field with more,
	// like an ID, says little about a difference, and would take most of the time.
	maxComparedValues = 10_000
)

// comparedValues numbers the values of each field for all counters of a compare(). So a value is
// kept once, counters are merged by adding, and a field with too many is given up by all at once.
// It is safe for concurrent use.
//
// The values of a field are no longer counted apart when they are more than maxComparedValues, or
// take more than maxFieldBytes. That is halved until all fit, where a field that takes more counts
// as maxFieldBytes: so the same spans lose the same fields, in whatever order and by however many
// goroutines they are counted.
type comparedValues struct {
	maxBytes int64
	drops    atomic.Int32 // fields that were given up

	mu             sync.Mutex // is taken before that of a field
	fields         map[traceql.Field]*fieldValues
	maxFieldBytes  int
	valueBytesUsed int // what values take, at most maxFieldBytes a field
	fieldBytesUsed int // what fields take without values
}

// fieldValues are those of one field.
type fieldValues struct {
	field   traceql.Field
	dropped atomic.Bool // there are too many
	bytes   int         // what they take with the counts of one counter; guarded by comparedValues.mu

	mu     sync.RWMutex
	places *valuePlaces // nil: dropped
}

func newComparedValues(maxBytes int64) *comparedValues {
	return &comparedValues{maxBytes: maxBytes, maxFieldBytes: maxComparedBytes, fields: map[traceql.Field]*fieldValues{}}
}

// of returns the values of a field, which takes so many bytes without them. An error says that there
// are too many fields.
func (all *comparedValues) of(f traceql.Field, bytes int) (*fieldValues, error) {
	all.mu.Lock()
	defer all.mu.Unlock()
	of := all.fields[f]
	if of != nil {
		return of, nil
	}
	if int64(all.fieldBytesUsed+bytes) > all.maxBytes/2 {
		return nil, &traceql.RequestError{Field: "q", Reason: fmt.Sprintf("compare() found more than %d attributes, too many to count at once (querier.max_memory_bytes); ask for one point, or for less time", len(all.fields))}
	}
	f.Name = strings.Clone(f.Name) // or it might keep a page
	of = &fieldValues{field: f, places: &valuePlaces{}}
	all.fields[f] = of
	all.fieldBytesUsed += bytes
	all.shrinkToFit()
	return of, nil
}

// place returns the place of a value, -1 if there are too many.
func (of *fieldValues) place(v plainValue) (place int32, isNew bool) {
	place = -1
	of.mu.Lock()
	if of.places != nil {
		place, isNew = of.places.place(v)
	}
	of.mu.Unlock()
	return place, isNew
}

// find is valuePlaces.find. ok is false if there are too many values.
func (of *fieldValues) find(values []plainValue, places []int32) (touched uint32, ok bool) {
	of.mu.RLock()
	defer of.mu.RUnlock()
	if of.places == nil {
		return 0, false
	}
	return of.places.find(values, places), true
}

// list returns the values so far, by place. ok is false if there are too many.
func (of *fieldValues) list() (values valueList, ok bool) {
	of.mu.Lock()
	defer of.mu.Unlock()
	if of.places == nil {
		return values, false
	}
	return of.places.list(), true
}

// grown notes that a field has a new value at a place. It gives up fields that have too many: this
// one, and others if all take too much.
func (all *comparedValues) grown(of *fieldValues, place int32, bytes int) {
	all.mu.Lock()
	defer all.mu.Unlock()
	if of.dropped.Load() {
		return
	}
	of.bytes += bytes
	all.valueBytesUsed += bytes
	if of.bytes > all.maxFieldBytes || place >= maxComparedValues {
		all.drop(of)
	}
	all.shrinkToFit()
}

// giveUp is for a field of which another process has seen too many values.
func (all *comparedValues) giveUp(of *fieldValues) {
	all.mu.Lock()
	defer all.mu.Unlock()
	if !of.dropped.Load() {
		all.drop(of)
		all.shrinkToFit()
	}
}

func (all *comparedValues) drop(of *fieldValues) {
	all.valueBytesUsed += all.maxFieldBytes - of.bytes
	of.mu.Lock()
	of.dropped.Store(true)
	of.places, of.bytes = nil, 0
	of.mu.Unlock()
	all.drops.Add(1)
}

func (all *comparedValues) shrinkToFit() {
	for int64(all.fieldBytesUsed+all.valueBytesUsed) > all.maxBytes && all.maxFieldBytes > 0 {
		all.maxFieldBytes /= 2
		used := 0
		for _, of := range all.fields {
			if of.bytes > all.maxFieldBytes {
				all.drop(of)
			}
			if of.dropped.Load() {
				used += all.maxFieldBytes
			} else {
				used += of.bytes
			}
		}
		all.valueBytesUsed = used
	}
}

// valueBytes is about what a value takes without its counts: twice its key, see appendKey, and some.
func valueBytes(v plainValue) int {
	key := 1 + 8
	if n := len(v.text); v.typ == traceql.String {
		key = 1 + (bits.Len(uint(n|1))+6)/7 + n
	}
	return 2*key + 100
}

// fieldBytes is about what a field takes in a counter without values.
func (c *Counter) fieldBytes(f *traceql.Field) int {
	n := 16*c.points + len(f.Name) + 200
	if c.wantExemplars {
		n += 2 * exemplars.Bytes
	}
	return n
}

// fieldNamed returns a field, which it may have to add. An error says that there are too many.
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

// keepsValues reports whether the values of a field are still told apart. If not, it lets their counts go.
func (of *comparedField) keepsValues() bool {
	if !of.full && of.dropped.Load() {
		of.full, of.counts, of.valueBytes = true, nil, 0
	}
	return !of.full
}

// place returns the place of a value, for which there are counts then; -1 if there are too many
// values. Other fields may lose their counts.
func (c *Counter) place(to *comparedField, v plainValue) int32 {
	p, isNew := to.place(v)
	if isNew {
		bytes := valueBytes(v)
		to.valueBytes += bytes
		c.values.grown(to.fieldValues, p, 16*c.points+bytes)
	}
	if !c.countsUpTo(to, p) {
		return -1
	}
	return p
}

// placeAll is place of many values. It reports false if there are too many.
func (c *Counter) placeAll(to *comparedField, values []plainValue, places []int32) bool {
	touched, ok := to.find(values, places)
	if c.touched += touched; !ok {
		to.keepsValues() // lets the counts go
		return false
	}
	last := int32(-1)
	for k, p := range places[:len(values)] {
		if p < 0 {
			if p = c.place(to, values[k]); p < 0 {
				return false
			}
			places[k] = p
		}
		last = max(last, p)
	}
	return c.countsUpTo(to, last)
}

// countsUpTo makes room for the counts of the values up to a place. It reports false if there are too many
// values. Other fields may lose their counts.
func (c *Counter) countsUpTo(to *comparedField, place int32) bool {
	if n := (int(place) + 1) * 2 * c.points; n > len(to.counts) {
		if drops := c.values.drops.Load(); drops != c.drops {
			c.drops = drops
			for _, of := range c.fields {
				of.keepsValues()
			}
		}
		to.grow(n)
	}
	return to.keepsValues()
}

// grow makes room for n counts, if there are any.
func (of *comparedField) grow(n int) {
	if !of.full && n > len(of.counts) {
		of.counts = append(of.counts, make([]uint64, n-len(of.counts))...)
	}
}

// MemoryUsed has those values that the counter has met first: so each counts once in a query.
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
