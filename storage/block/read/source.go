package read

import (
	"context"

	"github.com/clewtrace/clew/storage"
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
	part := &b.meta.Normal
	if outOfWindow {
		part = &b.meta.Wild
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
		return "block " + p.b.id.String() + " (out of window)"
	}
	return "block " + p.b.id.String()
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
	return p.b.search(ctx, x, p.outOfWindow, q)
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
	own, err := p.b.ids(ctx)
	if err != nil {
		return nil, 0, err
	}
	from, to := p.span(own)
	return own[from:to:to], uint32(from), nil
}
