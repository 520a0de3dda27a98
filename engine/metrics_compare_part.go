package engine

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
)

// ComparedPart is one field of compare(). Counts stand by value, side and point, Totals by
// side and point.
type ComparedPart struct {
	Field  traceql.Field   `json:"f"`
	Full   bool            `json:"m,omitempty"` // there are too many values
	Values []traceql.Value `json:"v,omitempty"`
	Counts []uint64        `json:"c,omitempty"`
	Totals []uint64        `json:"t"`
}

func (c *compareCounter) part(ctx context.Context) (CounterPart, error) {
	check := storage.NewCancelCheck(ctx)
	var p CounterPart
	var shown []*exemplar
	for _, of := range c.fields {
		for _, e := range of.exemplars {
			if e != nil {
				shown = append(shown, e)
			}
		}
	}
	if err := readExemplars(ctx, byOrigin(shown)); err != nil {
		return p, err
	}
	for f, of := range c.fields {
		for side, e := range of.exemplars {
			if e != nil && e.from == nil {
				p.Examples = append(p.Examples, e.part(2*len(p.Compared)+side, of.minHash[side]))
			}
		}
		values, kept := of.list()
		part := ComparedPart{Field: f, Full: !kept, Totals: slices.Clone(of.totals)}
		for place, width := 0, 2*c.points; kept && place*width < len(of.counts); place++ {
			if err := check.Step(passes(width)); err != nil {
				return p, err
			}
			if counts := of.counts[place*width:][:width]; !isZero(counts) { // else another counter has met it
				part.Values, part.Counts = append(part.Values, values.at(place)), append(part.Counts, counts...)
			}
		}
		p.Compared = append(p.Compared, part)
	}
	return p, nil
}

// load fills an empty compareCounter.
func (c *compareCounter) load(ctx context.Context, p *CounterPart) error {
	check, shown := storage.NewCancelCheck(ctx), p.Examples
	for i := range p.Compared {
		f := &p.Compared[i]
		if len(f.Totals) != 2*c.points || len(f.Counts) != 2*c.points*len(f.Values) || f.Full && len(f.Values) > 0 {
			return errPart
		}
		if c.fields[f.Field] != nil {
			return errPart
		}
		of, err := c.fieldNamed(f.Field)
		if err != nil {
			return err
		}
		copy(of.totals, f.Totals)
		for len(shown) > 0 && int(shown[0].Slot)/2 == i {
			e := &shown[0]
			if e.Point < 0 || int(e.Point) >= c.points {
				return errPart
			}
			of.exemplars[e.Slot%2], of.minHash[e.Slot%2] = e.exemplar(), e.Hash
			shown = shown[1:]
		}
		if f.Full {
			c.values.giveUp(of.fieldValues)
		}
		for k, width := 0, 2*c.points; k < len(f.Values); k++ {
			if err := check.Step(passes(width)); err != nil {
				return err
			}
			place := c.place(of, plain(&f.Values[k]))
			if place < 0 {
				break
			}
			counts := of.counts[int(place)*width:][:width]
			if !isZero(counts) {
				return errPart // the value came before
			}
			copy(counts, f.Counts[k*width:])
		}
	}
	return nil
}
