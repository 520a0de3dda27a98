package errorgroups

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/internal/engine/errorcount"
	"github.com/clewtrace/clew/internal/engine/errorkind"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/semconv"
	"github.com/clewtrace/clew/storage/trace"
)

// joinedTrace is what the logged exceptions of a trace change, at any time. It is immutable once it is cached.
type joinedTrace struct {
	spans []joinedSpan
	// hasTexts is set if the spans keep their messages and stack traces, because one is the example of a group.
	hasTexts bool
	// tooLarge is set if the trace could not be joined exactly. It then has no spans.
	tooLarge bool
	// lookedUp is set if the whole trace was needed. A lookup does not say which deletions it knew, and a request has
	// only a few lookups, so such a trace is not cached.
	lookedUp bool
	// cacheable is set if this request has read the trace, as its stamp describes it.
	cacheable bool
	allSpans  int // that were read
	bytes     int64
}

// joinedSpan is a span whose errors differ from what a querier sees, or that has logged exceptions in a successful
// request. In that case it is handled, and has only those.
type joinedSpan struct {
	errorcount.Classified
	// classes is span.classes.
	classes      []*errorkind.Class
	end          uint64
	handled      bool
	unlikeRecord bool
}

// The memory of a joinedTrace, and of a joinedSpan in addition to its errors.
const (
	joinedTraceBytes = 72
	joinedSpanBytes  = 64
)

// joinPage reads the spans of the traces that have some records. The result has each of those traces, and is charged
// to the query. It is nil after an error.
func (j *joiner) joinPage(ctx context.Context, records map[trace.ID]*traceql.Spanset) (map[trace.ID]*joinedTrace, error) {
	ctx, done := memory.Step(ctx)
	defer done()
	joined := make(map[trace.ID]*joinedTrace, len(records))
	for id := range records {
		joined[id] = new(joinedTrace)
	}
	if err := j.joinSpans(ctx, records, joined); err != nil {
		return nil, err
	}
	if err := memory.Of(ctx).Query().Charge(j.detach(joined)); err != nil {
		return nil, err
	}
	return joined, nil
}

func (j *joiner) joinSpans(ctx context.Context, records map[trace.ID]*traceql.Spanset, joined map[trace.ID]*joinedTrace) error {
	inPart, err := j.keepPart(ctx, records)
	if err != nil || len(records) == 0 {
		return err
	}
	selection := j.spansOf(records, fmt.Sprintf("{ %s } | select(%s, span:parentID)", j.inRequests(everySpan), j.selected()))
	return j.each(ctx, j.tenant, selection, func(ctx context.Context, found *traceql.SearchAnswer) error {
		for i := range found.Traces {
			match := &found.Traces[i]
			if records[match.ID] == nil || len(match.Spansets) == 0 {
				continue
			}
			members, lookedUp, err := j.joinTrace(ctx, match, records[match.ID])
			if err != nil {
				return err
			}
			joined[match.ID] = j.changesOf(members, inPart)
			joined[match.ID].lookedUp = lookedUp
		}
		return nil
	})
}

// spansOf returns the selection for a search among the traces that have some records.
func (j *joiner) spansOf(records map[trace.ID]*traceql.Spanset, query string) *spans.Selection {
	return &spans.Selection{
		Query: query, Within: j.widened(spanMargin, spanMargin), Sample: spans.ByID(slices.Collect(maps.Keys(records))),
		SpansOfTrace: j.joinedOfTrace, Page: len(records) + 1,
	}
}

