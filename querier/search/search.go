// Package search finds the newest traces that match a query, or the first in another order. It
// serves TraceQL, and the searches of Jaeger and Zipkin.
//
// A search repeats these steps until no unread source can hold a newer trace than those it has:
//
//	nextRound  chooses the sources to read next, newest first
//	lookAhead  requests those from the store, and the further ones that the matches so far suggest
//	Skip       drops the blocks whose value filter rules out a match
//	readRound  finds the newest matches in them, with a finder
//	straddling adds the traces that may match because of spans outside the time range
//	verify     locates the other fragments of those traces, asks the finder again where that
//	           matters, and keeps the newest
package search

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"

	"github.com/clewtrace/clew/internal/ctxsort"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/querier/split"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/querier/view"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace"
)

// search is one search for the newest traces.
type search struct {
	set      *view.Set
	finder   finder
	newest   *newestTraces
	progress *snapshot.Progress
	filter   *snapshot.ValueFilter // nil if the query requires no value
	// thinOut, if not nil, gets all matches of a round, by source. It may drop those that cannot be
	// in the answer.
	thinOut func(ctx context.Context, sources []int32, found [][]split.Trace) error

	only    *traceql.TraceFilter // may be nil
	columns *columnFinder        // the finder; nil unless the query is in TraceQL
	varying int                  // see varyingFields
	inRange []int32              // the sources that may have matches, with those of other shards

	asked     map[int32]*asked
	verified  map[trace.ID]bool // traces that were judged on all of their fragments
	rejected  int               // how many of those did not match
	truncated string            // why older traces are missing, if the query hit its read limit
}

// asked is what a source has answered.
type asked struct {
	limit  int    // how many matches it was asked for
	more   bool   // it may have more
	oldest uint64 // none of those starts later than this
}

// finder says which traces match.
type finder interface {
	// prepare is called before find is called for some sources.
	prepare(ctx context.Context, sources []int32) error
	// find returns the traces of a view that match or may match. If there are more than limit, it
	// returns at least the newest so many. It is called concurrently.
	find(ctx context.Context, v view.View, limit int) ([]split.Trace, error)
	// verify keeps those located traces that match on all of their fragments.
	verify(ctx context.Context, list []split.Trace) ([]split.Trace, error)
}

// run returns the newest traces that match and have a span in a time range.
func (s *search) run(ctx context.Context, within storage.TimeRange) ([]split.Trace, error) {
	if s.newest.limit <= 0 {
		return nil, nil
	}
	set := s.set
	unread, err := s.sources(ctx, within)
	if err != nil {
		return nil, err
	}
	set.PrefetchIndexes(ctx)
	keepBlocksWithCopies(s.filter, set, s.inRange, s.varying, s.only)
	s.asked, s.verified = map[int32]*asked{}, map[trace.ID]bool{}
	var pending []split.Trace // matches that are not verified yet
	tried, total := int64(0), set.SpansInBlocks(unread)
	if s.thinOut != nil { // it never stops early
		tried = total
	}
	ahead, covered := set.NewLookahead(ctx), 0
	defer ahead.Stop()
	width := 1
	if hasChosenBlocks(s.only) {
		width = len(unread)
	}
	for len(unread) > 0 {
		// A trace with a match in an unread source starts no later than the newest fragment there.
		// One that starts together with the last answer could still come before it by its ID.
		if !s.newest.wants(set.Sources[unread[0]].Bounds.MaxTraceStart) {
			set.Completeness.SourcesPruned += len(unread)
			break
		}
		if set.NearlyOver(ctx) {
			for _, i := range unread {
				set.Fail(i, storage.ErrNoTime)
			}
			break
		}
		round := s.lookAhead(ahead, unread, s.nextRound(ctx, unread, width), covered, len(s.newest.list)+len(pending))
		skipped := len(s.filter.Skipped())
		left, err := s.filter.Skip(ctx, slices.Clone(unread), len(round))
		if err != nil {
			return nil, err
		}
		if len(left) < len(unread) {
			round = nil
		} else {
			tried, width = tried+set.SpansInBlocks(round), 2*width
			if err := set.CheckSearch(tried, total); err != nil {
				return nil, err
			}
		}
		found, err := s.readRound(ctx, round, s.filter.Skipped()[skipped:])
		done := slices.Concat(round, s.filter.Skipped()[skipped:])
		ahead.Pass(done)
		covered += s.spansIn(done)
		if over := new(snapshot.ReadLimitError); errors.As(err, &over) {
			s.truncate(over, unread)
			set.Completeness.SourcesPruned += len(left) - len(round)
			break
		} else if err != nil {
			return nil, err
		}
		// Nothing can be decided before there are enough, and verifying many at once is cheaper.
		if pending = append(pending, s.wanted(ctx, found)...); len(s.newest.list)+len(pending) >= s.newest.limit || s.progress.Due() {
			if err := s.verify(ctx, pending); err != nil {
				return nil, err
			}
			pending = pending[:0]
		}
		if err := s.progress.ReportIfDue(); err != nil {
			return nil, err
		}
		// A source is asked again if it left out matches that could be among the newest, because
		// those that it returned turned out to start earlier.
		again := slices.DeleteFunc(slices.Clone(round), func(i int32) bool { return !s.asked[i].more || !s.newest.wants(s.asked[i].oldest) })
		unread = append(again, left[len(round):]...)
	}
	if err := s.verify(ctx, pending); err != nil {
		return nil, err
	}
	set.Completeness.SourcesRead = s.sourcesRead()
	return s.newest.sorted(ctx)
}

