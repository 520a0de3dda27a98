package clewapi

import (
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/clewtrace/clew/analysis/servicemap"
	"github.com/clewtrace/clew/analysis/traffic"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

// These limits keep a response under about two megabytes.
const (
	maxServices, servicePoints     = 1000, 30
	maxOperations, operationPoints = 200, 60
)

// largeFleet is the number of series for which the first slice of the list of services is sized.
const largeFleet = 4000

// counted is the time range that a response's points cover.
type counted struct {
	Start int64 `json:"start"`
	End   int64 `json:"end"`
	Step  int64 `json:"step"`
	// Shortened is set if the requested range exceeds the limit, so only its most recent part is covered.
	Shortened bool `json:"shortened,omitempty"`
}

// estimate is embedded in responses whose numbers are weighted.
type estimate struct {
	// EstimatedFrom is the number of stored calls behind the numbers. It is set only if some were sampled.
	EstimatedFrom uint64 `json:"estimatedFrom,omitempty"`
}

// window parses the time range of a request, and has divide make a window of it. A range longer than most is
// cut to its most recent part.
func (a *api) window(v url.Values, divide func(start, end, now time.Time, points uint32) servicemap.Window, points uint32, most time.Duration) (servicemap.Window, counted, error) {
	start, end, err := a.timeRange(v)
	if err != nil {
		return servicemap.Window{}, counted{}, err
	}
	shortened := most > 0 && end.Sub(start) > most
	if shortened {
		start = end.Add(-most)
	}
	w := divide(start, end, a.now(), points)
	for most > 0 && w.Points() > 1 && w.To.Time().Sub(w.From.Time()) > most { // by whole steps
		w.From += rollups.Minute(w.Step)
	}
	return w, counted{w.From.Time().UnixMilli(), w.To.Time().UnixMilli(), int64(w.Step) * 60_000, shortened}, nil
}

// namespaceParam distinguishes services of one name. If it is present and empty, it selects the service that
// has no service.namespace.
const namespaceParam = "serviceNamespace"

// ofOneService keeps the series in the namespace that a request names. If it names none, the series of all
// namespaces stay, and count as those of one service.
func ofOneService(v url.Values, series []rollups.Series) []rollups.Series {
	series = slices.DeleteFunc(series, func(s rollups.Series) bool { return v.Has(namespaceParam) && s.Namespace != v.Get(namespaceParam) })
	for i := range series {
		series[i].Namespace = ""
	}
	return series
}

type servicesAnswer struct {
	answer
	counted
	estimate
	Services []servicemap.Row `json:"services"`
	// Operations is set if the request names one service.
	Operations []servicemap.Row `json:"operations,omitempty"`
	Omitted    int              `json:"omitted,omitempty"`
	// ServiceNamespaces is set if the request names a service, and several namespaces have one of that name.
	ServiceNamespaces []string `json:"serviceNamespaces,omitempty"`
}

// services returns metrics for all services, compared with the preceding period, or for one service and
// its operations.
func (a *api) services(r *http.Request, t tenant.ID) (answerer, error) {
	v := r.URL.Query()
	req := traffic.Request(rollups.Request{By: traffic.ByService, Percentiles: true})
	one, points, series := v.Has("service"), uint32(servicePoints), largeFleet
	if one { // in one slice if possible, because each slice would fold other operations
		req.Services, req.By, points, series = []string{v.Get("service")}, traffic.ByOperation, operationPoints, 1
	}
	w, times, err := a.window(v, servicemap.NewPercentileWindow, points, a.fe.MaxRollupRange(t))
	if err != nil {
		return nil, err
	}
	req.From, req.To, req.Step = w.Before().From, w.To, w.Step
	out, o, namespaces := &servicesAnswer{counted: times}, servicemap.NewOverview(w, one), traffic.Namespaces{}
	err = traffic.EachSlice(r.Context(), a.q, t, req, series, func(got *rollups.Answer) {
		if out.addCompleteness(&got.Completeness); one {
			for i := range got.Series {
				namespaces.Add(got.Series[i].Service, got.Series[i].Namespace)
			}
			got.Series = ofOneService(v, got.Series)
		}
		o.Add(got.Series)
	})
	if err == nil && one { // as in the list and on the map, rates are over the time since the tenant's first span
		earlier := &rollups.Request{From: req.From, To: o.First(), Step: w.Step}
		err = traffic.EachSlice(r.Context(), a.q, t, earlier, 1, func(got *rollups.Answer) {
			if out.addCompleteness(&got.Completeness); len(got.Series) > 0 {
				o.AddTraffic(got.Series[0].Points[0].Minute)
			}
		})
	}
	if err != nil {
		return nil, err
	}
	out.Services, out.Omitted = o.Services(maxServices)
	rows := out.Services
	if one {
		out.Operations, out.Omitted = o.Operations(maxOperations)
		if all := namespaces[v.Get("service")]; len(all) > 1 {
			out.ServiceNamespaces = all
		}
		rows = out.Operations
	}
	out.EstimatedFrom = servicemap.EstimatedFrom(rows, func(r *servicemap.Row) *servicemap.Figures { return &r.Now })
	return out, nil
}
