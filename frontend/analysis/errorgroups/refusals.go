package errorgroups

import (
	"context"
	"fmt"
	"slices"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/internal/engine/errorkind"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/trace"
)

// The errors of inner spans go with a refusal above them: see errorkind.IsInner. Queriers apply that rule when they count,
// and this file applies it to search results.

func (r *Request) wantsRefusals() bool { return r.outcome() == derived.OutcomeRefused }

// refusals returns errorcount.Request.Refusals.
func (r *Request) refusals() string {
	corrected := r.Overrules.Correct(errorkind.Refused, derived.OutcomeRefused)
	if corrected == errorkind.Refused {
		return ""
	}
	return corrected
}

// spanID identifies a span without its start, which its children do not know.
type spanID struct {
	trace trace.ID
	span  trace.SpanID
}

// addWithinRefusals adds the inner spans that belong to a refusal. The list has spans of one trace with their ancestors, and
// with parent IDs.
func addWithinRefusals(within map[spanID]bool, list []span) {
	if !slices.ContainsFunc(list, func(s span) bool { return s.isRefused }) {
		return
	}
	var tree spans.Tree
	tree.LinkIDs(len(list), func(i int) trace.Node { return list[i].node() })
	order, _ := tree.Preorder()
	for _, i := range order {
		s, above := &list[i], tree.Parent(int(i))
		if s.isInner && !s.isRefused && above != spans.None && (list[above].isRefused || within[spanID{s.trace, list[above].id}]) {
			within[spanID{s.trace, s.id}] = true
		}
	}
}

// dropMisplaced takes their errors from the inner spans that count with another outcome.
func (r *Request) dropMisplaced(list []span, within map[spanID]bool) {
	for i := range list {
		s := &list[i]
		if s.isInner && !s.isRefused && within[spanID{s.trace, s.id}] != r.wantsRefusals() {
			s.clearErrors()
		}
	}
}

// settleTrace applies the rule to all spans of a trace.
func (r *Request) settleTrace(list []span) {
	within := map[spanID]bool{}
	addWithinRefusals(within, list)
	r.dropMisplaced(list, within)
}

// settle applies the rule to some spans of any traces. It searches for their ancestors.
func (f *finder) settle(ctx context.Context, list []span) error {
	var ids []trace.ID
	for i := range list {
		if s := &list[i]; s.isInner && s.hasError() {
			ids = append(ids, s.trace)
		}
	}
	if ids == nil {
		return nil
	}
	refused := f.Overrules.Correct(errorkind.Refused, derived.OutcomeRefused)
	selection := spans.Selection{
		Query: fmt.Sprintf("{ %s } && { %[1]s || (%s) } | select(kind, resource.service.name, span:operation, span:parentID, %s)",
			refused, errorkind.Inner, spans.OutcomeFields),
		Within: storage.TimeRange{Start: uint64(max(f.Start.Add(-spanMargin).UnixNano(), 1)), End: uint64(f.End.UnixNano())},
		Sample: spans.ByID(slices.Compact(ids)), SpansOfTrace: f.joinedOfTrace, Page: tracedPage,
	}
	within := map[spanID]bool{}
	reader := f.reader()
	reader.OnRead = nil
	_, err := reader.Each(ctx, &selection, func(_ context.Context, page *traceql.SearchAnswer) error {
		for i := range page.Traces {
			ofTrace, _ := f.spansOfPage(page.Traces[i : i+1])
			addWithinRefusals(within, ofTrace)
		}
		return nil
	})
	f.dropMisplaced(list, within)
	return err
}
