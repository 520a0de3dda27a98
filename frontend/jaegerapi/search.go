package jaegerapi

import (
	"context"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/records"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// find returns the whole traces that a request names or searches for.
func (a *api) find(ctx context.Context, id tenant.ID, req request) ([]*trace.Trace, []trace.ID, storage.Completeness, error) {
	ids := req.ids
	var c storage.Completeness
	var within storage.TimeRange
	if req.filter != nil {
		var whole []*trace.Trace
		c, err := a.searchFiltered(ctx, id, req, func(t *trace.Trace, s *storage.Summary) error {
			whole, ids = append(whole, t), append(ids, s.ID)
			return frontend.KeepTrace(ctx, t)
		})
		return whole, ids, c, err
	}
	if len(ids) == 0 {
		found, first, err := a.search(ctx, id, req)
		if err != nil {
			return nil, nil, c, err
		}
		c = first
		for i := range found {
			ids = append(ids, found[i].ID)
			if i == 0 {
				within.Start = found[i].Start
			}
			// A span may end before it starts, and the end of a range is exclusive.
			within.Start, within.End = min(within.Start, found[i].Start), max(within.End, found[i].Start+1, found[i].End+1)
		}
		if len(ids) == 0 {
			return nil, nil, c, nil
		}
	}
	whole, second, err := a.q.Traces(ctx, id, ids, within)
	if err != nil {
		return nil, nil, c, err
	}
	if len(req.ids) > 0 {
		return whole, ids, second, nil
	}
	return whole, ids, storage.MergeCompleteness(&c, &second), nil
}

// search returns the summaries of the traces that match a request.
func (a *api) search(ctx context.Context, id tenant.ID, req request) (found []storage.Summary, c storage.Completeness, err error) {
	if req.filter != nil {
		c, err = a.searchFiltered(records.Without(ctx), id, req, func(_ *trace.Trace, s *storage.Summary) error {
			found = append(found, *s)
			return nil
		})
		return found, c, err
	}
	found, c, err = a.q.Search(ctx, id, &req.query, req.limit)
	for i := 0; i < len(req.alternativeTags) && len(found) == 0 && err == nil; i++ {
		var again storage.Completeness
		q := req.query
		q.Tags = req.alternativeTags[i]
		found, again, err = a.q.Search(ctx, id, &q, req.limit)
		c = storage.MergeCompleteness(&c, &again)
	}
	return found, c, err
}

// searchFiltered calls yield with the traces that match the filter of a request.
func (a *api) searchFiltered(ctx context.Context, id tenant.ID, req request, yield func(*trace.Trace, *storage.Summary) error) (storage.Completeness, error) {
	ask := &traceql.SearchRequest{Query: req.filter.Superset(), Start: req.query.Start, End: req.query.End, Limit: req.limit}
	return a.fe.SearchFiltered(ctx, a.q, a.ql, id, ask, req.filter.Matches, yield)
}
