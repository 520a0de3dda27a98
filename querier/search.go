package querier

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"unsafe"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/ctxsort"
	"github.com/clewtrace/clew/storage/memory"
	"github.com/clewtrace/clew/storage/trace"
)

// search finds the newest traces that match. It repeats these steps until no source that is
// left can hold a newer trace than those found:
//
//	nextWave          chooses which sources to read next, newest first
//	readWave          finds matches in them, with the traceFinder
//	verifyCandidates  finds the other fragments of these traces, wherever they lie
//	                  (locateFragments), and asks the finder again where that matters
//	newest.offer      keeps the newest
type search struct {
	plan     *plan
	finder   traceFinder
	newest   *newestTraces
	progress *progress         // nil: nobody listens
	verified map[trace.ID]bool // traces of which all fragments were looked at, with matches or not
	rejected int               // those of them without
	// thinOut, if not nil, gets all matches of a wave, by source, and may leave out those that cannot be in the answer.
	thinOut func(ctx context.Context, found [][]candidate) error
	// truncated says why older traces are missing, if the query has read all that it may.
	truncated string
}

// candidate is a trace that may be in the answer.
type candidate struct {
	id         trace.ID
	start, end uint64   // of the fragments that are known
	found      fragment // the one that matches
	split      *split   // all fragments, if there are several; else nil
	spans      uint32   // of found; not known in searches by conditions
	unsure     bool     // it may match, if it has other fragments
	group      uint8    // it is put into one batch with traces of the same alone
}

func compareIDs(a, b candidate) int { return bytes.Compare(a.id[:], b.id[:]) }

// fragment is what one source has of a trace.
type fragment struct {
	source  int32  // in plan.sources
	ordinal uint32 // of the trace in that source
}

// split is the fragments of a trace that lies in several sources. Few candidates have one.
type split struct {
	fragments []fragment
	spans     int // of all but the one that was found
}

// fragments returns those that are known.
func (c *candidate) fragments() []fragment {
	if c.split == nil {
		return []fragment{c.found}
	}
	return c.split.fragments
}

// addFragment notes one more fragment.
func (c *candidate) addFragment(f fragment, at storage.Location) {
	c.start, c.end = min(c.start, at.Start), max(c.end, at.Start, at.End)
	if c.split == nil {
		c.split = &split{fragments: []fragment{c.found}}
	}
	c.split.fragments, c.split.spans = append(c.split.fragments, f), c.split.spans+at.Spans
}

// traceFinder says which traces match.
type traceFinder interface {
	// prepare is called before sources are read, at the same time, by find.
	prepare(ctx context.Context, wave []int32) error
	// find returns the traces of source i that match, or that may; if there are more
	// than so many at least the newest.
	find(ctx context.Context, i int32, s storage.Source, newest int) ([]candidate, error)
	// verify leaves those that match on all of their fragments, which are known now.
	verify(ctx context.Context, list []candidate) ([]candidate, error)
}

// run returns the newest traces that match and have a span within a time.
func (s *search) run(ctx context.Context, within storage.TimeRange) ([]candidate, error) {
	if s.newest.limit <= 0 {
		return nil, nil
	}
	p := s.plan
	unread, err := p.toSearch(ctx, within)
	if err != nil {
		return nil, err
	}
	p.askTraceIndex(ctx)
	p.askCopiesTables(ctx)
	var pending []candidate // matches of which the other fragments are not known
	for width := 1; len(unread) > 0; width *= 2 {
		// A trace with a match in a source that is not read starts at or before
		// the newest fragment there; one that starts with the last answer could
		// still come before it by its ID.
		if !s.newest.wants(p.sources[unread[0]].bounds.MaxTraceStart) {
			p.completeness.SourcesPruned += len(unread)
			break
		}
		if p.nearlyOver(ctx) {
			for _, i := range unread {
				p.noteFailure(&p.sources[i], errNoTime)
			}
			break
		}
		wave := unread[:s.nextWave(ctx, unread, width)]
		found, err := s.readWave(ctx, wave)
		if err != nil {
			if err := s.truncate(err, unread); err != nil {
				return nil, err
			}
			p.completeness.SourcesPruned += len(unread) - len(wave)
			break
		}
		if pending, err = s.addPending(ctx, pending, found); err != nil {
			return nil, err
		}
		// Before there are enough nothing can be decided, and asking for many at once
		// costs less.
		if len(s.newest.list)+len(pending) >= s.newest.limit || s.progress.due() {
			if err := s.verifyCandidates(ctx, pending); err != nil {
				return nil, err
			}
			pending = pending[:0]
		}
		if err := s.progress.reportIfDue(); err != nil {
			return nil, err
		}
		unread = append(s.withMore(wave), unread[len(wave):]...)
	}
	if err := s.verifyCandidates(ctx, pending); err != nil {
		return nil, err
	}
	p.completeness.SourcesRead = p.sourcesSearched()
	return s.newest.sorted(ctx)
}

// matchBytes is what an open source keeps of a trace that matches.
const matchBytes = 4

