package spans

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

const (
	// pageBytes is the size that pages aim at. A search that continues from a key evaluates the earlier traces
	// again, so pages are large.
	pageBytes = 32 << 20
	// seenBytes is the memory of an entry in the set of visited traces.
	seenBytes = 48
	// newestParts is the number of parts in which OnlyNewest has a time range searched.
	newestParts = 32
	// newestMaxPage is its limit for a page. So many traces are in nearly all row groups of a large block.
	newestMaxPage = 5000
)

// Reader reads the spans of one tenant.
type Reader struct {
	Source Searcher
	Tenant tenant.ID
	// MaxTraces is limits.query.max_results, which limits a page. 0 means unlimited.
	MaxTraces int
	// OnRead, if not nil, gets the completeness of each search.
	OnRead func(*storage.Completeness)
}

// Selection says which spans to read, and how many at a time.
type Selection struct {
	// Query is a TraceQL search.
	Query string
	// Within is the time in which the spans start.
	Within storage.TimeRange
	// Sample, if not nil, narrows the search to some traces.
	Sample *traceql.TraceFilter
	// SpansOfTrace limits the spans of one spanset. 0 means unlimited.
	SpansOfTrace int
	// Page is the number of traces in a page. If MaxPage is above 0, Page is only that of the first, and each
	// further page has as many traces as fit into pageBytes, up to MaxPage.
	Page, MaxPage int
	// BySpan says that the query and the caller look at each span by itself. The reader then narrows the time
	// range rather than evaluate earlier traces again, and may deliver a trace in parts that share no span.
	BySpan bool

	onlyNewest bool
}

// OnlyNewest is for a caller that wants about so many of the newest traces, of a time range that may have too many
// spans to search. The first page is then small. With BySpan, each search covers only a part of the range. Each stops
// after half of its time, so that no search is cut short.
func (s *Selection) OnlyNewest(traces int) {
	s.onlyNewest, s.Page, s.MaxPage = true, 2*traces, newestMaxPage
}

// Coverage says whether Each has read all of a selection, and why not.
type Coverage struct {
	// Truncated names the limit of the querier that has ended the reading. Only the newest traces were visited.
	Truncated string
	// Stopped is set if the caller has returned ErrStop before the last page, or if OnlyNewest has run out of time.
	Stopped bool
	// From is the start of the time range of the last search. Few or no earlier spans were visited.
	From uint64
}

// ErrStop ends Each without an error.
var ErrStop = errors.New("stop reading spans")

// QueryError says that Selection.Query cannot be parsed, for example because it is too long.
type QueryError struct{ Err error }

func (e *QueryError) Error() string { return e.Err.Error() }

// Unwrap returns the error of the parser.
func (e *QueryError) Unwrap() error { return e.Err }

// IsLong reports whether the blocks of a time range have so many spans that a search among some would take a sample.
// See ByHash.
func (r Reader) IsLong(ctx context.Context, within storage.TimeRange, among int64) (bool, error) {
	found, err := r.First(ctx, Selection{Query: "{ }", Within: within, Sample: ByHash(1, among), Page: 1, SpansOfTrace: 1})
	return err == nil && found.Sampled, err
}

// First returns the first page of a selection. It fails if that does not fit into memory.
func (r Reader) First(ctx context.Context, s Selection) (*traceql.SearchAnswer, error) {
	return r.search(ctx, &s, nil, false)
}

func (r Reader) search(ctx context.Context, s *Selection, after *traceql.Key, retries bool) (*traceql.SearchAnswer, error) {
	query, err := traceql.Parse(s.Query)
	if err != nil {
		return nil, &QueryError{err}
	}
	if r.MaxTraces > 0 {
		s.Page = min(s.Page, r.MaxTraces)
	}
	found, err := r.Source.SearchTraceQL(ctx, r.Tenant, &traceql.SearchRequest{
		Query: query, Start: s.Within.Start, End: s.Within.End, Only: s.Sample,
		Limit: s.Page, SpansPerSpanset: s.SpansOfTrace, After: after, RetriesSmaller: retries && s.Page > 1,
	})
	if err == nil && r.OnRead != nil {
		r.OnRead(&found.Completeness.Completeness)
	}
	return found, err
}

