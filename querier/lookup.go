package querier

import (
	"context"
	"math"
	"runtime"
	"slices"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/memory"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// Trace returns the whole trace, or nil if no source has it. If the caller knows when
// it was, blocks without spans of that time are not asked.
func (q *Querier) Trace(ctx context.Context, id tenant.ID, tid trace.ID, within storage.TimeRange) (*trace.Trace, storage.Completeness, error) {
	out, c, err := q.Traces(ctx, id, []trace.ID{tid}, within)
	if err != nil {
		return nil, c, err
	}
	return out[0], c, nil
}

// Traces returns whole traces in the order of ids, nil where there is none. within
// is as for Trace, for all of them. They are charged to the account of ctx; if there is no room for
// them, it waits.
func (q *Querier) Traces(ctx context.Context, id tenant.ID, ids []trace.ID, within storage.TimeRange) (out []*trace.Trace, c storage.Completeness, err error) {
	if memory.Of(ctx) == nil {
		var leave func()
		ctx, leave = q.memory.Request(ctx)
		defer leave()
	}
	err = q.turns.Do(ctx, id, func(ctx context.Context) (err error) {
		out, c, err = q.readTraces(ctx, id, ids, within)
		return err
	})
	return out, c, err
}

func (q *Querier) readTraces(ctx context.Context, id tenant.ID, ids []trace.ID, within storage.TimeRange) (out []*trace.Trace, c storage.Completeness, err error) {
	caller := memory.Of(ctx)
	c, err = q.withPlan(ctx, id, "trace", func(ctx context.Context, p *plan) error {
		fragments, err := p.lookUp(ctx, ids, within, caller)
		if err != nil {
			return err
		}
		ctx = memory.With(ctx, caller)
		if out, err = assembleTraces(ctx, fragments); err != nil {
			return err
		}
		for i, t := range out {
			if out[i], err = p.reader.Trace(ctx, t); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return nil, c, err
	}
	return out, c, nil
}

// lookUpBytes is about what reading a trace of a block takes, with room for the result: a row group, or its
// dictionaries.
const lookUpBytes = 4 << 20

// lookUp looks traces up by ID: in what is live, and in the blocks whose ranges of
// IDs allow it, and whose times if it is said when the traces were. It returns the fragments of each,
// which are charged to account.
func (p *plan) lookUp(ctx context.Context, ids []trace.ID, within storage.TimeRange, account *memory.Account) ([][][]byte, error) {
	near := extent{within.Start, math.MaxUint64}
	if within.End > 0 {
		near.to = within.End
	}
	var wanted []int // places in ids
	for n := range ids {
		if !p.excludes(&ids[n]) {
			wanted = append(wanted, n)
		}
	}
	live := len(p.sources)
	p.addHolders(ids, wanted, near)
	p.completeness.SourcesPlanned += len(p.sources) - live

	var jobs []int32 // a job is one trace in one source
	var of []int
	for i := range p.sources {
		s := &p.sources[i]
		for _, n := range wanted {
			if s.entry == nil || s.entry.MayHold(&ids[n], false) || s.entry.MayHold(&ids[n], true) {
				jobs, of = append(jobs, int32(i)), append(of, n)
			}
		}
	}
	fragments := make([][]byte, len(jobs))
	var held atomic.Int64
	atOnce := p.querier.cfg.Concurrency
	for len(wanted) > 1 && atOnce > 1 && !account.HasRoom(int64(atOnce)*lookUpBytes) { // one trace is in few blocks
		atOnce /= 2
	}
	err := p.readSomeAtOnce(ctx, jobs, atOnce, func(ctx context.Context, k int, s storage.Source) (err error) {
		if len(wanted) > 1 && held.Load() > int64(p.querier.cfg.MaxMemoryBytes) { // one trace is whole, however large it is
			return p.tooLarge()
		}
		var from fragmentReader = s
		if part, ok := s.(*block.Part); ok {
			from = part.Block()
		}
		fragments[k], err = readFragment(ctx, from, ids[of[k]], account)
		held.Add(int64(len(fragments[k])))
		return err
	})
	if err != nil {
		return nil, err
	}
	p.completeness.SourcesRead = p.completeness.SourcesPlanned - len(p.completeness.Failed)
	found := make([][][]byte, len(ids)) // in the order of sources, whoever was first
	for k, b := range fragments {
		if len(b) > 0 {
			found[of[k]] = append(found[of[k]], b)
		}
	}
	return found, nil
}

// addHolders adds the blocks that may have one of the wanted traces, and spans near. Each is
// one source: it knows whether its normal or its out-of-window traces have it.
func (p *plan) addHolders(ids []trace.ID, wanted []int, near extent) {
	for _, e := range p.list.Blocks {
		normal, outOfWindow := boundsOf(&e.Normal), boundsOf(&e.OutOfWindow)
		first, second := normal.Traces > 0 && extentOf(&normal).overlaps(near), outOfWindow.Traces > 0 && extentOf(&outOfWindow).overlaps(near)
		if (first || second) && slices.ContainsFunc(wanted, func(n int) bool {
			return first && e.MayHold(&ids[n], false) || second && e.MayHold(&ids[n], true)
		}) {
			p.sources = append(p.sources, source{entry: e, outOfWindow: normal.Traces == 0})
		}
	}
}

// assembleTraces puts the fragments of each trace together, nil where there are none.
func assembleTraces(ctx context.Context, found [][][]byte) ([]*trace.Trace, error) {
	out := make([]*trace.Trace, len(found))
	var g errgroup.Group
	g.SetLimit(runtime.GOMAXPROCS(0))
	for n, fragments := range found {
		if len(fragments) > 0 {
			g.Go(func() (err error) {
				out[n], err = trace.AssembleFor(ctx, fragments...)
				return err
			})
		}
	}
	return out, g.Wait()
}
