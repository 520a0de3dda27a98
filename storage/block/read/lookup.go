package read

import (
	"context"

	"github.com/clewtrace/clew/storage/block/meta"
	"github.com/clewtrace/clew/storage/block/spans"
	"github.com/clewtrace/clew/storage/trace"
)

// Fragment implements storage.Source. It probes the bloom object that covers the ID and then reads the
// needed parts of the trace's row groups. It decodes only the pages that contain the trace, and only the
// attribute columns that occur in the shapes of its spans.
func (p *Part) Fragment(ctx context.Context, dst []byte, id trace.ID) (out []byte, found bool, err error) {
	if p.outOfWindow {
		return p.b.fragment(ctx, dst, id, meta.OutOfWindowTraces)
	}
	return p.b.fragment(ctx, dst, id, meta.NormalTraces)
}

// Fragment is like Part.Fragment, but looks in both parts of the block. It reads no more than a lookup in
// one part.
func (b *Block) Fragment(ctx context.Context, dst []byte, id trace.ID) (out []byte, found bool, err error) {
	return b.fragment(ctx, dst, id, meta.NormalTraces|meta.OutOfWindowTraces)
}

func (b *Block) fragment(ctx context.Context, dst []byte, id trace.ID, want meta.Kinds) (out []byte, found bool, err error) {
	for n := range b.Meta().Blooms {
		if !b.Meta().MayHold(n, &id, want) {
			continue
		}
		groups, err := b.locate(ctx, n, &id, want)
		if err == nil && len(groups) > 0 {
			out, found, err = spans.ReadTrace(ctx, b.loaded, dst, groups, id)
		}
		if found || err != nil {
			return out, found, err
		}
	}
	return dst, false, nil
}
