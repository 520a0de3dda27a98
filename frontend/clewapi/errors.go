package clewapi

import (
	"cmp"
	"context"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/analysis/errorgroups"
	"github.com/clewtrace/clew/frontend/analysis/servicemap"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/rollups/spanfilter"
	"github.com/clewtrace/clew/storage/tenant"
)

// defaultErrorsBefore is how long an error must not have been seen to be new.
const defaultErrorsBefore = 24 * time.Hour

type errorsAnswer struct {
	answer
	*errorgroups.Answer
	// Probes has the errors of health checks. They are in no other count, and their state is unknown. One may have the ID
	// of another group.
	Probes []*errorgroups.Group `json:"probes,omitempty"`
	// Sidecars has the other names under which the services of the groups have spans.
	Sidecars map[string][]string `json:"sidecars,omitempty"`
}

// errorGroups returns the exceptions and failed spans in a time range, grouped by kind.
func (a *api) errorGroups(r *http.Request, t tenant.ID) (answerer, error) {
	v := r.URL.Query()
	out := &errorsAnswer{}
	a.fe.Prefetch(r.Context(), t.Logs()) // for the logged exceptions
	req, ofProbes, err := a.errorsRequest(r.Context(), t, v, &out.answer)
	if err != nil {
		return nil, err
	}
	w, _, err := a.window(v, t, 0)
	if err != nil {
		return nil, err
	}
	req.Start, req.End, req.Now = w.From.Time(), w.To.Time(), w.Now
	if req.Echoes, err = frontend.BoolParam(v, "echoes"); err != nil {
		return nil, err
	}
	if req.Stacks, err = frontend.BoolParam(v, "stacks"); err != nil {
		return nil, err
	}
	if req.Before, err = frontend.DurationParam(v, "before"); err != nil {
		return nil, err
	}
	if v.Get("before") == "" {
		req.Before = defaultErrorsBefore
	}
	longest, _ := a.fe.SearchLimits(t)
	if longest > 0 {
		req.Before = min(req.Before, longest)
	}
	found, err := errorgroups.Find(r.Context(), a.q, t, req)
	if err != nil {
		return nil, err
	}
	if ofProbes != "" {
		req := req
		req.Part = ofProbes
		req.Apart = errorgroups.Probes{}
		req.Before = 0
		req.Echoes = false
		req.OnlyFailures = true
		probes, err := errorgroups.Find(r.Context(), a.q, t, req)
		if err != nil {
			return nil, err
		}
		out.Probes = probes.Groups
		out.addCompleteness(&probes.Completeness)
		out.addTruncation(probes.Cut...)
	}
	all := slices.Concat(found.Groups, found.Handled, out.Probes)
	for _, g := range all {
		restrictQuery(r.Context(), &g.Query)
	}
	out.Sidecars = errorgroups.FoldSidecars(out.reader, all)
	out.Answer = found
	out.addCompleteness(&found.Completeness)
	out.addTruncation(found.Cut...)
	return out, nil
}

// errorsWithinService is subject.withinService, with the SERVER spans that stand for the calls of a proxy. They cost a scan, so
// it first asks whether there is a proxy among some services, or among all.
func (a *api) errorsWithinService(ctx context.Context, t tenant.ID, s subject, services []string, out *answer) ([]string, error) {
	if s.dependency.Kind != rollups.External {
		return s.withinService(), nil
	}
	series, err := readTotals(ctx, a.q, t, s.window, rollups.Request{By: rollups.ByFacts, Services: services}, out)
	hasProxy := slices.ContainsFunc(series, func(o rollups.Series) bool { return o.Facts.Has(derived.Proxy) })
	if !hasProxy {
		return s.withinService(), out.unlessRefused(err, "the errors of proxies may be missing")
	}
	return append(slices.Clone(s.operation), spanfilter.NamingWithProxies(s.dependency)), nil
}

// errorsRequest reads the parameters that say whose errors are wanted. If it leaves out failed probes, ofProbes is the
// Part that selects those instead. It sets the reader of out.
func (a *api) errorsRequest(ctx context.Context, t tenant.ID, v url.Values, out *answer) (req errorgroups.Request, ofProbes string, err error) {
	wantsProbes := wordParam(v, "role") == string(derived.RoleProbe)
	if wantsProbes { // they are selected below, also without a service
		v = maps.Clone(v)
		v.Del("role")
	}
	s, err := a.subjectOf(ctx, t, v, v.Has("version"), out)
	if err != nil {
		return req, "", err
	}
	out.reader = s.reader
	req = errorgroups.Request{Rules: a.fe.Derived(t), Service: v.Get("service"), Group: wordParam(v, "group"), Cache: a.joined}
	_, req.MaxTraces = a.fe.SearchLimits(t)
	req.Outcome = s.outcome
	if req.Outcome == derived.OutcomeOK {
		return req, "", frontend.BadParam("outcome", "ok has no groups: want failed, refused or cancelled")
	}
	var names []string
	if s.service != nil {
		names = append([]string{s.service.Service.Name}, s.service.Sidecars...)
	}
	req.Overrules, err = s.reader.Overrules(ctx, t, names...)
	if err := out.unlessRefused(err, traffic.LacksOverrules); err != nil {
		return req, "", err
	}
	if v.Has(namespaceParam) {
		req.Namespace = new(v.Get(namespaceParam))
	}
	if s.service != nil && s.service.HasProxy {
		req.WithProxies = s.service
	}
	team, err := a.teamOf(ctx, t, v, out)
	if err != nil {
		return req, "", err
	}
	within, err := a.errorsWithinService(ctx, t, s, names, out)
	if err != nil {
		return req, "", err
	}
	req.Part = traffic.And(append(within, team.Condition())...)
	if v.Has("version") {
		req.Part = traffic.And(req.Part, servicemap.OfVersion(v.Get("version"), req.WithProxies != nil))
	}
	if s.role != "" {
		req.Part = traffic.And(req.Part, s.service.Condition(s.role))
		s.reader.AddUnanswered(req.Overrules)
		return req, "", nil
	}
	probes, err := failedProbes(ctx, t, s, out)
	s.reader.AddUnanswered(req.Overrules) // only now has it read all services
	switch {
	case wantsProbes:
		req.Part = traffic.And(req.Part, cmp.Or(probes.Condition, "false"))
	case probes.Condition != "":
		req.Apart = probes
		ofProbes = traffic.And(req.Part, probes.Condition)
		req.Part = traffic.And(req.Part, "!"+probes.Condition)
	}
	return req, ofProbes, out.unlessRefused(err, "the errors of probes are among the others, and requests without a code are missing")
}

// failedProbes returns errorgroups.OfFailedProbes for the service of a subject, or for all.
func failedProbes(ctx context.Context, t tenant.ID, s subject, out *answer) (errorgroups.Probes, error) {
	req := rollups.Request{By: rollups.ByService}
	if s.service != nil {
		req.Services = []string{s.service.Service.Name}
	}
	series, err := readTotals(ctx, s.reader, t, s.window, req, out)
	req = rollups.Request{By: rollups.ByService | rollups.ByOperation | rollups.ByKind | traffic.ByReason}
	for _, service := range series {
		if isProbe(service) && service.Total().Errors > 0 {
			req.Services = append(req.Services, service.Service)
		}
	}
	if len(req.Services) == 0 {
		return errorgroups.Probes{}, err
	}
	series, err = readTotals(ctx, s.reader, t, s.window, req, out)
	return errorgroups.OfFailedProbes(s.reader, series), err
}
