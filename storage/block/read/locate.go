package read

import (
	"context"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/meta"
	"github.com/clewtrace/clew/storage/trace"
)

// maxFiltered is the largest number of IDs for which Locate probes the Bloom filters first. With more IDs
// a false positive is likely, and the list of trace IDs has to be read anyway.
const maxFiltered = 1000

// Locate implements storage.Source. It finds ascending IDs with a merge join. It first probes,
// concurrently, the Bloom filters that cover the IDs, and reads nothing else if none matches. Otherwise it
// reads the IDs and start times of all traces in the block.
func (p *Part) Locate(ctx context.Context, ids []trace.ID) ([]storage.Location, error) {
	all := p.b.key(partTraceIDs, 0, 0)
	if len(ids) <= maxFiltered && !p.b.cache.has(&all) {
		if some, err := p.b.mayHold(ctx, p.outOfWindow, ids); err != nil || !some {
			return nil, err
		}
	}
	own, err := p.b.ids(ctx)
	if err != nil {
		return nil, err
	}
	out := make([]storage.Location, len(ids))
	from, to := p.span(own)
	at, any := from, false // all IDs before at are smaller than the previous ID
	for i := range ids {
		if i%4096 == 0 && ctx.Err() != nil {
			return nil, ctx.Err()
		}
		if i > 0 && meta.CompareIDs(&ids[i], &ids[i-1]) < 0 {
			at = from
		}
		at = seek(own, &ids[i], at, to)
		if at < to && own[at] == ids[i] {
			out[i] = storage.Location{Ordinal: uint32(at), Found: true}
			any = true
		}
	}
	if !any {
		return nil, nil
	}
	if p.b.timesAlone() {
		if err := p.b.locateByTimes(ctx, out); err != nil {
			return nil, err
		}
		return out, nil
	}
	t, err := p.b.traces(ctx)
	if err != nil {
		return nil, err
	}
	for i := range out {
		if out[i].Found {
			n := out[i].Ordinal
			out[i].Start, out[i].End, out[i].Spans = t.table.Start[n], t.table.End[n], int(t.table.FirstRow[n+1]-t.table.FirstRow[n])
		}
	}
	return out, nil
}

// mayHold reports whether a part of the block may have one of the traces.
func (b *Block) mayHold(ctx context.Context, outOfWindow bool, ids []trace.ID) (bool, error) {
	want := meta.NormalTraces
	if outOfWindow {
		want = meta.OutOfWindowTraces
	}
	var shards []int
	for n := range b.meta.Blooms {
		if slices.ContainsFunc(ids, func(id trace.ID) bool { return b.meta.MayHold(n, &id, want) }) {
			shards = append(shards, n)
		}
	}
	if len(shards) == 1 {
		return b.shardMayHold(ctx, shards[0], ids, want)
	}
	found := make([]bool, len(shards))
	var g errgroup.Group
	g.SetLimit(minSearchers)
	for i, n := range shards {
		g.Go(func() (err error) {
			found[i], err = b.shardMayHold(ctx, n, ids, want)
			return err
		})
	}
	err := g.Wait()
	return slices.Contains(found, true), err
}

func (b *Block) shardMayHold(ctx context.Context, n int, ids []trace.ID, want meta.Kinds) (bool, error) {
	f, err := b.Bloom(ctx, n)
	if err != nil {
		return false, err
	}
	m := &b.meta.Blooms[n]
	for i := range ids {
		if m.Covers(&ids[i]) && f.Holds(m, &ids[i], want) != 0 {
			return true, nil
		}
	}
	return false, nil
}
