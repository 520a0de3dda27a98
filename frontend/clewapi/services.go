package clewapi

import (
	"net/http"
	"net/url"
	"time"

	"github.com/clewtrace/clew/frontend/servicemap"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

// These limits keep a response under about two megabytes.
const (
	maxServices, servicePoints     = 1000, 30
	maxOperations, operationPoints = 200, 60
)

// counted is the time range that a response's points cover.
type counted struct {
	Start int64 `json:"start"`
	End   int64 `json:"end"`
	Step  int64 `json:"step"`
	// Shortened is set if the requested range exceeds the limit, so only its most recent part is covered.
	Shortened bool `json:"shortened,omitempty"`
}

// window parses the time range of a request. A range longer than most is cut to its most recent part.
func (a *api) window(v url.Values, points uint32, most time.Duration) (servicemap.Window, counted, error) {
	start, end, err := a.timeRange(v)
	if err != nil {
		return servicemap.Window{}, counted{}, err
	}
	shortened := most > 0 && end.Sub(start) > most
	if shortened {
		start = end.Add(-most)
	}
	w := servicemap.NewWindow(start, end, a.now(), points)
	if most > 0 && w.Points() > 1 && w.To.Time().Sub(w.From.Time()) > most { // by whole steps
		w.From += rollups.Minute(w.Step)
	}
	return w, counted{w.From.Time().UnixMilli(), w.To.Time().UnixMilli(), int64(w.Step) * 60_000, shortened}, nil
}

type servicesAnswer struct {
	answer
	counted
	Services []servicemap.Row `json:"services"`
	// Operations is set if the request names one service.
	Operations []servicemap.Row `json:"operations,omitempty"`
	Omitted    int              `json:"omitted,omitempty"`
}

// services returns metrics for all services, compared with the preceding period, or for one service and
// its operations.
func (a *api) services(r *http.Request, t tenant.ID) (answerer, error) {
	v := r.URL.Query()
	req := &rollups.Request{By: rollups.ByService | rollups.ByKind, Durations: true}
	points := uint32(servicePoints)
	if v.Has("service") {
		req.Services, req.By, points = []string{v.Get("service")}, req.By|rollups.ByName, operationPoints
	}
	w, times, err := a.window(v, points, a.fe.MaxRollupRange(t))
	if err != nil {
		return nil, err
	}
	req.From, req.To, req.Step = w.Before().From, w.To, w.Step
	got, err := a.ql.Rollups(r.Context(), t, req)
	if err != nil {
		return nil, err
	}
	out := &servicesAnswer{counted: times}
	out.addCompleteness(&got.Completeness)
	o := servicemap.NewOverview(w, got.Series)
	if out.Services, out.Omitted = o.Services(maxServices); req.Services != nil {
		out.Operations, out.Omitted = o.Operations(maxOperations)
	}
	return out, nil
}
