package querier

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/copies"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/memory"
	"github.com/clewtrace/clew/storage/tenant"
)

// copiesTables are Blocks that have what the compactor has noted of copies.
type copiesTables interface {
	CopiesTable(ctx context.Context, id tenant.ID, list []*manifest.Entry) *copies.Table
}

// askCopiesTables has the tables read that readCopiesTables may need later.
func (p *plan) askCopiesTables(ctx context.Context) {
	if from, ok := p.querier.blocks.(copiesTables); ok {
		for _, of := range p.pinned {
			block.Ahead(ctx, func(ctx context.Context) { from.CopiesTable(ctx, of.tenant, of.list.Blocks) })
		}
	}
}

// readCopiesTables has knownCopies go by the tables of the compactor too.
func (p *plan) readCopiesTables(ctx context.Context) {
	from, ok := p.querier.blocks.(copiesTables)
	if !ok || p.copiesTables != nil {
		return
	}
	ctx, cancel := memory.WithHalfTheTime(ctx)
	defer cancel()
	for _, of := range p.pinned {
		p.copiesTables = append(p.copiesTables, from.CopiesTable(ctx, of.tenant, of.list.Blocks))
	}
}

// knownCopies returns the spans of later that earlier has too; ok is false if they have to be compared.
func (p *plan) knownCopies(earlier, later copies.Key) (c *copies.Copies, ok bool) {
	for _, t := range p.copiesTables {
		if c, ok := t.Get(earlier, later); ok {
			return c, true
		}
	}
	return p.querier.copies.Get(earlier, later)
}

// toCompare reports whether spans of a source have to be read to know its copies.
func (scan *columnScan) toCompare(i int32) bool {
	for n := range scan.spanSets[i] {
		set := &scan.spanSets[i][n]
		unknown := func(o *spanSet) bool {
			if !scan.mayShareSpans(set, o) {
				return false
			}
			earlier, later := inOrder(set, o)
			_, known := scan.plan.knownCopies(earlier.Key, later.Key)
			return !known
		}
		if slices.ContainsFunc(scan.allSets, unknown) {
			return true
		}
	}
	return false
}
