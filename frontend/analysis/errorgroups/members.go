package errorgroups

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/internal/engine/errorkind"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/tenant"
)

// Members passes the spans of the group r.Group to count, or with handled those of the group of that ID in
// Answer.Handled. Without r.Group, it passes those of all groups. Group.Query cannot replace it, because that also
// finds similar errors and sees no log records. The answer says which limits were reached. If newest is
// above 0, about so many traces are enough; see spans.Selection.OnlyNewest. total is the count of the group however
// few of its spans are passed, or 0 if that is not known exactly.
func Members(ctx context.Context, q Querier, t tenant.ID, r Request, handled bool, newest int, count spans.Tally) (found *Answer, total int, err error) {
	r.OnlyFailures = !handled
	f := &finder{Request: r, bounds: defaultBounds, q: q, tenant: t}
	classifier := new(errorkind.Classifier).Worker()
	wanted := true
	offer := func(classes []*errorkind.Class, s spans.Counted) {
		isMember := r.Group == "" && len(classes) > 0 || slices.Contains(groupIDs(classes), f.Group)
		if wanted && isMember {
			wanted = count(s)
		}
	}
	found, err = f.find(ctx)
	if err != nil {
		return nil, 0, err
	}
	if found.HandledCut != "" {
		found.Cut = append(found.Cut, found.HandledCut)
	}
	if handled {
		for _, s := range f.handled {
			offer(s.classes, spans.Counted{Trace: s.Trace, ID: s.Span, Start: s.Start, End: s.end, Weight: s.Site.Weight()})
		}
	}
	if handled || len(found.Groups) == 0 {
		return found, 0, nil
	}
	query := found.Groups[0].Query
	if r.Group == "" {
		query = "{ " + f.narrowed(f.anyError()) + " }"
	}
	selection := spans.Selection{Query: fmt.Sprintf("%s | select(%s)", query, f.selected()), BySpan: true, SpansOfTrace: f.joinedOfTrace, Page: f.firstPage}
	selection.Within.Start, selection.Within.End = uint64(r.Start.UnixNano()), uint64(r.End.UnixNano())
	if newest > 0 {
		selection.OnlyNewest(newest)
	}
	if r.Group != "" && len(found.Cut) == 0 { // a rare group may fill only a little of the range
		g, within := found.Groups[0], &selection.Within
		within.Start = max(within.Start, uint64(time.UnixMilli(g.First).UnixNano()))
		within.End = min(within.End, uint64(time.UnixMilli(g.Last+1).UnixNano()))
		total = g.Count
	}
	read, err := f.reader().Each(ctx, &selection, func(ctx context.Context, page *traceql.SearchAnswer) error {
		list, skipped := f.spansOfPage(page.Traces)
		found.Cut = appendLimit(found.Cut, skipped, "%d spans were not read: of one trace the first %d are.", f.joinedOfTrace)
		err := errors.Join(f.settle(ctx, list), f.pair(ctx, list))
		for i := range list {
			s := &list[i]
			classes, joined := f.joined[s.key()]
			if !joined {
				classes = s.classes(classifier)
			}
			offer(classes, spans.Counted{Trace: s.trace, ID: s.id, Start: s.Start, End: s.end, Weight: s.Extra + 1})
		}
		if err == nil && !wanted {
			return spans.ErrStop
		}
		return err
	})
	if read.Truncated != "" {
		found.Cut = append(found.Cut, read.Truncated)
	}
	if read.Stopped {
		found.Cut = append(found.Cut, "Only the newest spans were read.")
	}
	return found, total, err
}
