package clewapi

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/analysis/servicemap"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

// counted is the time range that a response's points cover. The last point may be shorter than Step.
type counted struct {
	// Start and End bound the time that was counted. Each point covers Step milliseconds, but the last may be shorter.
	Start int64 `json:"start"`
	End   int64 `json:"end"`
	Step  int64 `json:"step"`
	// Shortened is set if the requested range exceeds a limit or costs too much, so only its most recent part is covered.
	Shortened bool `json:"shortened,omitempty"`
}

func countedOf(w servicemap.Window, shortened bool) counted {
	return counted{w.From.Time().UnixMilli(), w.To.Time().UnixMilli(), int64(w.Step) * 60_000, shortened}
}

// newestRange is timeRange, cut to its most recent part if it is longer than most. 0 means no limit.
func (a *api) newestRange(v url.Values, most time.Duration) (start, end time.Time, shortened bool, err error) {
	start, end, err = a.timeRange(v)
	if err == nil && most > 0 && end.Sub(start) > most {
		return end.Add(-most), end, true, nil
	}
	return start, end, false, err
}

// farthest answers a request for as much of its time range as the budgets allow. See frontend.Asking for ask.
func (a *api) farthest(r *http.Request, t tenant.ID, ask func(r *http.Request, t tenant.ID, most time.Duration) (answerer, error)) (answerer, error) {
	start, end, err := a.timeRange(r.URL.Query())
	if err != nil {
		return nil, err
	}
	return frontend.Farthest(r.Context(), a.fe.Reach(a.q, t, start, end), func(ctx context.Context, most time.Duration) (answerer, *storage.Completeness, error) {
		out, err := ask(r.WithContext(ctx), t, most)
		if err != nil {
			return nil, nil, err
		}
		return out, &out.base().completeness, nil
	})
}

// window returns the time that is counted for a request. Every route that counts calls or errors must use it, so
// that they agree. most is as for newestRange.
func (a *api) window(v url.Values, t tenant.ID, most time.Duration) (w servicemap.Window, shortened bool, err error) {
	start, end, shortened, err := a.newestRange(v, most)
	if err != nil {
		return w, false, err
	}
	w = servicemap.NewWindow(start, end, a.now())
	// Rounding must not take a range beyond a limit of the tenant. All routes give way, also those that the limit
	// does not apply to.
	maxSearch, _ := a.fe.SearchLimits(t)
	for _, limit := range []time.Duration{maxSearch, a.fe.MaxRollupRange(t)} {
		if end.Sub(start) <= limit {
			w = w.Newest(limit)
		}
	}
	return w, shortened, nil
}

// newReader returns a reader for a window. It also looks at the previous one, so that a service whose requests have
// stopped does not pass for a job. All routes do so, because a count and its link must agree.
func (a *api) newReader(t tenant.ID, w servicemap.Window) *traffic.Reader {
	return traffic.NewReader(a.q, a.fe.Traffic(t), w.Before().From, w.To)
}

// readRoles is newReader for an answer that depends on roles, and must say where they may be wrong.
func (a *api) readRoles(t tenant.ID, w servicemap.Window, out *answer) *traffic.Reader {
	out.reader = a.newReader(t, w)
	return out.reader
}

// readTotals answers a request with one point for a window.
func readTotals(ctx context.Context, source rollups.Source, t tenant.ID, w servicemap.Window, r rollups.Request, out *answer) ([]rollups.Series, error) {
	r.From, r.To, r.Step = w.From, w.To, uint32(w.To-w.From)
	got, err := source.Rollups(ctx, t, traffic.Request(r))
	if err != nil {
		return nil, err
	}
	out.addCompleteness(&got.Completeness)
	return got.Series, nil
}

// readPoints passes the answers to some requests to yield, in slices. See traffic.EachSlice for series.
func readPoints(ctx context.Context, source rollups.Source, t tenant.ID, requests []*rollups.Request, series int, out *answer, yield func([]rollups.Series)) error {
	for _, r := range requests {
		err := traffic.EachSlice(ctx, source, t, r, series, func(got *rollups.Answer) {
			out.addCompleteness(&got.Completeness)
			yield(got.Series)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// firstTraffic returns the point of a window at which the tenant's traffic begins after any stray spans, or else
// its end. It reads beyond likelyBy only if there are few spans until then.
func (a *api) firstTraffic(ctx context.Context, t tenant.ID, w servicemap.Window, likelyBy rollups.Minute, out *answer) (rollups.Minute, error) {
	early := w
	early.To = likelyBy
	var points []rollups.Point
	var seen, earlier servicemap.Presence
	err := readPoints(ctx, a.q, t, early.Requests(&rollups.Request{Weighted: true}), 1, out, func(all []rollups.Series) {
		for i := range all {
			points = append(points, all[i].Points...)
			seen.Add(new(all[i].Total()))
		}
	})
	if err != nil || len(points) == 0 {
		return early.To, err
	}
	if !seen.IsSure() && early.To < w.To {
		return a.firstTraffic(ctx, t, w, w.To, out)
	}
	slices.SortStableFunc(points, func(p, q rollups.Point) int { return cmp.Compare(p.Minute, q.Minute) })
	sparse := servicemap.Window{From: points[0].Minute, To: servicemap.Beginning(points, early.To)}
	if sparse.From == sparse.To {
		return sparse.From, nil
	}
	// Durations cost more than counts, so only this part is read with them.
	series, err := readTotals(ctx, a.q, t, sparse, rollups.Request{Durations: true}, out)
	for i := range series {
		earlier.Add(&series[i].Points[0])
	}
	if earlier.IsSure() {
		return sparse.From, err
	}
	return sparse.To, err
}
