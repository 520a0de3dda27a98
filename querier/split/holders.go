package split

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/storage/crossblock/segments"
	"github.com/clewtrace/clew/storage/crossblock/traceindex"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/trace"
)

// Holders has the hashes of some traces in each block that a trace index covers.
type Holders map[*manifest.Entry][]uint64

// MayHold reports whether a block may have one of the traces. A block that no index covers may have any.
func (h Holders) MayHold(e *manifest.Entry, id *trace.ID) bool {
	hashes, covered := h[e]
	return !covered || slices.Contains(hashes, traceindex.Hash(id))
}

// Holders asks the trace index of each tenant for some traces. Unlike EachHolder, it reads no block and adds no
// source. An index that cannot be read covers nothing.
func (f *Finder) Holders(ctx context.Context, ids []trace.ID) Holders {
	ctx, cancel := memory.WithHalfTheTime(ctx)
	defer cancel()
	hashes := make([]uint64, len(ids))
	for k := range ids {
		hashes[k] = traceindex.Hash(&ids[k])
	}
	slices.Sort(hashes)
	hashes = slices.Compact(hashes)
	h := Holders{}
	for _, m := range f.s.Manifests {
		var x *segments.Index
		if from, ok := f.s.Blocks.(inStore); ok && segments.Possible(m.Blocks) {
			x = f.readRoot(ctx, from.Store(), m).index
		}
		if x != nil {
			h.addFromSegments(ctx, m, x, hashes)
		} else if from, ok := f.s.Blocks.(traceIndexes); ok && len(m.Blocks) > 0 {
			h.addFromTable(ctx, m, from.TraceIndex(ctx, m.Tenant), hashes)
		}
	}
	return h
}

func (h Holders) addFromSegments(ctx context.Context, m snapshot.Manifest, x *segments.Index, hashes []uint64) {
	places, err := x.Find(ctx, hashes)
	if err != nil {
		return
	}
	for _, e := range m.Blocks {
		if x.Covers(e.ID) {
			h[e] = nil
		}
	}
	for _, p := range places {
		if e := m.Block(p.Block); e != nil {
			h[e] = append(h[e], p.Hash)
		}
	}
}

// addFromTable does nothing if t is nil.
func (h Holders) addFromTable(ctx context.Context, m snapshot.Manifest, t *traceindex.Table, hashes []uint64) {
	if t == nil {
		return
	}
	places, err := t.Find(ctx, hashes)
	if err != nil {
		return
	}
	byPart := map[int][]uint64{}
	for _, p := range places {
		byPart[p.Part] = append(byPart[p.Part], p.Hash)
	}
	for _, e := range m.Blocks {
		if normal, ok := t.Part(e.ID, false); ok {
			outOfWindow, _ := t.Part(e.ID, true)
			h[e] = slices.Concat(byPart[normal], byPart[outOfWindow])
		}
	}
}