// A Visitor gets the pages of a selection. The memory of a page, and whatever the visitor charges to ctx, is
// released when it returns.
type Visitor func(ctx context.Context, page *traceql.SearchAnswer) error

// Each passes the selected traces to visit, newest first, a page at a time. It visits no trace twice, and asks
// for a smaller page if one does not fit into memory.
//
// visit may narrow Query and Sample, and lower MaxPage, for the pages that follow. Each changes Page and Within.
func (r Reader) Each(ctx context.Context, s *Selection, visit Visitor) (Coverage, error) {
	ctx, done := memory.Step(ctx)
	defer done()
	p := pager{Reader: r, Selection: s, start: s.Within.Start, seen: map[trace.ID]bool{}}
	if s.onlyNewest && s.BySpan && s.Within.End > s.Within.Start {
		p.part = (s.Within.End-s.Within.Start)/newestParts + 1
		p.goOnBefore(s.Within.End)
	}
	began := time.Now()
	deadline, limited := ctx.Deadline()
	for {
		before := len(p.seen)
		err := p.read(ctx, visit)
		stop := errors.Is(err, ErrStop)
		if err != nil && !stop {
			return Coverage{}, err
		}
		stop = stop || s.onlyNewest && limited && time.Until(deadline) < time.Since(began)
		more := p.after != nil || s.Within.Start > p.start
		if stop || !more || p.truncated != "" {
			return Coverage{Truncated: p.truncated, Stopped: stop && more, From: s.Within.Start}, nil
		}
		grown := int64(len(p.seen)-before) * seenBytes
		if err := memory.Of(ctx).Keep(grown); err != nil {
			return Coverage{}, err
		}
		if p.after == nil {
			p.goOnBefore(s.Within.Start)
			memory.Of(ctx).Release(int64(len(p.seen)) * seenBytes)
			clear(p.seen)
		}
	}
}

// pager is the state of one call of Each.
type pager struct {
	Reader
	*Selection
	start     uint64 // of the whole selection
	part      uint64 // the longest time range of one search; 0 means unlimited
	after     *traceql.Key
	truncated string
	// seen holds the visited traces. A span that arrives meanwhile can move its trace to a later page.
	seen map[trace.ID]bool
}

// goOnBefore sets the time range of the next search.
func (p *pager) goOnBefore(end uint64) {
	p.Within = storage.TimeRange{Start: p.start, End: end}
	if p.part > 0 {
		p.Within.Start = end - min(p.part, end-p.start)
	}
}

// read visits one page, and prepares the search for the next.
func (p *pager) read(ctx context.Context, visit Visitor) error {
	found, step, done, err := p.fetch(ctx)
	if err != nil {
		return err
	}
	defer done()
	fitting := 0
	if found.Next != nil {
		fitting = int(int64(len(found.Traces)) * pageBytes / (found.MemoryUsed() + 1))
	}
	found.Traces = slices.DeleteFunc(found.Traces, func(t traceql.TraceMatch) bool { return p.seen[t.ID] })
	if found.Next != nil {
		for i := range found.Traces {
			p.seen[found.Traces[i].ID] = true
		}
		// The page ends at a trace that starts at time T. Of the spans from T onwards, only the few late ones of
		// older traces are left.
		if p.BySpan && p.after == nil && found.Next.Start < p.Within.End {
			p.Within.Start = max(p.Within.Start, found.Next.Start)
		}
	}
	p.after, p.truncated = found.Next, found.Truncated
	err = visit(step, found)
	if p.MaxPage > 0 && found.Next != nil {
		p.Page = min(max(fitting, 1), p.MaxPage)
	}
	return err
}

// fetch returns the next page in a step of its own, which done ends.
func (p *pager) fetch(ctx context.Context) (found *traceql.SearchAnswer, step context.Context, done func(), err error) {
	for {
		step, done = memory.Step(ctx)
		found, err = p.search(step, p.Selection, p.after, true)
		if err == nil {
			return found, step, done, nil
		}
		done()
		tooLarge := traceql.IsMemoryError(err) || errors.As(err, new(*memory.FullError))
		if !tooLarge || p.Page <= 1 {
			return nil, nil, nil, err
		}
		p.Page = max(p.Page/4, 1)
	}
}
