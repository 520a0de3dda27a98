package engine

import (
	"context"

	"github.com/clewtrace/clew/engine/plan"
	"github.com/clewtrace/clew/storage"
)

// Needs describes the query to the planner.
func (m *Metrics) Needs() plan.Needs {
	n := plan.Needs{SomeSpans: m.WantsExemplars(), Pushdown: true, RootsOnly: m.TrustingRoots() != nil}
	if m.query.countsByMinutes() {
		n.Rollups = plan.Operations
	}
	return n
}

// WantsExemplars reports whether the answer has exemplars.
func (m *Metrics) WantsExemplars() bool { return m.query.maxExemplars > 0 }

// LacksExemplars reports whether some combination of by() values has spans, and no exemplar at any point.
func (m *Metrics) LacksExemplars() bool {
	for _, c := range m.counts {
		t := c.(*seriesCounter)
		shown := storage.NewBitmap(len(t.groups))
		for slot, e := range t.exemplars.bySlot {
			if e != nil {
				shown.Set(int(t.series[slot/t.exemplars.slots].group))
			}
		}
		for n, s := range t.series {
			if !shown.Has(int(s.group)) && !t.isEmpty(n, cells{to: t.points}) {
				return true
			}
		}
	}
	return false
}

// FindExemplars takes exemplars from spans that ObserveMinutes has counted already. Its arguments
// are those of ObserveWithout.
func (m *Metrics) FindExemplars(ctx context.Context, b storage.Batch, only, without storage.Bitmap) error {
	for _, c := range m.counts {
		t := c.(*seriesCounter)
		t.exemplarsOnly = true
		defer func() { t.exemplarsOnly = false }()
	}
	return m.ObserveWithout(ctx, b, only, without)
}
