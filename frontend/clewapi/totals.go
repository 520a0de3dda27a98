package clewapi

import (
	"cmp"
	"context"
	"math"
	"net/http"
	"net/url"
	"slices"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

// countSpans returns series with one point for the window of a request.
func (a *api) countSpans(ctx context.Context, t tenant.ID, v url.Values, by rollups.Fields, out *answer) ([]rollups.Series, error) {
	w, _, err := a.window(v, t, a.fe.MaxRollupRange(t))
	if err != nil {
		return nil, err
	}
	req := rollups.Request{By: by}
	if v.Get("service") == "" {
		if v.Has(namespaceParam) {
			req.By |= rollups.ByNamespace
		}
		series, err := readTotals(ctx, a.q, t, w, req, out)
		return ofOneService(serviceOf(v), series), err
	}
	req.Services = []string{v.Get("service")}
	req.By |= rollups.ByNamespace
	reader := a.newReader(t, w)
	series, err := readTotals(ctx, reader, t, w, req, out)
	return ofOneService(reader.Name(serviceOf(v)), series), err
}

// totalsAnswer counts spans of all kinds and roles. Spans, Errors and HTTPErrors are weighted.
type totalsAnswer struct {
	answer
	Spans        float64 `json:"spans"`
	Errors       float64 `json:"errors"`
	HTTPErrors   float64 `json:"httpErrors"`
	StoredSpans  float64 `json:"storedSpans"`
	StoredErrors float64 `json:"storedErrors"`
	// SampledSpans is the number of stored spans whose weight is above 1.
	SampledSpans float64 `json:"sampledSpans"`
	// ByOutcome is set if a query must test span:outcome to find the errors, because the status of some spans says otherwise.
	ByOutcome bool `json:"byOutcome,omitempty"`
	// Overruled is the TraceQL condition for the failed spans, if limits.metrics.outcomes changes the outcome of some.
	Overruled string `json:"overruled,omitempty"`
}

// totals counts the spans of a time range from rollups. Pages use it to learn whether their TraceQL queries
// need weights, and how they find the failed spans.
func (a *api) totals(r *http.Request, t tenant.ID) (answerer, error) {
	out, err := a.totalsOf(r.Context(), t, r.URL.Query())
	if err != nil {
		return nil, err
	}
	w, _, err := a.window(r.URL.Query(), t, a.fe.MaxRollupRange(t))
	if err != nil {
		return nil, err
	}
	overrules, err := a.newReader(t, w).Overrules(r.Context(), t)
	if !overrules.IsEmpty() {
		out.Overruled = overrules.Outcome(derived.OutcomeFailed)
	}
	return out, out.unlessRefused(err, traffic.LacksOverrules)
}

func (a *api) totalsOf(ctx context.Context, t tenant.ID, v url.Values) (*totalsAnswer, error) {
	out := &totalsAnswer{}
	series, err := a.countSpans(ctx, t, v, rollups.ByStatus, &out.answer)
	var sum rollups.Point
	for i := range series {
		p := series[i].Total()
		sum.Add(&p)
		out.HTTPErrors += math.Round(traffic.HTTPErrors(&series[i].Key, &p))
		hasMisleadingStatus := series[i].Status == storage.StatusError && p.Calls-p.Errors >= 0.5
		out.ByOutcome = out.ByOutcome || hasMisleadingStatus
	}
	out.Spans, out.Errors, out.SampledSpans = math.Round(sum.Calls), math.Round(sum.Errors), sum.Sampled
	out.StoredSpans, out.StoredErrors = sum.Stored()
	out.ByOutcome = out.ByOutcome || out.HTTPErrors > 0
	return out, err
}

type operationsAnswer struct {
	answer
	Operations []listedOperation `json:"operations"`
	// More is set if the service has so many operations that only the busiest are listed.
	More bool `json:"more,omitempty"`
}

type listedOperation struct {
	Name string `json:"name"`
	// Kind is the span kind, in TraceQL syntax.
	Kind string `json:"kind"`
}

// operations lists the operations of a service. Unlike a list of span names, it stays short if the names
// contain IDs.
func (a *api) operations(r *http.Request, t tenant.ID) (answerer, error) {
	v := r.URL.Query()
	if v.Get("service") == "" {
		return nil, frontend.BadParam("service", "is required")
	}
	out := &operationsAnswer{Operations: []listedOperation{}}
	// Findings group in the same way, so the querier counts live spans once for both.
	series, err := a.countSpans(r.Context(), t, v, traffic.ByOperation, &out.answer)
	for i := range series {
		if s := &series[i]; s.Operation == rollups.OtherOperations {
			out.More = true
		} else {
			out.Operations = append(out.Operations, listedOperation{s.Operation, traffic.KindName(s.Kind)})
		}
	}
	slices.SortFunc(out.Operations, func(a, b listedOperation) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Kind, b.Kind))
	})
	out.Operations = slices.Compact(out.Operations)
	return out, err
}