// nextWave is how many sources to read next: width of them, and all that are needed even
// if every trace of the first one matches.
func (s *search) nextWave(ctx context.Context, unread []int32, width int) int {
	sources := s.plan.sources
	first := &sources[unread[0]].bounds
	long := float64(first.MaxTraceStart - min(first.MinStart, first.MaxTraceStart))
	near := first.MaxTraceStart - uint64(long*min(1, float64(s.newest.limit)/float64(max(first.Traces, 1))))
	traceBytes := int64(matchBytes)
	if s.thinOut != nil {
		traceBytes += candidateBytes
	}
	most := s.plan.roomFor(ctx, unread[:min(len(unread), s.plan.querier.cfg.Concurrency)], traceBytes)
	for n, i := range unread[:most] {
		if n >= width && sources[i].bounds.MaxTraceStart < near {
			return n
		}
	}
	return most
}

// concurrentRowGroups is how many row groups a query reads at the same time.
const concurrentRowGroups = 32

// readWave finds the matches in some sources, at the same time.
func (s *search) readWave(ctx context.Context, wave []int32) ([]candidate, error) {
	if err := s.finder.prepare(ctx, wave); err != nil {
		return nil, err
	}
	ctx, done := memory.Step(ctx)
	defer done()
	found, held := make([][]candidate, len(wave)), memory.Of(ctx)
	err := s.plan.readSources(block.WithRowGroups(ctx, max(1, concurrentRowGroups/len(wave))), wave, func(ctx context.Context, k int, src storage.Source) error {
		own := &s.plan.sources[wave[k]]
		if own.matchLimit = max(2*s.newest.limit, 8*own.matchLimit); s.thinOut != nil {
			own.matchLimit = math.MaxInt32
		}
		list, err := s.finder.find(ctx, wave[k], src, own.matchLimit)
		if err == nil {
			err = held.Charge(int64(cap(list)) * int64(unsafe.Sizeof(candidate{})))
		}
		if err == nil {
			found[k] = list
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	for k, list := range found {
		own := &s.plan.sources[wave[k]]
		if own.hasMore = len(list) >= own.matchLimit; own.hasMore {
			own.oldestMatch = oldest(list)
		}
	}
	if s.thinOut != nil {
		err = s.thinOut(ctx, found)
	}
	return slices.Concat(found...), err
}

// withMore returns those sources of a wave that have left matches out which could be among
// the newest: the fragments of those that they returned may lie so far back.
func (s *search) withMore(wave []int32) (again []int32) {
	for _, i := range wave {
		if own := &s.plan.sources[i]; own.hasMore && s.newest.wants(own.oldestMatch) {
			again = append(again, i)
		}
	}
	return again
}

// addPending appends the matches that can be in the answer.
func (s *search) addPending(ctx context.Context, pending, found []candidate) ([]candidate, error) {
	check := storage.NewCancelCheck(ctx)
	for _, c := range found {
		if err := check.Step(1); err != nil {
			return nil, err
		}
		if s.newest.wants(c.start) && !s.verified[c.id] && !s.plan.excludes(&c.id) {
			pending = append(pending, c)
		}
	}
	return pending, nil
}

// verifyCandidates offers those traces to newest that match on all of their fragments. A
// trace starts no later than any of its fragments: so they are taken newest first, and those
// behind the one that is no longer wanted are not looked at.
func (s *search) verifyCandidates(ctx context.Context, list []candidate) error {
	check := storage.NewCancelCheck(ctx)
	for batch := s.newest.limit; ; batch *= 2 {
		list = slices.DeleteFunc(list, func(c candidate) bool {
			return check.Step(1) != nil || !s.newest.wants(c.start) || s.verified[c.id]
		})
		if len(list) == 0 {
			return ctx.Err()
		}
		batch = max(batch, 4*s.rejected) // each one reads the same sources again
		now := list
		if batch > 0 && batch < len(list) {
			selectNewest(list, batch)
			now = list[:batch]
		}
		list = list[len(now):]
		now, err := oncePerTrace(ctx, now)
		if err != nil {
			return err
		}
		if err := s.plan.locateFragments(ctx, now); err != nil {
			return err
		}
		if s.verified == nil {
			s.verified = make(map[trace.ID]bool, len(now))
		}
		for k := range now {
			if err := check.Step(1); err != nil {
				return err
			}
			s.verified[now[k].id] = true
		}
		asked := len(now)
		if now, err = s.finder.verify(ctx, now); err != nil {
			return err
		}
		s.rejected += asked - len(now)
		for k := range now {
			if err := check.Step(1); err != nil {
				return err
			}
			s.newest.offer(now[k])
		}
		if err := s.progress.reportIfDue(); err != nil {
			return err
		}
	}
}

// oncePerTrace sorts by ID, and leaves one candidate of each trace that matches in several
// sources.
func oncePerTrace(ctx context.Context, list []candidate) ([]candidate, error) {
	err := ctxsort.Func(ctx, list, func(a, b candidate) int {
		return cmp.Or(bytes.Compare(a.id[:], b.id[:]), cmp.Compare(b.start, a.start))
	})
	return slices.CompactFunc(list, func(a, b candidate) bool { return a.id == b.id }), err
}

// truncate ends a search that may read no more: of what was found only those traces are
// sure that nothing unread can come before. All other errors are returned.
func (s *search) truncate(err error, unread []int32) error {
	var over *budgetError
	if !errors.As(err, &over) {
		return err
	}
	for _, i := range unread {
		s.newest.above = max(s.newest.above, s.plan.sources[i].bounds.MaxTraceStart)
	}
	s.truncated = over.Reason
	return nil
}