// sources returns the sources that the search may have to read, newest first.
func (s *search) sources(ctx context.Context, within storage.TimeRange) (list []int32, err error) {
	only := cmp.Or(s.only, new(traceql.TraceFilter))
	if len(only.IDs) > 0 { // a Bloom filter rules out a block for less than its minutes do
		list, err = s.set.WithSpansIn(ctx, within, func(*storage.Bounds, storage.TimeRange) bool { return false })
	} else {
		list, err = s.set.ToSearch(ctx, within)
	}
	if hasChosenBlocks(only) {
		s.inRange = s.set.SampleAs(list, only.Blocks)
	} else {
		s.inRange = s.set.Sample(list, only.MaxSpans)
	}
	return s.set.Owned(s.inRange), err
}

func (s *search) sourcesRead() (n int) {
	for i := range s.asked {
		if !s.set.Sources[i].Failed {
			n++
		}
	}
	return n + len(s.filter.Skipped())
}

// matchBytes is what an open source keeps for each trace that matches.
const matchBytes = 4

// nextRound returns how many sources to read next: at least width, and all that are needed even
// if every trace of the first one matches.
func (s *search) nextRound(ctx context.Context, unread []int32, width int) int {
	sources := s.set.Sources
	first := &sources[unread[0]].Bounds
	long := float64(first.MaxTraceStart - min(first.MinStart, first.MaxTraceStart))
	near := first.MaxTraceStart - uint64(long*min(1, float64(s.newest.limit)/float64(max(first.Traces, 1))))
	traceBytes := int64(matchBytes)
	if s.thinOut != nil {
		traceBytes += split.TraceBytes
	}
	most := s.set.AtOnceWith(ctx, unread[:s.set.RoundOf(ctx, unread)], traceBytes)
	for n, i := range unread[:most] {
		if n >= width && sources[i].Bounds.MaxTraceStart < near {
			return n
		}
	}
	return most
}

// readRound finds the matches in some sources, and the straddling traces of those and of some that were skipped.
func (s *search) readRound(ctx context.Context, sources, skipped []int32) (found []split.Trace, err error) {
	if len(sources) > 0 {
		if found, err = s.readMatches(ctx, sources); err != nil {
			return nil, err
		}
	}
	more, err := s.straddling(ctx, slices.Concat(sources, skipped))
	return append(found, more...), err
}

// straddling is readMatches for the traces of view.Set.Straddling.
func (s *search) straddling(ctx context.Context, sources []int32) ([]split.Trace, error) {
	if s.columns == nil {
		return nil, nil
	}
	list, err := s.columns.straddling(ctx, sources, func(t *split.Trace) bool {
		return s.newest.wants(t.Start) && !s.verified[t.ID] && s.only.Has(&t.ID)
	})
	if err != nil || len(list) == 0 || s.thinOut == nil {
		return list, err
	}
	var in split.BySource
	for k := range list {
		in.Add(list[k].Found, k)
	}
	found := [][]split.Trace{list}
	err = s.thinOut(ctx, in.Sources, found)
	return found[0], err
}

