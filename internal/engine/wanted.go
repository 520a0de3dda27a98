package engine

import (
	"context"

	"github.com/clewtrace/clew/internal/engine/datum"
	"github.com/clewtrace/clew/internal/engine/scan"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/valuefilter"
)

// Wanted returns the values that at least one span of every matching trace has, or nil. In a batch or a
// block without such a span, neither Match nor MayMatch finds anything.
func (p *Program) Wanted() *valuefilter.Wanted { return p.wanted }

// wantedBy returns the values that a span must have for a condition to hold, or nil.
func wantedBy(c condition) *valuefilter.Wanted {
	each := func(list []condition) (out []*valuefilter.Wanted) {
		for _, x := range list {
			out = append(out, wantedBy(x))
		}
		return out
	}
	switch c := c.(type) {
	case conjunction:
		return valuefilter.All(each(c)...)
	case disjunction:
		return valuefilter.Any(each(c)...)
	case *byValue:
		return c.wanted
	case *hasCondition:
		return valuefilter.Sought(c.text)
	}
	return nil
}

// wantedEqual returns the value that a span must have for one of some fields to equal a constant, or nil.
func wantedEqual(fields []storage.Field, v *traceql.Value) *valuefilter.Wanted {
	for _, f := range fields {
		if !valuefilter.Covers(f) {
			return nil
		}
	}
	switch {
	case v.Type == traceql.String:
		return valuefilter.Text(v.S)
	case datum.IsNumeric(v.Type):
		return valuefilter.Number(datum.Float(v))
	}
	return nil
}

// rulesOut reports whether a batch cannot have a span that matters. It reads the value filter only if the
// batch's metadata does not decide.
func (p *Program) rulesOut(r *scan.Scan) (no bool, err error) {
	v, err := p.mayMatch.prune(r)
	b, filtered := r.Batch.(valuefilter.Batch)
	if err != nil || v != undecided || p.wanted == nil || !filtered {
		return v == never, err
	}
	err = r.WhileReading(func() (err error) {
		no, err = b.Lacks(r.Ctx, p.wanted)
		return err
	})
	return no, err
}

// Lacks reports whether the value filter of a batch rules out a match. If the filter cannot be read, it
// returns false, and Match reports the error.
func (p *Program) Lacks(ctx context.Context, b storage.Batch) bool {
	filtered, ok := b.(valuefilter.Batch)
	if !ok || p.wanted == nil {
		return false
	}
	lacks, err := filtered.Lacks(ctx, p.wanted)
	return lacks && err == nil
}

// filterBytes estimates how many bytes the lookup in a batch's value filter reads from storage.
func (p *Program) filterBytes(b storage.Batch) int64 {
	if filtered, ok := b.(valuefilter.Batch); ok && p.wanted != nil {
		return filtered.LacksBytes(p.wanted)
	}
	return 0
}
