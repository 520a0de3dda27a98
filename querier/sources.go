package querier

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/memory"
	"github.com/clewtrace/clew/storage/reasons"
)

// source is a storage.Source and what is known of it before it is read.
type source struct {
	storage.Source // nil until it is opened
	bounds         storage.Bounds
	entry          *manifest.Entry // of a block of the list, else nil
	outOfWindow    bool
	failed         bool
	minutes        *block.StartMinutes // of a wide block, if it was asked

	// Of searches.
	matchLimit  int    // how many matches it was asked for; 0: none yet
	hasMore     bool   // it had more of them
	oldestMatch uint64 // none of these starts after it
}

// bits is a set of numbers.
type bits []uint64

func (b bits) has(n int) bool { return b[n>>6]>>(n&63)&1 != 0 }
func (b bits) set(n int)      { b[n>>6] |= 1 << (n & 63) }

// inRange adds the blocks that can have spans of a time, and returns all sources that can,
// those first whose traces may be the newest.
func (p *plan) inRange(within storage.TimeRange) []int32 {
	live := len(p.sources)
	can := func(minStart, maxStart uint64) bool {
		return maxStart >= within.Start && (within.End == 0 || minStart < within.End)
	}
	p.add(func(_ *manifest.Entry, part *manifest.Part, _ bool) bool { return can(part.MinStart, part.MaxStart) })
	p.completeness.SourcesPlanned += len(p.sources) - live
	for i := live; i < len(p.sources); i++ {
		if i == live || p.sources[i].entry != p.sources[i-1].entry { // normal and out-of-window traces are one block
			p.completeness.BlockBytes += int64(p.sources[i].entry.Bytes())
		}
	}
	order := make([]int32, 0, len(p.sources))
	for i := range p.sources {
		if b := &p.sources[i].bounds; can(b.MinStart, b.MaxStart) {
			order = append(order, int32(i))
		} else {
			p.completeness.SourcesPruned++
		}
	}
	p.sortNewestFirst(order)
	return order
}

func (p *plan) sortNewestFirst(order []int32) {
	slices.SortStableFunc(order, func(a, b int32) int {
		return cmp.Compare(p.sources[b].bounds.MaxTraceStart, p.sources[a].bounds.MaxTraceStart)
	})
}

// sourcesSearched is how many sources were read so far.
func (p *plan) sourcesSearched() (n int) {
	for i := range p.sources {
		if s := &p.sources[i]; s.matchLimit > 0 && !s.failed {
			n++
		}
	}
	return n
}

// add adds those parts of blocks that fits wants, unless they are there. What it
// costs for a list of 100,000 blocks is in BenchmarkPlan.
func (p *plan) add(fits func(e *manifest.Entry, part *manifest.Part, outOfWindow bool) bool) {
	for n, e := range p.list.Blocks {
		if e.Normal.Traces > 0 && fits(e, &e.Normal, false) && !p.added.has(2*n) {
			p.added.set(2 * n)
			p.sources = append(p.sources, source{entry: e, bounds: boundsOf(&e.Normal)})
		}
		if e.OutOfWindow.Traces > 0 && fits(e, &e.OutOfWindow, true) && !p.added.has(2*n+1) {
			p.added.set(2*n + 1)
			p.sources = append(p.sources, source{entry: e, bounds: boundsOf(&e.OutOfWindow), outOfWindow: true})
		}
	}
}

func boundsOf(p *manifest.Part) storage.Bounds {
	return storage.Bounds{MinStart: p.MinStart, MaxStart: p.MaxStart, MaxEnd: p.MaxEnd, MaxTraceStart: p.MaxTraceStart, Spans: int(p.Rows), Traces: int(p.Traces)}
}

// open makes sources ready to be read. One that cannot be opened is noted as
// failed.
func (p *plan) open(list []int32) {
	for _, i := range list {
		s := &p.sources[i]
		if s.Source != nil || s.failed {
			continue
		}
		b, err := p.querier.blocks.Open(p.listOf(s.entry).tenant, s.entry)
		if err != nil {
			p.noteFailure(s, err)
			continue
		}
		s.Source, _ = b.Part(s.outOfWindow)
	}
}

func (p *plan) release() {
	for i := range p.sources {
		if s := p.sources[i].Source; s != nil {
			s.Release()
		}
	}
}

// extent is a span of time, both ends included.
type extent struct{ from, to uint64 }

func (e extent) overlaps(o extent) bool { return e.from <= o.to && o.from <= e.to }

// with returns the extent that has both.
func (e extent) with(o extent) extent { return extent{min(e.from, o.from), max(e.to, o.to)} }

