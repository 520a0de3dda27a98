package compare

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/internal/engine/exemplars"
	"github.com/clewtrace/clew/internal/engine/scan"
	"github.com/clewtrace/clew/internal/engine/wire"
	"github.com/clewtrace/clew/storage"
)

// Merge adds the counts of another Counter of the same Query, which must not be used again.
func (c *Counter) Merge(ctx context.Context, other *Counter) error {
	check := storage.NewCancelCheck(ctx)
	for f, o := range other.fields {
		if err := check.Step(scan.CheckSteps(2*c.points + len(o.counts))); err != nil {
			return err
		}
		to := c.fields[f]
		if to == nil {
			c.fields[f] = o
			continue
		}
		c.addAll(to.totals, o.totals)
		for side, hash := range o.minHash {
			if hash < to.minHash[side] {
				to.minHash[side], to.exemplars[side] = hash, o.exemplars[side]
			}
		}
		kept := to.keepsValues() && o.keepsValues()
		if !kept {
			to.keepsValues() // both calls free the counts
			o.keepsValues()
		}
		to.valueBytes += o.valueBytes
		if !kept {
			continue
		}
		if len(o.counts) > len(to.counts) {
			to.counts, o.counts = o.counts, to.counts
		}
		c.addAll(to.counts, o.counts)
	}
	return nil
}

// Part returns a copy of the counts that can be sent to another process.
func (c *Counter) Part(ctx context.Context) (wire.CounterPart, error) {
	check := storage.NewCancelCheck(ctx)
	var p wire.CounterPart
	var shown []*exemplars.Span
	for _, of := range c.fields {
		for _, e := range of.exemplars {
			if e != nil {
				shown = append(shown, e)
			}
		}
	}
	if err := exemplars.Read(ctx, shown); err != nil {
		return p, err
	}
	for f, of := range c.fields {
		for side, e := range of.exemplars {
			if e != nil && e.Batch == nil {
				p.Examples = append(p.Examples, wire.ExemplarPartOf(e, 2*len(p.Compared)+side, of.minHash[side]))
			}
		}
		values, kept := of.list()
		part := wire.ComparedPart{Field: f, Full: !kept, Totals: slices.Clone(of.totals)}
		for place, width := 0, 2*c.points; kept && place*width < len(of.counts); place++ {
			if err := check.Step(scan.CheckSteps(width)); err != nil {
				return p, err
			}
			if counts := of.counts[place*width:][:width]; !isZero(counts) { // zero counts mean that only other counters saw the value
				part.Values, part.Counts = append(part.Values, values.at(place)), append(part.Counts, counts...)
			}
		}
		p.Compared = append(p.Compared, part)
	}
	return p, nil
}

// Load fills an empty Counter with the counts of another process.
func (c *Counter) Load(ctx context.Context, p *wire.CounterPart) error {
	check, shown := storage.NewCancelCheck(ctx), p.Examples
	for i := range p.Compared {
		f := &p.Compared[i]
		if len(f.Totals) != 2*c.points || len(f.Counts) != 2*c.points*len(f.Values) || f.Full && len(f.Values) > 0 {
			return wire.ErrBadPart
		}
		if c.fields[f.Field] != nil {
			return wire.ErrBadPart
		}
		of, err := c.fieldNamed(f.Field)
		if err != nil {
			return err
		}
		copy(of.totals, f.Totals)
		for len(shown) > 0 && int(shown[0].Slot)/2 == i {
			e := &shown[0]
			if e.Point < 0 || int(e.Point) >= c.steps.Points {
				return wire.ErrBadPart
			}
			of.exemplars[e.Slot%2], of.minHash[e.Slot%2] = e.Exemplar(), e.Hash
			shown = shown[1:]
		}
		if f.Full {
			c.values.markOverflowed(of.fieldValues)
		}
		for k, width := 0, 2*c.points; k < len(f.Values); k++ {
			if err := check.Step(scan.CheckSteps(width)); err != nil {
				return err
			}
			place := c.index(of, plain(&f.Values[k]))
			if place < 0 {
				break
			}
			counts := of.counts[int(place)*width:][:width]
			if !isZero(counts) {
				return wire.ErrBadPart // the value occurs twice
			}
			c.addAll(counts, f.Counts[k*width:][:width])
		}
	}
	return nil
}
