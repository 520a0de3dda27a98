// Package read opens blocks and answers queries from them with as few requests as possible:
//
//	trace by ID   bloom-N ──> row group and its index ──> spans
//	search        index: zone maps, tables ──> columns of the row groups that are left ──> traces
//	TraceQL       index ──> batches: the columns that the query asks for
//
// The querier sees a block as one or two storage.Sources (see Part). This package answers from the index and the
// bloom objects itself, and leaves rows to the packages spans, search and scan.
package read

import (
	"context"
	"fmt"

	"github.com/clewtrace/clew/storage/block/cache"
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/load"
	"github.com/clewtrace/clew/storage/block/meta"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/block/spans"
	"github.com/clewtrace/clew/storage/trace"
)

// Block reads one block. It is safe for concurrent use.
type Block struct{ *loaded }

// loaded embeds the methods that read the parts of a block, without exporting a field.
type loaded = load.Block

// Open returns the block that meta describes. It reads nothing: the other objects are read, verified and
// cached on demand. c may be nil.
func Open(_ context.Context, objects object.Objects, meta *meta.Meta, c *cache.Cache) (*Block, error) {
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
	return &Block{load.New(objects, meta, c)}, nil
}

// SamplePages calls yield with the spans in some pages of row group g. See spans.SamplePages.
func (b *Block) SamplePages(ctx context.Context, x *index.Index, g int, pages []int, yield func(id trace.ID, otlp []byte) error) error {
	return spans.SamplePages(ctx, b.loaded, x, g, pages, yield)
}

// normal returns the number of normal traces in the block.
func (b *Block) normal() int {
	return int(b.Meta().Normal.Traces)
}
