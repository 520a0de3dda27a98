package clewapi

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/clewtrace/clew/analysis/servicemap"
	"github.com/clewtrace/clew/analysis/traffic"
	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

const (
	maxMarks, markPoints       = 500, 360
	maxVersions, versionPoints = 20, 60
	maxVersionEnvironments     = 10
	// versionsBefore is how long a version must be absent before the requested range to count as new.
	versionsBefore = 30 * time.Minute
)

type deploymentsAnswer struct {
	answer
	counted
	// Marks has the newest maxMarks, the oldest first. Omitted counts the others.
	Marks   []servicemap.Mark `json:"deployments"`
	Omitted int               `json:"omitted,omitempty"`
}

// deployments returns the versions that appeared, in all services or in one. Versions are not indexed, so
// it reads spans and querier.max_metrics_range applies.
func (a *api) deployments(r *http.Request, t tenant.ID) (answerer, error) {
	v := r.URL.Query()
	most := a.fe.MaxMetricsRange(t)
	start, end, shortened, err := a.newestRange(v, most)
	if err != nil {
		return nil, err
	}
	// Markers count nothing, and need minutes in a long range too. The window may begin early to have whole steps.
	w := servicemap.WholeMinutes(start, end, a.now()).Divided(markPoints)
	w.From = w.To - rollups.Minute(min(uint32(w.Points()), uint32(w.To)/w.Step)*w.Step)
	w = w.Newest(most)
	before := max(uint32(versionsBefore/time.Minute)/w.Step, 1)
	if most > 0 {
		before = min(before, uint32(max(most-w.Length(), 0)/time.Minute)/w.Step)
	}
	from := w.From - rollups.Minute(min(before, uint32(w.From)/w.Step)*w.Step)
	out := &deploymentsAnswer{counted: countedOf(w, shortened)}
	var series []rollups.Series
	err = byEnvironment(r.Context(), &out.answer, func(by rollups.Fields) (err error) {
		series, err = a.readVersions(r.Context(), a.newReader(t, w), t, rollups.Request{From: from, To: w.To, Step: w.Step,
			By: rollups.ByService | by, Services: v["service"], Attributes: servicemap.ReleaseFields}, &out.answer)
		return err
	})
	if err != nil {
		return nil, err
	}
	marks := servicemap.Marks(series, w.From)
	out.Omitted = max(len(marks)-maxMarks, 0)
	out.Marks = marks[out.Omitted:]
	return out, nil
}

var environmentsAddedUp = storage.FailedSource{Name: "a querier", Kind: storage.FailureOther,
	Reason: "it runs an earlier release, so the versions of all environments are added up: upgrade the queriers"}

// byEnvironment calls read with the fields that keep environments apart. It needs none if the request selects
// one. During a rolling update, it may call read again without them.
func byEnvironment(ctx context.Context, out *answer, read func(rollups.Fields) error) error {
	_, selected := frontend.EnvironmentOf(ctx)
	if selected {
		return read(0)
	}
	err := read(rollups.ByEnvironment)
	if !errors.Is(err, rollups.ErrNoEnvironments) {
		return err
	}
	out.addCompleteness(&storage.Completeness{Failed: []storage.FailedSource{environmentsAddedUp}})
	return read(0)
}

