package duplicates

import (
	"cmp"
	"context"
	"slices"

	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/storage/crossblock/traceindex"
	"github.com/clewtrace/clew/storage/trace"
)

// Differing is a span of which two sources have copies that are not equal. What counts for them is in neither source:
// see trace.MergeCopies.
type Differing struct {
	Trace          trace.ID
	Key            trace.SpanKey
	Earlier, Later Copy
}

const differingBytes = 40

// Copy is where a source has a span: the index of its trace, and its own index within the trace.
type Copy struct{ Place, Span uint32 }

// Differing returns the spans whose copies differ. The other methods of Copies leave them out.
func (c *Copies) Differing() []Differing {
	if c == nil {
		return nil
	}
	return c.differing
}

// DifferingIn returns the differing copies that one of the two sources has, as if they were its duplicates.
func (c *Copies) DifferingIn(later bool) *Copies {
	type row struct {
		Copy
		hash uint64
	}
	var rows []row
	for _, d := range c.Differing() {
		own := d.Earlier
		if later {
			own = d.Later
		}
		rows = append(rows, row{own, traceindex.Hash(&d.Trace)})
	}
	slices.SortFunc(rows, func(a, b row) int { return cmp.Or(cmp.Compare(a.Place, b.Place), cmp.Compare(a.Span, b.Span)) })
	out := new(Copies)
	for i, r := range slices.Compact(rows) {
		if i == 0 || r.Place != rows[i-1].Place {
			out.traces = append(out.traces, copied{hash: r.hash, trace: r.Place, from: uint32(i), to: uint32(i)})
		}
		out.spans = append(out.spans, r.Span)
		out.traces[len(out.traces)-1].to++
	}
	return out
}

// markDiffering finds the copies that the candidates without an equal have among the originals. In a block of 0.6.0 or
// earlier, that may be one which another candidate equals.
func (c *Comparison) markDiffering(ctx context.Context) error {
	unequal := map[span]bool{} // by ID and start
	for _, p := range c.candidates {
		if !p.equal {
			unequal[span{id: p.id, start: p.start}] = true
		}
	}
	if len(unequal) == 0 {
		return nil
	}
	originals := slices.DeleteFunc(slices.Clone(c.originals), func(o span) bool { return !unequal[span{id: o.id, start: o.start}] })
	earlier, later, err := c.identifyRest(ctx, trace.SameSpan, originals)
	if err != nil {
		return err
	}
	byKey := map[trace.SpanKey][]span{} // only a block of 0.6.0 or earlier has several
	for _, o := range originals {
		if key, _ := trace.KeyAndDuration(earlier.of(o)); key != 0 {
			byKey[key] = append(byKey[key], o)
		}
	}
	found := 0
	for i := range c.candidates {
		p := &c.candidates[i]
		if p.equal {
			continue
		}
		key, _ := trace.KeyAndDuration(later.of(p.span))
		a, b := c.Earlier.fragment(p.Earlier), c.Later.fragment(p.Later)
		for _, o := range byKey[key] {
			p.differs = append(p.differs, Differing{Key: key, Earlier: Copy{Span: o.row - a.from}, Later: Copy{Span: p.row - b.from}})
		}
		if found += len(p.differs); len(p.differs) > 1 {
			byKey[key] = byKey[key][:1] // each copy is listed once, and not each pair of them
		}
	}
	return memory.Of(ctx).Charge(int64(found) * differingBytes)
}
