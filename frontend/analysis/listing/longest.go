// Package listing finds what a list of traces needs beyond one search: the traces with the longest matching spans, and
// how the request of each trace has ended.
package listing

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace"
)

const (
	// page is the number of traces that are read at a time.
	page = 500
	// comparedOfTrace limits the spans of one trace among which its longest is chosen.
	comparedOfTrace = 20_000
)

// Call is the longest selected span of a trace.
type Call struct {
	Trace trace.ID
	// Within has the starts of all spans of the trace.
	Within storage.TimeRange
	traceql.SpanMatch
}

func (c *Call) duration() int64 { return trace.Duration(c.Start, c.End) }

// Longest returns the limit traces whose selected spans are longest, in that order. Of s it uses Query, Within and
// Sample.
//
// TraceQL orders only by the duration of whole traces. No span is longer than its trace, so the longest traces often
// settle the matter. Otherwise it searches all traces for spans that are longer than the last one of the list so far.
func Longest(ctx context.Context, r spans.Reader, s spans.Selection, limit int) ([]Call, spans.Coverage, error) {
	query := s.Query
	best := ranking{limit: limit}
	s.SpansOfTrace = comparedOfTrace
	s.Query = query + " | order by duration"
	s.Page = 2 * limit
	settled := false
	read, err := r.Each(ctx, &s, func(_ context.Context, found *traceql.SearchAnswer) error {
		best.add(found.Traces)
		settled = found.Next == nil || len(best.calls) == limit && found.Next.By <= uint64(best.calls[limit-1].duration())
		return spans.ErrStop
	})
	if err != nil || settled {
		return best.calls, read, err
	}
	s.Query = query
	read, err = best.search(ctx, r, s)
	return best.calls, read, err
}

// ranking keeps the longest calls, one of each trace.
type ranking struct {
	limit int
	calls []Call
}

// search adds the traces of a selection.
func (r *ranking) search(ctx context.Context, reader spans.Reader, s spans.Selection) (spans.Coverage, error) {
	query := s.Query
	s.Query = query + r.filter()
	s.SpansOfTrace = comparedOfTrace
	s.Page = page
	return reader.Each(ctx, &s, func(_ context.Context, found *traceql.SearchAnswer) error {
		r.add(found.Traces)
		s.Query = query + r.filter()
		return nil
	})
}

func (r *ranking) add(traces []traceql.TraceMatch) {
	for i := range traces {
		r.calls = append(r.calls, longestOf(&traces[i]))
	}
	slices.SortFunc(r.calls, func(a, b Call) int {
		return cmp.Or(cmp.Compare(b.duration(), a.duration()), cmp.Compare(b.Start, a.Start), bytes.Compare(a.Trace[:], b.Trace[:]))
	})
	var kept []Call
	seen := map[trace.ID]bool{}
	for _, c := range r.calls {
		if !seen[c.Trace] && len(kept) < r.limit {
			seen[c.Trace] = true
			kept = append(kept, c)
		}
	}
	r.calls = kept
}

// filter returns the stage that passes only spans which would enter the ranking.
func (r *ranking) filter() string {
	if len(r.calls) < r.limit {
		return ""
	}
	return fmt.Sprintf(" | { duration > %dns }", r.calls[r.limit-1].duration())
}

func longestOf(t *traceql.TraceMatch) Call {
	longest := Call{t.ID, storage.TimeRange{Start: t.Start, End: max(t.End, t.End+1)}, t.Spansets[0].Spans[0]}
	for _, set := range t.Spansets {
		for _, s := range set.Spans {
			if trace.Duration(s.Start, s.End) > longest.duration() {
				longest.SpanMatch = s
			}
		}
	}
	return longest
}
