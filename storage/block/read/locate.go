package read

import (
	"context"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/cache"
	"github.com/clewtrace/clew/storage/block/load"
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
	if len(ids) <= maxFiltered && !p.b.Cached(cache.TraceIDs, 0, 0) {
		if some, err := p.b.mayHold(ctx, p.outOfWindow, ids); err != nil || !some {
			return nil, err
		}
	}
	own, err := p.b.IDs(ctx)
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
	if p.b.TimesAlone() {
		if err := p.b.LocateByTimes(ctx, out); err != nil {
			return nil, err
		}
		return out, nil
	}
	t, err := p.b.TraceTable(ctx)
	if err != nil {
		return nil, err
	}
	for i := range out {
		if out[i].Found {
			n := out[i].Ordinal
			out[i].Start, out[i].End, out[i].Spans = t.Table.Start[n], t.Table.End[n], int(t.Table.FirstRow[n+1]-t.Table.FirstRow[n])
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
	for n := range b.Meta().Blooms {
		if slices.ContainsFunc(ids, func(id trace.ID) bool { return b.Meta().MayHold(n, &id, want) }) {
			shards = append(shards, n)
		}
	}
	if len(shards) == 1 {
		return b.shardMayHold(ctx, shards[0], ids, want)
	}
	found := make([]bool, len(shards))
	var g errgroup.Group
	g.SetLimit(load.MinSearchers)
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
	m := &b.Meta().Blooms[n]
	for i := range ids {
		if m.Covers(&ids[i]) && f.Holds(m, &ids[i], want) != 0 {
			return true, nil
		}
	}
	return false, nil
}

// seek returns the first index in [from, to) whose ID is not less than id. It gallops forward from from,
// so a sequence of sorted IDs is found as in a merge join.
func seek(ids []trace.ID, id *trace.ID, from, to int) int {
	step := 1
	for from+step < to && meta.CompareIDs(&ids[from+step], id) < 0 {
		from, step = from+step, 2*step
	}
	end := min(from+step, to)
	for from < end {
		if mid := int(uint(from+end) >> 1); meta.CompareIDs(&ids[mid], id) < 0 {
			from = mid + 1
		} else {
			end = mid
		}
	}
	return from
}