// readVersions answers a request for the services that have several versions in one environment. Most services of
// a large fleet have one, so it first reads all versions as a single point.
func (a *api) readVersions(ctx context.Context, reader *traffic.Reader, t tenant.ID, req rollups.Request, out *answer) ([]rollups.Series, error) {
	read := func(source rollups.Source, req rollups.Request) ([]rollups.Series, error) {
		got, err := source.Rollups(ctx, t, &req)
		if err != nil {
			return nil, err
		}
		out.addCompleteness(&got.Completeness)
		return traffic.WithoutRoles(got.Series, req.By), nil
	}
	whole := req
	whole.Step = max(uint32(req.To-req.From), 1)
	if len(req.Services) > 0 {
		own, err := read(reader, whole)
		if err != nil || len(own) < 2 {
			return nil, err
		}
		return read(reader, req)
	}
	all, err := read(a.q, whole)
	for _, part := range servicemap.ByDeployment(all) {
		if len(part) > 1 {
			req.Services = append(req.Services, part[0].Service)
		}
	}
	if err == nil && a.fe.Derived(t).HasFacts() { // rollups have the revisions, so the spans are not read for their facts
		whole.Attributes = nil
		whole.By |= rollups.ByFacts
		all, err = read(a.q, whole)
		for _, part := range servicemap.ByDeployment(all) {
			if slices.ContainsFunc(part, func(s rollups.Series) bool { return s.Revision != part[0].Revision }) {
				req.Services = append(req.Services, part[0].Service)
			}
		}
	}
	if err != nil || len(req.Services) == 0 {
		return nil, err
	}
	slices.Sort(req.Services)
	req.Services = slices.Compact(req.Services)
	return read(reader, req)
}

type versionsAnswer struct {
	answer
	counted
	estimate
	// Versions has up to maxVersions in each of the maxVersionEnvironments busiest environments. Omitted counts the
	// others.
	Versions []servicemap.Version `json:"versions"`
	Omitted  int                  `json:"omitted,omitempty"`
}

// versions returns metrics for each version of a service in each environment, and where the versions differ.
func (a *api) versions(r *http.Request, t tenant.ID) (answerer, error) {
	v := r.URL.Query()
	if !v.Has("service") {
		return nil, frontend.BadParam("service", "is required")
	}
	most := a.fe.MaxMetricsRange(t)
	w, shortened, err := a.window(v, t, most)
	if err != nil {
		return nil, err
	}
	w = w.Divided(versionPoints)
	requests := w.Requests(traffic.Request(rollups.Request{Percentiles: true,
		Services: []string{v.Get("service")}, Attributes: []storage.Field{servicemap.VersionField}}))
	if most > 0 && w.Length() > most { // only by rounding, but a querier would refuse it
		older, newer := requests[0], *requests[0]
		newer.From += rollups.Minute(uint32(newer.To-newer.From) / newer.Step / 2 * newer.Step)
		older.To = newer.From
		requests = append(requests, &newer)
	}
	out, versions := &versionsAnswer{counted: countedOf(w, shortened)}, servicemap.Versions{}
	reader := a.readRoles(t, w, &out.answer)
	profile, err := profileOf(r.Context(), reader, t, serviceOf(v), true)
	if err != nil {
		return nil, err
	}
	err = byEnvironment(r.Context(), &out.answer, func(by rollups.Fields) error {
		clear(versions)
		for _, req := range requests {
			req.By = traffic.ByOperation | traffic.ByReason | by
		}
		err := readPoints(r.Context(), reader, t, requests, 1, &out.answer, func(got []rollups.Series) { versions.Add(ofOneService(profile.Service, got)) })
		if err != nil {
			return err
		}
		// The samples only order the versions, so neither their errors nor their reader's caveat concern the answer.
		sampler := a.newReader(t, w)
		_ = versions.FindAges(w.From, func(from, to rollups.Minute) ([]rollups.Series, error) {
			sample := servicemap.Window{From: from, To: to, Step: 1}.Newest(most)
			got, err := readTotals(r.Context(), sampler, t, sample, *requests[0], &answer{})
			return ofOneService(profile.Service, got), err
		})
		return nil
	})
	if err != nil {
		return nil, err
	}
	out.Versions, out.Omitted = versions.List(profile, w, maxVersionEnvironments, maxVersions)
	for i := range out.Versions {
		restrictQuery(r.Context(), &out.Versions[i].Query)
	}
	out.EstimatedFrom = servicemap.EstimatedFrom(out.Versions, func(v *servicemap.Version) *servicemap.Figures { return &v.Figures })
	return out, nil
}
