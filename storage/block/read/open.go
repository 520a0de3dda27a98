package read

import (
	"context"
	"fmt"

	"github.com/clewtrace/clew/storage/block/meta"
	"github.com/clewtrace/clew/storage/block/object"
)

// Open returns the block that meta describes. It reads nothing: the other objects are read, verified and
// cached on demand. cache may be nil.
func Open(_ context.Context, objects object.Objects, meta *meta.Meta, cache *Cache) (*Block, error) {
	for _, name := range []string{object.Index, object.Data} {
		if _, ok := meta.Object(name); !ok {
			return nil, fmt.Errorf("open block %s: %w", meta.Block, object.Corruptf("no object %s", name))
		}
	}
	// A trace that no bloom object covers would never be found.
	traces := uint64(0)
	for i := range meta.Blooms {
		traces += meta.Blooms[i].Traces
	}
	if traces != meta.Normal.Traces+meta.Wild.Traces {
		return nil, fmt.Errorf("open block %s: %w", meta.Block, object.Corruptf("bloom objects of %d traces: want %d", traces, meta.Normal.Traces+meta.Wild.Traces))
	}
	b := &Block{tenant: string(meta.Tenant), id: meta.Block, meta: meta, objects: objects, cache: cache, gap: mergeGap}
	if l, ok := objects.(object.LocalObjects); ok && l.Local() {
		b.gap = localGap
	}
	return b, nil
}

// Meta returns the metadata that the block was opened with. The caller must not modify it.
func (b *Block) Meta() *meta.Meta { return b.meta }