// keepPart removes the traces in which Request.Part selects nothing, and returns a test for the spans that it selects.
func (j *joiner) keepPart(ctx context.Context, records map[trace.ID]*traceql.Spanset) (inPart func(*span) bool, err error) {
	if j.Part == "" || len(records) == 0 {
		return func(*span) bool { return true }, nil
	}
	inside := map[errorcount.SpanKey]bool{}
	traces := map[trace.ID]bool{}
	err = j.each(ctx, j.tenant, j.spansOf(records, "{ "+j.narrowed(everySpan)+" }"), func(_ context.Context, found *traceql.SearchAnswer) error {
		list, _ := j.spansOfPage(found.Traces) // joinTrace reports a trace with more
		for i := range list {
			inside[list[i].key()] = true
			traces[list[i].trace] = true
		}
		return memory.Of(ctx).Keep(int64(len(list)) * joinedBytes)
	})
	maps.DeleteFunc(records, func(id trace.ID, _ *traceql.Spanset) bool { return !traces[id] })
	return func(s *span) bool { return inside[s.key()] }, err
}

// joinTrace gives the spans of a trace their logged exceptions. It returns nil if it cannot do so exactly.
func (j *joiner) joinTrace(ctx context.Context, match *traceql.TraceMatch, records *traceql.Spanset) (_ []member, lookedUp bool, err error) {
	set := &match.Spansets[0]
	if set.Matched > len(set.Spans) || records.Matched > len(records.Spans) {
		return nil, false, nil
	}
	list := make([]span, len(set.Spans))
	for i := range list {
		list[i] = j.judged(match.ID, &set.Spans[i])
	}
	j.settleTrace(list)
	isUnpaired := func(s span) bool { return s.unpaired }
	lookedUp = slices.ContainsFunc(list, isUnpaired)
	if err := j.pair(ctx, list); err != nil {
		return nil, lookedUp, err
	}
	if slices.ContainsFunc(list, isUnpaired) {
		return nil, lookedUp, nil
	}
	j.links.LinkIDs(len(list)+len(records.Spans), func(i int) trace.Node {
		if i < len(list) {
			return list[i].node()
		}
		return trace.Node{Parent: parentOf(&records.Spans[i-len(list)])} // a record is a child of its span, and has none
	})
	t := newTree(list, &j.links)
	for i := range records.Spans {
		r := spanOf(match.ID, &records.Spans[i])
		record := spans.Of(&records.Spans[i])
		m := t.at(j.links.Parent(len(list) + i))
		if len(r.Exceptions) > 0 { // those of other namespaces are hidden
			t.place(m, r.Exceptions[0], false)
			continue
		}
		if stack := record.AsText(semconv.ExceptionStack); stack != "" {
			t.place(m, errorkind.InStack(stack), true)
		}
	}
	return t.members, lookedUp, nil
}

// changesOf classifies the result of joinTrace.
func (j *joiner) changesOf(members []member, inPart func(*span) bool) *joinedTrace {
	t := &joinedTrace{tooLarge: members == nil, allSpans: len(members)}
	add := func(s *span, handled bool) {
		t.spans = append(t.spans, joinedSpan{Classified: errorcount.Classify(j.classifier, s.key(), &s.Span), classes: s.classes(j.classifier),
			end: s.end, handled: handled, unlikeRecord: s.unlikeRecord})
	}
	for _, m := range members {
		if m.changed && inPart(m.span) {
			add(m.span, false)
		}
		if len(m.handled) > 0 && inPart(m.span) {
			s := *m.span
			s.Exceptions = m.handled
			add(&s, true)
		}
	}
	return t
}

// detach makes the traces of a page independent of the search results, and returns their memory. Only the page's
// examples keep their texts, and those of the whole range once they are known.
func (j *joiner) detach(page map[trace.ID]*joinedTrace) (bytes int64) {
	examples := j.count(page).exampleTraces()
	counted := map[*errorkind.Class]bool{}
	for id, t := range page {
		t.hasTexts = examples[id] || j.examples[id]
		for i := range t.spans {
			t.spans[i].Detach(t.hasTexts)
		}
		t.measure(counted)
		bytes += t.bytes
	}
	return bytes
}

// measure sets t.bytes. That includes the classes that are not in counted, and it adds them to it.
func (t *joinedTrace) measure(counted map[*errorkind.Class]bool) {
	t.bytes = joinedTraceBytes
	for i := range t.spans {
		t.bytes += joinedSpanBytes + t.spans[i].Bytes(counted)
	}
}
