package view

import (
	"context"
	"math"
	"runtime"
	"slices"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/trace"
)

// LookUp returns whole traces in the order of ids, with nil for those that do not exist. It skips
// blocks without spans in within. The traces are charged to account.
func (s *Set) LookUp(ctx context.Context, ids []trace.ID, within storage.TimeRange, account *memory.Account) ([]*trace.Trace, error) {
	fragments, err := s.readFragments(ctx, ids, within, account)
	if err != nil {
		return nil, err
	}
	ctx = memory.With(ctx, account)
	out := make([]*trace.Trace, len(ids))
	var g errgroup.Group
	g.SetLimit(runtime.GOMAXPROCS(0))
	for n := range fragments {
		if len(fragments[n]) > 0 {
			g.Go(func() (err error) {
				out[n], err = trace.AssembleFor(ctx, fragments[n]...)
				return err
			})
		}
	}
	err = g.Wait()
	for n := 0; n < len(out) && err == nil; n++ {
		out[n], err = s.reader.Trace(ctx, out[n])
	}
	return out, err
}

// lookUpBytes estimates the memory for reading one trace of a block: a row group or its
// dictionaries, and the result.
const lookUpBytes = 4 << 20

// readFragments returns the fragments of each trace, in the order of the sources.
func (s *Set) readFragments(ctx context.Context, ids []trace.ID, within storage.TimeRange, account *memory.Account) ([][][]byte, error) {
	var wanted []int // indexes in ids
	deleted, err := s.tombstones.inlineHas(ctx, ids)
	if err != nil {
		return nil, err
	}
	for n := range ids {
		if !s.hides(ids, n, deleted) {
			wanted = append(wanted, n)
		}
	}
	s.addHolders(ids, wanted, within)
	var sources []int32 // one job for each trace in each source
	var traces []int
	for i := range s.Sources {
		for _, n := range wanted {
			if e := s.Sources[i].Entry; e == nil || e.MayHold(&ids[n], false) || e.MayHold(&ids[n], true) {
				sources, traces = append(sources, int32(i)), append(traces, n)
			}
		}
	}
	atOnce := s.Concurrency
	for len(wanted) > 1 && atOnce > 1 && !account.HasRoom(int64(atOnce)*lookUpBytes) { // a single trace is in few blocks
		atOnce /= 2
	}
	var held atomic.Int64
	fragments := make([][]byte, len(sources))
	err = s.ReadN(ctx, sources, atOnce, func(ctx context.Context, k int, src storage.Source) (err error) {
		if len(wanted) > 1 && held.Load() > int64(s.MaxMemoryBytes) { // a single trace is returned whole, however large
			return s.OverMemoryLimit("limit", "the traces exceed %s in total: request fewer at once")
		}
		var from snapshot.FragmentReader = src
		if part, ok := src.(*block.Part); ok {
			from = part.Block()
		}
		spans, err := snapshot.ReadFragment(ctx, from, ids[traces[k]], account)
		if held.Add(int64(len(spans))); len(spans) == 0 {
			return err
		}
		// Only now, so that a lookup reads no run of a tombstone unless a block needs it.
		deleted, err := s.tombstones.find(ctx, sources[k], [][]trace.ID{{ids[traces[k]]}})
		if err == nil && deleted[0] == nil {
			fragments[k], err = s.redactions.strip(ctx, sources[k], spans)
		}
		return err
	})
	s.Completeness.SourcesRead = s.Completeness.SourcesPlanned - len(s.Completeness.Failed)
	found := make([][][]byte, len(ids))
	for k, b := range fragments {
		if len(b) > 0 {
			found[traces[k]] = append(found[traces[k]], b)
		}
	}
	return found, err
}

// addHolders adds the blocks that may have one of the wanted traces and were active in a time
// range. Each block becomes one source, because it knows which of its parts has a trace.
func (s *Set) addHolders(ids []trace.ID, wanted []int, within storage.TimeRange) {
	near := snapshot.Extent{From: within.Start, To: math.MaxUint64}
	if within.End > 0 {
		near.To = within.End
	}
	mayHold := func(e *manifest.Entry, p *manifest.Part, outOfWindow bool) bool {
		active := snapshot.Extent{From: p.MinStart, To: max(p.MaxStart, p.MaxEnd)} // a span may end before it starts
		return p.Traces > 0 && active.Overlaps(near) && slices.ContainsFunc(wanted, func(n int) bool { return e.MayHold(&ids[n], outOfWindow) })
	}
	for _, e := range s.EntriesIn(within) {
		if mayHold(e, &e.Normal, false) || mayHold(e, &e.OutOfWindow, true) {
			s.Sources = append(s.Sources, snapshot.Source{Entry: e, OutOfWindow: e.Normal.Traces == 0})
			s.Completeness.SourcesPlanned++
		}
	}
}
