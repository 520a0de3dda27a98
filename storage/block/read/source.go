package read

import (
	"context"
	"fmt"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/cache"
	"github.com/clewtrace/clew/storage/block/scan"
	"github.com/clewtrace/clew/storage/block/search"
	"github.com/clewtrace/clew/storage/trace"
)

// Part implements storage.Source for either the normal or the out-of-window traces of a block.
type Part struct {
	b           *Block
	outOfWindow bool
	first       bool // reports the operations of the whole block
	bounds      storage.Bounds
}

var _ storage.Outliner = (*Part)(nil)

// Parts returns the sources of the block: one or two, or none if it has no spans. Their bounds come from
// meta.json.
func (b *Block) Parts(context.Context) ([]storage.Source, error) {
	var out []storage.Source
	for _, outOfWindow := range []bool{false, true} {
		if p, ok := b.Part(outOfWindow); ok {
			out = append(out, p)
		}
	}
	return out, nil
}

// Part returns the normal or the out-of-window part of the block. ok is false if that part has no traces.
func (b *Block) Part(outOfWindow bool) (p *Part, ok bool) {
	p = &Part{b: b, outOfWindow: outOfWindow, first: !outOfWindow || b.normal() == 0}
	part := &b.Meta().Normal
	if outOfWindow {
		part = &b.Meta().Wild
	}
	p.bounds, ok = part.Bounds()
	return p, ok
}

// Block returns the block.
func (p *Part) Block() *Block { return p.b }

// OutOfWindow reports whether p is the out-of-window part.
func (p *Part) OutOfWindow() bool { return p.outOfWindow }

// Name implements storage.Source.
func (p *Part) Name() string {
	if p.outOfWindow {
		return "block " + p.b.ID.String() + " (out of window)"
	}
	return "block " + p.b.ID.String()
}

// Release implements storage.Source. A Block has nothing to release.
func (p *Part) Release() {}

// Bounds implements storage.Source.
func (p *Part) Bounds() (storage.Bounds, bool) { return p.bounds, true }

// Search implements storage.Source.
func (p *Part) Search(ctx context.Context, q *storage.Query) ([]storage.Match, error) {
	if p.bounds.MaxStart < q.Start || q.End != 0 && p.bounds.MinStart >= q.End {
		return nil, nil
	}
	x, err := p.b.Index(ctx)
	if err != nil {
		return nil, err
	}
	return search.Matches(ctx, p.b.loaded, x, p.outOfWindow, q)
}

// span returns the range [from, to) of the block's trace ordinals that belong to the part.
func (p *Part) span(ids []trace.ID) (from, to int) {
	if p.outOfWindow {
		return p.b.normal(), len(ids)
	}
	return 0, p.b.normal()
}

// TraceIDs returns the IDs of all traces of the part in ascending order, and the ordinal of the first. The
// ordinals are consecutive. The caller must not modify ids.
func (p *Part) TraceIDs(ctx context.Context) (ids []trace.ID, first uint32, err error) {
	own, err := p.b.IDs(ctx)
	if err != nil {
		return nil, 0, err
	}
	from, to := p.span(own)
	return own[from:to:to], uint32(from), nil
}

// ForgetTraces releases the block's trace table from the query and from the given results of Batches. The
// table is read again if it is needed later.
func (p *Part) ForgetTraces(ctx context.Context, batches []storage.Batch) {
	scan.ForgetTraces(batches)
	p.b.ReleaseParts(ctx, func(of cache.Part) bool { return of != cache.Index })
}

// Forget releases the block's index and trace table from the query. The query must not hold any batches of
// the block.
func (p *Part) Forget(ctx context.Context) {
	p.b.ReleaseParts(ctx, func(cache.Part) bool { return true })
}

// Batches implements storage.Scanner.
func (p *Part) Batches(ctx context.Context) ([]storage.Batch, error) {
	return scan.Batches(ctx, p.b.loaded, p.outOfWindow)
}

// Summaries implements storage.Source. It reads only the index, unless some spans end before they start.
func (p *Part) Summaries(ctx context.Context, ordinals []uint32) ([]storage.Summary, error) {
	out, _, err := p.b.SummariesAndRoots(ctx, ordinals)
	return out, err
}

// Roots returns the roots of the given traces. It is cheaper than Summaries.
func (p *Part) Roots(ctx context.Context, ordinals []uint32) (*storage.Roots, error) {
	t, err := p.b.TraceTable(ctx)
	if err != nil {
		return nil, err
	}
	all, out, err := p.b.RootReader(t, len(ordinals))
	if err != nil {
		return nil, err
	}
	check := storage.NewCancelCheck(ctx)
	for k, i := range ordinals {
		if int(i) >= len(t.Table.IDs) {
			return nil, fmt.Errorf("block %s: no trace %d of %d", p.b.ID, i, len(t.Table.IDs))
		}
		if err := check.Step(1); err != nil {
			return nil, err
		}
		all.Read(int(i), out.Service[k:k+1], out.Name[k:k+1])
	}
	return out, nil
}
