package clewapi

import (
	"net/http"
	"slices"

	"github.com/clewtrace/clew/frontend/analysis/servicemap"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/storage/derived"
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

// estimate is embedded in responses whose numbers are weighted.
type estimate struct {
	// EstimatedFrom is the number of stored calls behind the numbers. It is set only if some were sampled.
	EstimatedFrom uint64 `json:"estimatedFrom,omitempty"`
}

// namespaceParam distinguishes services of one name. If it is present and empty, it selects the service that
// has no service.namespace.
const namespaceParam = "serviceNamespace"

// ofOneService keeps the series in the namespace of a service. If it is not ambiguous, the series of all
// namespaces stay, and count as those of one service.
func ofOneService(service traffic.Service, series []rollups.Series) []rollups.Series {
	series = slices.DeleteFunc(series, func(s rollups.Series) bool { return service.Ambiguous && s.Namespace != service.Namespace })
	for i := range series {
		series[i].Namespace = ""
	}
	return series
}

// outcomeConditions has the TraceQL conditions for those spans of a service that its figures count with an outcome.
type outcomeConditions struct {
	Failed    string `json:"failed"`
	Refused   string `json:"refused"`
	Cancelled string `json:"cancelled"`
}

type servicesAnswer struct {
	answer
	counted
	estimate
	confirmation
	// Services has up to maxServices, those with the largest change first.
	Services []servicemap.Row `json:"services"`
	// Operations is set if the request names one service. It has up to maxOperations, the requests first.
	Operations []servicemap.Row `json:"operations,omitempty"`
	// Spans is set with Operations. It is the TraceQL condition for all spans of the service and its sidecars.
	Spans string `json:"spans,omitempty"`
	// Outcomes is set with Operations.
	Outcomes *outcomeConditions `json:"outcomes,omitempty"`
	// Omitted counts the rows beyond these limits.
	Omitted int `json:"omitted,omitempty"`
	// ServiceNamespaces is set if the request names a service, and several namespaces have one of that name.
	ServiceNamespaces []string `json:"serviceNamespaces,omitempty"`
}

// services returns metrics for all services, compared with the preceding period, or for one service and
// its operations.
func (a *api) services(r *http.Request, t tenant.ID) (answerer, error) {
	v := r.URL.Query()
	req := traffic.Request(rollups.Request{By: traffic.ByService, Percentiles: true})
	one, points, series := v.Has("service"), uint32(servicePoints), largeFleet
	if one { // in few slices, because each slice would fold other operations
		req.Services, req.By, points, series = []string{v.Get("service")}, traffic.ByOperation, operationPoints, 1
	}
	req.IncomingSuffice = !one
	req.By |= traffic.ByReason
	units, shortened, err := a.window(v, t, a.fe.MaxRollupRange(t))
	if err != nil {
		return nil, err
	}
	w := units.Divided(points)
	out := &servicesAnswer{counted: countedOf(w, shortened)}
	reader := a.readRoles(t, w, &out.answer)
	var profile *traffic.Profile
	if one {
		if profile, err = profileOf(r.Context(), reader, t, serviceOf(v), true); err != nil {
			return nil, err
		}
	}
	o := servicemap.NewOverview(w, reader, one)
	namespaces := traffic.Namespaces{}
	err = readPoints(r.Context(), reader, t, w.WithBefore().Requests(req), series, &out.answer, func(got []rollups.Series) {
		if one {
			for i := range got {
				namespaces.Add(got[i].Service, got[i].Namespace)
			}
			got = ofOneService(profile.Service, got)
		}
		o.Add(got)
	})
	if err != nil {
		return nil, err
	}
	// As on the map, rates are over the time since the tenant's traffic began.
	if early := units.WithBefore(); o.First() > early.From || o.MayBeginWithStrays() {
		likelyBy := min(o.First()+rollups.Minute(w.Step), w.To)
		if !one { // the list has all spans
			early.From = o.First()
			if o.MayBeginWithStrays() {
				likelyBy = w.To
			}
		}
		first, err := a.firstTraffic(r.Context(), t, early, likelyBy, &out.answer)
		if err != nil {
			return nil, err
		}
		o.SetFirst(first)
	}
	team, err := a.teamOf(r.Context(), t, v, &out.answer)
	if err != nil {
		return nil, err
	}
	out.Services, out.Omitted = o.Services(team, maxServices)
	if one {
		out.Operations, out.Omitted = o.Operations(profile, maxOperations)
	}
	if out.Unconfirmed, err = a.confirm(r, t, units, servicemap.SuspectRows(out.Services, out.Operations), &out.answer); err != nil {
		return nil, err
	}
	rows := out.Services
	if one {
		out.Spans = profile.Spans()
		out.Outcomes = &outcomeConditions{profile.Failed(), profile.Outcome(derived.OutcomeRefused), profile.Outcome(derived.OutcomeCancelled)}
		for i := range rows {
			rows[i].Sidecars = profile.Sidecars
			rows[i].Condition = traffic.And(out.Spans, profile.Condition(derived.RoleRequest))
			rows[i].Query = profile.DividedQuery(derived.RoleRequest)
			restrictQuery(r.Context(), &rows[i].Query)
			if profile.Service.Name != v.Get("service") { // the name of a sidecar also selects a namespace
				rows[i].ServiceNamespace = profile.Service.Qualifier()
			}
		}
		if all := namespaces[profile.Service.Name]; len(all) > 1 {
			out.ServiceNamespaces = all
		}
		rows = out.Operations
		for i := range rows {
			restrictQuery(r.Context(), &rows[i].Query)
		}
	}
	out.EstimatedFrom = servicemap.EstimatedFrom(rows, func(r *servicemap.Row) *servicemap.Figures { return &r.Now })
	return out, nil
}
