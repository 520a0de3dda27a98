package engine

import (
	"context"
	"unsafe"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/memory"
)

// MemoryUsed estimates what the query has gathered takes.
func (m *Metrics) MemoryUsed() (n int64) {
	for _, c := range m.counts {
		n += c.memoryUsed()
		if t, ok := c.(*seriesCounter); ok {
			n += t.spareBytes()
		}
	}
	return n
}

// spareBytes is what the counter takes beside memoryUsed, which depends on the spans alone: room to grow, and
// scratch space.
func (t *seriesCounter) spareBytes() int64 {
	n := roomIn(t.spans) + roomIn(t.best) + roomIn(t.sums)
	if x := t.exemplars; x != nil {
		n += roomIn(x.minRank) + roomIn(x.bySlot)
	}
	if c := t.chunk; c != nil {
		n += int64(unsafe.Sizeof(*c)) + 4*int64(cap(c.groupNumbers)+cap(c.otherNumbers)+cap(c.groupPlaces))
	}
	return n
}

func roomIn[T any](list []T) int64 {
	var one T
	return int64(cap(list)-len(list)) * int64(unsafe.Sizeof(one))
}

// maxUncharged is about what a counter grows by before it is charged for.
const maxUncharged = 1 << 20

// growth charges for what a counter grows by while it takes a batch or a source, which may be all that it
// can hold. Afterwards the caller of Metrics charges for MemoryUsed.
type growth struct {
	counter *seriesCounter
	before  int64
	meter   memory.Meter
}

func (t *seriesCounter) meter(ctx context.Context) growth {
	return growth{t, t.memoryUsed() + t.spareBytes(), memory.NewMeter(ctx)}
}

func (g *growth) charge() error {
	t := g.counter
	err := g.meter.Reach(int(t.memoryUsed() + t.spareBytes() - g.before))
	if err != nil && t.query.ofSource { // which takes more than to count the source with others
		return ErrSourceCounts
	}
	return err
}

func (g *growth) release() { g.meter.Release() }

// memoryUsed has those values that the counter has met first: so each counts once in a query.
func (c *compareCounter) memoryUsed() (n int64) {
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

// MemoryUsed estimates what the values take.
func (v *Values) MemoryUsed() int64 {
	return v.texts.bytes + int64(len(v.others))*int64(unsafe.Sizeof(traceql.Value{}))
}

// MemoryUsed estimates what the part takes.
func (p MetricsPart) MemoryUsed() int64 {
	const value = int(unsafe.Sizeof(traceql.Value{})) + 16 // with a short text
	n := 0
	for i := range p {
		c := &p[i]
		n += 8*(len(c.Series)+len(c.Spans)+len(c.Best)) + len(c.Sums)*int(unsafe.Sizeof(SumPart{})) + len(c.Examples)*exemplarBytes
		for _, values := range c.Groups {
			n += 24 + len(values)*value
		}
		for k := range c.Compared {
			of := &c.Compared[k]
			n += len(of.Values)*value + 8*(len(of.Counts)+len(of.Totals))
		}
	}
	return int64(n)
}