// extentOf is when spans of a source were under way. Some end before they start.
func extentOf(b *storage.Bounds) extent { return extent{b.MinStart, max(b.MaxStart, b.MaxEnd)} }

// readSources calls read for every job, several at the same time. What read charges to its context
// is given back when the job ends; what is kept is charged to that of the caller. jobs[k] is the source
// that job k reads. What a source cannot do is noted in the answer: an error means
// that there is none, or that another plan is needed.
func (p *plan) readSources(ctx context.Context, jobs []int32, read func(ctx context.Context, k int, s storage.Source) error) error {
	return p.readSomeAtOnce(ctx, jobs, p.atOnce(ctx, jobs), read)
}

// readSomeAtOnce is readSources for so many jobs at the same time.
func (p *plan) readSomeAtOnce(ctx context.Context, jobs []int32, atOnce int, read func(ctx context.Context, k int, s storage.Source) error) error {
	if len(jobs) == 0 {
		return nil
	}
	p.open(jobs)
	step, cancel := memory.WithHalfTheTime(ctx)
	defer cancel()
	errs := make([]error, len(jobs))
	var next atomic.Int64
	work := func() {
		for {
			k := int(next.Add(1)) - 1
			if k >= len(jobs) {
				return
			}
			if s := &p.sources[jobs[k]]; s.Source != nil {
				errs[k] = p.readSource(step, k, s.Source, read)
				if memory.IsTentative(errs[k]) { // all is read again
					next.Store(int64(len(jobs)))
				}
			}
		}
	}
	var wg sync.WaitGroup
	for range min(len(jobs), atOnce) - 1 {
		wg.Go(work)
	}
	work()
	wg.Wait()
	for k, err := range errs {
		if err != nil {
			if step.Err() != nil && ctx.Err() == nil {
				err = fmt.Errorf("given up, so that there is time for an answer: %w", err)
			}
			if err := p.sourceError(ctx, &p.sources[jobs[k]], err); err != nil {
				return err
			}
		}
	}
	return nil
}

// readSource does job k.
func (p *plan) readSource(ctx context.Context, k int, s storage.Source, read func(ctx context.Context, k int, s storage.Source) error) error {
	if b, ok := s.(*block.Part); ok {
		p.held.reading(b)
		defer p.held.done(ctx, b)
	}
	ctx, done := memory.Step(ctx)
	defer done()
	return read(ctx, k, s)
}

var errNoTime = errors.New("not read: the time for the query was nearly over")

// nearlyOver reports whether most of the time of the query is over: then no more is read
// than what is needed of traces already found.
func (p *plan) nearlyOver(ctx context.Context) bool {
	deadline, ok := ctx.Deadline()
	return ok && time.Until(deadline) < deadline.Sub(p.began)/8
}

// sourceError notes a source that could not be read. An error is the end of the query
// itself, or errBlockGone if the source is a block that is no longer in the list.
func (p *plan) sourceError(ctx context.Context, s *source, err error) error {
	if ctx.Err() != nil {
		return fmt.Errorf("query %s: %w", p.name(s), context.Cause(ctx))
	}
	var bad *traceql.RequestError
	if errors.As(err, &bad) || memory.IsTentative(err) {
		return err // whatever the source
	}
	var full *memory.FullError
	if errors.As(err, &full) {
		p.querier.report.overLimit(p.tenant, reasons.QueryTotalMemory, totalMemoryKey)
	}
	if errors.Is(err, fs.ErrNotExist) && s.entry != nil && !p.final && p.leftList(ctx, s) {
		return errBlockGone
	}
	p.noteFailure(s, err)
	return nil
}

// leftList asks whether a block whose object is gone has left the list.
func (p *plan) leftList(ctx context.Context, s *source) bool {
	of := p.listOf(s.entry)
	if of.newer == nil {
		ctx, cancel := memory.WithHalfTheTime(ctx)
		defer cancel()
		list, err := p.querier.blocks.View(ctx, of.tenant, of.list.Version+1)
		if err != nil {
			return false
		}
		of.newer = list
	}
	return of.newer.Block(s.entry.ID) == nil
}

func (p *plan) noteFailure(s *source, err error) {
	if !s.failed {
		s.failed = true
		p.failures++
		p.completeness.Failed = append(p.completeness.Failed, storage.FailedSource{Name: p.name(s), Reason: err.Error()})
	}
}

func (p *plan) name(s *source) string {
	if s.Source != nil {
		return s.Name()
	}
	return "block " + s.entry.ID.String()
}
