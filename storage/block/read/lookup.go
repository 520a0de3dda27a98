package read

import (
	"context"
	"errors"

	"github.com/clewtrace/clew/storage/block/meta"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/block/spans"
	"github.com/clewtrace/clew/storage/trace"
)

const allTraces = meta.NormalTraces | meta.OutOfWindowTraces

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
	return b.fragment(ctx, dst, id, allTraces)
}

func (b *Block) fragment(ctx context.Context, dst []byte, id trace.ID, want meta.Kinds) (out []byte, found bool, err error) {
	for n := range b.Meta().Blooms {
		if !b.Meta().MayHold(n, &id, want) {
			continue
		}
		s, err := b.shardOf(ctx, n, &id, want)
		if groups := s.groups(&id, want); len(groups) > 0 {
			out, found, err = spans.ReadTrace(ctx, b.loaded, dst, groups, id)
		}
		if found || err != nil {
			return out, found, err
		}
	}
	return dst, false, nil
}

// Fragments is task k of reading the traces with the ascending IDs ids. The tasks for all k, which may run
// concurrently, together call yield once for each trace that the block has, with its index in ids and the
// result of Fragment. yield must not block.
//
// The traces of a row group are all read by the task of the first, so that they share its pages. No task needs
// more requests than Fragment, and none waits for another.
func (b *Block) Fragments(ctx context.Context, ids []trace.ID, k int, yield func(k int, otlp []byte) error) error {
	ifFound := func(k int, otlp []byte, err error) error {
		if err != nil || len(otlp) == 0 {
			return err
		}
		return yield(k, otlp)
	}
	alone := func(k int) error {
		otlp, _, err := b.Fragment(ctx, nil, ids[k])
		return ifFound(k, otlp, err)
	}
	n := b.onlyShard(&ids[k])
	if n < 0 {
		return alone(k)
	}
	s, err := b.shardOf(ctx, n, &ids[k], allTraces)
	groups := s.groups(&ids[k], allTraces)
	switch {
	case len(groups) == 0:
		return err
	case len(groups) > 1:
		otlp, _, err := spans.ReadTrace(ctx, b.loaded, nil, groups, ids[k])
		return ifFound(k, otlp, err)
	}
	// next returns the nearest trace in a direction that the block may have, or -1 if that is not in the same
	// row group and no other.
	next := func(k, direction int) int {
		for k += direction; k >= 0 && k < len(ids) && b.onlyShard(&ids[k]) == n; k += direction {
			switch own := s.groups(&ids[k], allTraces); {
			case len(own) == 1 && own[0].Number == groups[0].Number:
				return k
			case len(own) > 0:
				return -1
			}
		}
		return -1
	}
	if next(k, -1) >= 0 {
		return nil
	}
	var together []trace.ID
	for j := k; j >= 0; j = next(j, 1) {
		together = append(together, ids[j])
	}
	err = spans.ReadTraces(ctx, b.loaded, groups[0], together, func(otlp []byte) error {
		read := k
		k = next(k, 1)
		return ifFound(read, otlp, nil)
	})
	// A damaged page must cost only the traces that need it.
	for ; len(together) > 1 && k >= 0 && errors.Is(err, object.ErrCorrupt); k = next(k, 1) {
		if failed := alone(k); failed != nil {
			err = failed
		}
	}
	return err
}

// onlyShard returns the number of the bloom object that covers a trace, or -1 if none or several do.
func (b *Block) onlyShard(id *trace.ID) int {
	only := -1
	for n := range b.Meta().Blooms {
		if !b.Meta().MayHold(n, id, allTraces) {
			continue
		}
		if only >= 0 {
			return -1
		}
		only = n
	}
	return only
}
