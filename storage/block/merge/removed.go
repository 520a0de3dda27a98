package merge

import (
	"context"

	"github.com/clewtrace/clew/storage/block/write"
	"github.com/clewtrace/clew/storage/rollups"
)

// sumRemoved adds up the rollups of removed rows that the inputs and the options have. It returns nil if
// there are none.
func (m *merger) sumRemoved(ctx context.Context) (*rollups.Built, error) {
	var list []*rollups.Built
	add := func(r *rollups.Built) {
		if n := r.Spans(); n > 0 {
			list, m.out.Removed = append(list, r), m.out.Removed+n
		}
	}
	add(m.opts.Removed)
	for _, b := range m.blocks {
		r, err := b.Removed(ctx)
		if err != nil {
			return nil, b.IndexError(err)
		}
		add(r.Edited(m.opts.EditRemoved))
	}
	return rollups.Sum(m.opts.Rules, list...), nil
}

// finishRemoved writes a block without rows if no output has taken the rollups of removed rows.
func (o *outputWriter) finishRemoved(ctx context.Context) error {
	if o.opts.Removed == nil {
		return nil
	}
	id, out, err := o.m.next()
	if err != nil {
		return err
	}
	o.opts.ID = id
	meta, err := write.WithoutRows(ctx, out, &o.opts)
	if err != nil {
		return err
	}
	o.m.out.Blocks = append(o.m.out.Blocks, meta)
	return nil
}
