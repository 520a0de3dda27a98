package read

import (
	"context"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/load"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/block/spans"
	"github.com/clewtrace/clew/storage/trace"
)

// Outlines implements storage.Outliner. Most of an outline comes from the trace table. From the columns it
// reads only the pages that contain the fragments: the span IDs, the parent IDs of orphans unless the
// index supplies them more cheaply, and the start of the root if starts is set. Nearby pages share a
// request, and row groups are read concurrently.
func (p *Part) Outlines(ctx context.Context, ordinals []uint32, starts bool) ([]storage.Outline, error) {
	sums, roots, err := p.b.SummariesAndRoots(ctx, ordinals)
	if err != nil {
		return nil, err
	}
	x, err := p.b.Index(ctx)
	if err != nil {
		return nil, err
	}
	t, err := p.b.TraceTable(ctx)
	if err != nil {
		return nil, err
	}
	out := make([]storage.Outline, len(ordinals))
	for k := range out {
		out[k].Summary = sums[k]
	}
	known, err := p.b.orphanParents(ctx, out)
	if err != nil {
		return nil, err
	}
	if !starts {
		roots = nil
	}
	if err := spans.CompleteOutlines(ctx, p.b.loaded, x, t.Table.FirstRow, ordinals, roots, out, known); err != nil {
		return nil, err
	}
	return out, nil
}

// orphanBytes is how many bytes of SectionHalfEdges are worth reading, per fragment with orphans, to avoid
// reading a page of parent IDs.
const orphanBytes = 64 << 10

// orphanParents fills in the parent IDs of orphans from the index, if that is cheaper than reading pages.
// It reports whether it did.
func (b *Block) orphanParents(ctx context.Context, outlines []storage.Outline) (known bool, err error) {
	want := map[trace.ID]*storage.Outline{}
	for k := range outlines {
		if o := &outlines[k]; o.Orphans > 0 {
			want[o.ID] = o
		}
	}
	if len(want) == 0 {
		return false, nil
	}
	h, err := b.Header(ctx)
	if err != nil {
		return false, b.IndexError(err)
	}
	section := load.SectionOf(h, index.SectionHalfEdges)
	if section != nil && section.Length > uint64(len(want))*orphanBytes {
		return false, nil
	}
	ids, err := b.IDs(ctx)
	if err != nil {
		return false, err
	}
	raw, err := b.Sections(ctx, 1<<index.SectionHalfEdges)
	if err != nil {
		return false, b.IndexError(err)
	}
	p := index.Parser{B: raw[index.SectionHalfEdges]}
	edges := index.ParseHalfEdges(&p, ids)
	if !p.End() {
		return false, b.IndexError(object.Corruptf("section %d", index.SectionHalfEdges))
	}
	for i := range edges {
		if o := want[edges[i].Trace]; o != nil {
			o.Parents = append(o.Parents, edges[i].Parent)
		}
	}
	return true, nil
}