// readMatches finds the matches in some sources, concurrently.
func (s *search) readMatches(ctx context.Context, sources []int32) ([]split.Trace, error) {
	if err := s.set.FindOutdated(ctx, sources); err != nil {
		return nil, err
	}
	if err := s.finder.prepare(ctx, sources); err != nil {
		return nil, err
	}
	for _, i := range sources {
		a := cmp.Or(s.asked[i], new(asked))
		if s.asked[i], a.limit = a, max(2*s.newest.limit, 8*a.limit); s.thinOut != nil {
			a.limit = math.MaxInt32
		}
	}
	ctx, done := memory.Step(ctx)
	defer done()
	found, held := make([][]split.Trace, len(sources)), memory.Of(ctx)
	reading, _ := snapshot.RowGroupsEach(ctx, len(sources))
	err := s.set.Read(reading, sources, func(ctx context.Context, k int, _ storage.Source) error {
		list, err := s.finder.find(ctx, s.set.View(sources[k]), s.asked[sources[k]].limit)
		if err == nil {
			err = held.Charge(int64(cap(list)) * split.TraceBytes)
		}
		if err == nil {
			found[k] = list
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	withCopies, err := s.withCopies(ctx, sources)
	if err != nil {
		return nil, err
	}
	for k, list := range found {
		a := s.asked[sources[k]]
		if a.more = len(list) >= a.limit; a.more {
			a.oldest = oldest(list)
		}
		found[k] = append(list, withCopies[k]...)
	}
	if s.thinOut != nil {
		err = s.thinOut(ctx, sources, found)
	}
	return slices.Concat(found...), err
}

// wanted removes from a list the traces that cannot be in the answer, or were verified already.
// It removes all once ctx is done.
func (s *search) wanted(ctx context.Context, list []split.Trace) []split.Trace {
	check := storage.NewCancelCheck(ctx)
	return slices.DeleteFunc(list, func(t split.Trace) bool {
		return check.Step(1) != nil || !s.newest.wants(t.Start) || s.verified[t.ID]
	})
}

// verify offers to newest the traces that match on all of their fragments. A trace starts no later
// than any of its fragments, so it takes them newest first and stops when the rest is too old.
func (s *search) verify(ctx context.Context, list []split.Trace) error {
	check := storage.NewCancelCheck(ctx)
	list = s.withoutFewSplit(list)
	for batch := s.newest.limit; ; batch *= 2 {
		if list = s.wanted(ctx, list); len(list) == 0 {
			return ctx.Err()
		}
		batch = max(batch, 4*s.rejected) // each batch reads the same sources again
		now := list
		if batch > 0 && batch < len(list) {
			selectNewest(list, batch)
			now = list[:batch]
		}
		list = list[len(now):]
		now, err := oncePerTrace(ctx, now)
		if err == nil {
			err = s.set.Split.Locate(ctx, now)
		}
		for k := 0; k < len(now) && err == nil; k++ {
			s.verified[now[k].ID], err = true, check.Step(1)
		}
		if err != nil {
			return err
		}
		asked := len(now)
		now, err = s.finder.verify(ctx, now)
		s.rejected += asked - len(now)
		for k := 0; k < len(now) && err == nil; k++ {
			s.newest.offer(now[k])
			err = check.Step(1)
		}
		if err == nil {
			err = s.progress.ReportIfDue()
		}
		if err != nil {
			return err
		}
	}
}

// oncePerTrace sorts by ID, and keeps the newest entry of a trace that matches in several sources.
func oncePerTrace(ctx context.Context, list []split.Trace) ([]split.Trace, error) {
	err := ctxsort.Func(ctx, list, func(a, b split.Trace) int { return cmp.Or(split.CompareIDs(a, b), cmp.Compare(b.Start, a.Start)) })
	return slices.CompactFunc(list, func(a, b split.Trace) bool { return a.ID == b.ID }), err
}

// truncate ends a search that may read no more. It keeps only the traces that no trace of an unread
// source can precede.
func (s *search) truncate(over *snapshot.ReadLimitError, unread []int32) {
	for _, i := range unread {
		s.newest.above = max(s.newest.above, s.set.Sources[i].Bounds.MaxTraceStart)
	}
	s.truncated = over.Reason
}
