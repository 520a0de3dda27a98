package view

import (
	"bytes"
	"cmp"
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
	var next atomic.Int64
	assemble := func() (err error) {
		for n := int(next.Add(1)) - 1; n < len(out) && err == nil; n = int(next.Add(1)) - 1 {
			out[n], err = trace.AssembleFor(ctx, fragments[n]...)
		}
		return err
	}
	// Assembling needs a deep stack, and growing one costs a new goroutine as much as a small trace.
	var g errgroup.Group
	for range min(len(out), runtime.GOMAXPROCS(0)) - 1 {
		g.Go(assemble)
	}
	err = cmp.Or(assemble(), g.Wait())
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
	atOnce := s.lookUpsAtOnce(len(wanted), account)
	mayHold := s.addHolders(ctx, ids, wanted, within, atOnce)
	slices.SortFunc(wanted, func(a, b int) int { return bytes.Compare(ids[a][:], ids[b][:]) })
	var sources []int32 // one job for each trace in each source
	var traces []int    // by job
	var jobIDs []trace.ID
	firstJob := make([]int, len(s.Sources)+1)
	for i := range s.Sources {
		for _, n := range wanted {
			if e := s.Sources[i].Entry; e == nil || mayHold(e, &ids[n]) {
				sources, traces, jobIDs = append(sources, int32(i)), append(traces, n), append(jobIDs, ids[n])
			}
		}
		firstJob[i+1] = len(sources)
	}
	var held atomic.Int64
	checkHeld := func() error {
		if len(wanted) > 1 && held.Load() > int64(s.MaxMemoryBytes) { // a single trace is returned whole, however large
			return s.OverMemoryLimit("limit", "the traces exceed %s in total: request fewer at once")
		}
		return nil
	}
	fragments := make([][]byte, len(sources))
	jobs, sourcesOfJobs := firstOfEachSourceFirst(sources)
	err = s.ReadN(ctx, sourcesOfJobs, atOnce, func(ctx context.Context, turn int, src storage.Source) error {
		k := jobs[turn]
		if err := checkHeld(); err != nil {
			return err
		}
		first, end := firstJob[sources[k]], firstJob[sources[k]+1]
		read := map[int][]byte{} // by job
		failed := fragmentsOf(ctx, src, jobIDs[first:end], k-first, func(j int, spans []byte) (err error) {
			if len(read) > 0 {
				err = checkHeld()
			}
			if err == nil {
				err = account.Charge(int64(cap(spans)))
			}
			if err == nil {
				held.Add(int64(len(spans)))
				read[first+j] = spans
			}
			return err
		})
		for job, spans := range read {
			// Only now, so that a lookup reads no run of a tombstone unless a block needs it.
			deleted, err := s.tombstones.find(ctx, sources[k], [][]trace.ID{{jobIDs[job]}})
			if err == nil && deleted[0] == nil {
				fragments[job], err = s.redactions.strip(ctx, sources[k], spans)
			}
			if err != nil {
				return err
			}
		}
		return failed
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

// remoteProbes is how many times querier.concurrency a lookup asks blocks in a bucket at a time. Most of them answer
// from a Bloom filter, which takes a round trip and little memory.
const remoteProbes = 4

// lookUpsAtOnce returns how many jobs a lookup of some traces runs at a time.
func (s *Set) lookUpsAtOnce(traces int, account *memory.Account) int {
	atOnce := s.Concurrency
	if room := account.Room() / 2 / lookUpBytes; s.Remote() && room > int64(atOnce) {
		return int(min(room, int64(remoteProbes*atOnce)))
	}
	for traces > 1 && atOnce > 1 && !account.HasRoom(int64(atOnce)*lookUpBytes) { // a single trace is in few blocks
		atOnce /= 2
	}
	return atOnce
}

// firstOfEachSourceFirst returns the order in which to run jobs that are sorted by source, and their sources in that
// order. The jobs of a block mostly wait for the same Bloom filter, so as neighbours they would read the blocks in turn.
func firstOfEachSourceFirst(sources []int32) (jobs []int, sourcesOfJobs []int32) {
	for _, first := range [...]bool{true, false} {
		for k, i := range sources {
			if first == (k == 0 || sources[k-1] != i) {
				jobs, sourcesOfJobs = append(jobs, k), append(sourcesOfJobs, i)
			}
		}
	}
	return jobs, sourcesOfJobs
}

// fragmentsOf is block.Block.Fragments for any source. Where traces share no pages, task k reads trace k.
func fragmentsOf(ctx context.Context, src storage.Source, ids []trace.ID, k int, yield func(k int, spans []byte) error) error {
	if part, ok := src.(*block.Part); ok {
		return part.Block().Fragments(ctx, ids, k, yield)
	}
	spans, _, err := src.Fragment(ctx, nil, ids[k])
	if err != nil || len(spans) == 0 {
		return err
	}
	return yield(k, spans)
}

// indexTrips is how many round trips it takes to ask a trace index that is not cached.
const indexTrips = 2

// addHolders adds the blocks that may have one of the wanted traces and were active in a time range, and returns a
// function that tells which traces. Each block becomes one source, because it knows which of its parts has a trace.
// The trace index is asked if that is quicker than asking all blocks, atOnce at a time.
func (s *Set) addHolders(ctx context.Context, ids []trace.ID, wanted []int, within storage.TimeRange, atOnce int) (mayHold func(*manifest.Entry, *trace.ID) bool) {
	near := snapshot.Extent{From: within.Start, To: math.MaxUint64}
	if within.End > 0 {
		near.To = within.End
	}
	partMayHold := func(e *manifest.Entry, p *manifest.Part, outOfWindow bool) bool {
		active := snapshot.Extent{From: p.MinStart, To: max(p.MaxStart, p.MaxEnd)} // a span may end before it starts
		return p.Traces > 0 && active.Overlaps(near) && slices.ContainsFunc(wanted, func(n int) bool { return e.MayHold(&ids[n], outOfWindow) })
	}
	var holders []*manifest.Entry
	for _, e := range s.EntriesIn(within) {
		if partMayHold(e, &e.Normal, false) || partMayHold(e, &e.OutOfWindow, true) {
			holders = append(holders, e)
		}
	}
	mayHold = func(e *manifest.Entry, id *trace.ID) bool { return e.MayHold(id, false) || e.MayHold(id, true) }
	if s.Remote() && len(holders) > indexTrips*atOnce {
		byRange, byIndex := mayHold, s.Split.Holders(ctx, ids)
		mayHold = func(e *manifest.Entry, id *trace.ID) bool { return byIndex.MayHold(e, id) && byRange(e, id) }
		holders = slices.DeleteFunc(holders, func(e *manifest.Entry) bool {
			return !slices.ContainsFunc(wanted, func(n int) bool { return mayHold(e, &ids[n]) })
		})
	}
	for _, e := range holders {
		s.Sources = append(s.Sources, snapshot.Source{Entry: e, OutOfWindow: e.Normal.Traces == 0})
	}
	s.Completeness.SourcesPlanned += len(holders)
	return mayHold
}
