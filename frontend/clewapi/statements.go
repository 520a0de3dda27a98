package clewapi

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/analysis/servicemap"
	"github.com/clewtrace/clew/frontend/analysis/statements"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

// These limits keep a response under about three megabytes.
const (
	defaultStatements, maxStatements = 50, 300
	maxDependencies, maxNeighbours   = 500, 500
)

// dependenciesAnswer is the response if the request names no node that had calls.
type dependenciesAnswer struct {
	answer
	periods
	// Dependencies has up to 500, those with the most total time first. OmittedDependencies counts the others.
	Dependencies        []servicemap.Node `json:"dependencies"`
	OmittedDependencies int               `json:"omittedDependencies,omitempty"`
}

// statementsAnswer describes a database, a cache, a queue or an external service.
type statementsAnswer struct {
	answer
	periods
	Node servicemap.Node `json:"node"`
	// Callers and Consumers have the statistics of the service graph, for up to 500 services each.
	Callers   []servicemap.Neighbour `json:"callers,omitempty"`
	Consumers []servicemap.Neighbour `json:"consumers,omitempty"`
	// OmittedServices is the number of the least busy callers and consumers that are not listed.
	OmittedServices int `json:"omittedServices,omitempty"`
	// Charts is set with the parameter lines.
	Charts *nodeCharts `json:"charts,omitempty"`
	*statements.Answer
}

type nodeCharts struct {
	counted
	Lines       servicemap.Lines  `json:"lines"`
	LinesBefore *servicemap.Lines `json:"linesBefore,omitempty"`
}

// statements describes a database, a cache, a queue or an external service, and what it is asked.
func (a *api) statements(r *http.Request, t tenant.ID) (answerer, error) {
	v, ctx := r.URL.Query(), r.Context()
	req, kind, err := statementParams(v)
	if err != nil {
		return nil, err
	}
	out := &statementsAnswer{}
	in, err := a.graphWindows(v, t, &out.periods)
	if err != nil {
		return nil, err
	}
	if err := a.readGraph(ctx, t, in, "", &out.answer); err != nil {
		return nil, err
	}
	m := servicemap.New(in)
	a.confirmWith(ctx, t, in.Now, m.Suspects(), true, &out.answer)
	all, at := chooseDependency(m, v.Get("name"), kind)
	if at < 0 {
		listed := min(len(all), maxDependencies)
		return &dependenciesAnswer{out.answer, out.periods, all[:listed], len(all) - listed}, nil
	}
	out.Node = all[at]
	callers, consumers := m.Neighbours(out.Node.Name)
	out.Callers, out.Consumers = callers[:min(len(callers), maxNeighbours)], consumers[:min(len(consumers), maxNeighbours)]
	out.OmittedServices = len(callers) + len(consumers) - len(out.Callers) - len(out.Consumers)
	if req.Node, _ = out.Node.Dependency(); req.Lines {
		if err := a.readCharts(ctx, t, in, req.Node, out); err != nil {
			return nil, err
		}
	}

	// As in the service graph, rates are over the time since the tenant's first span.
	period := func(w servicemap.Window) statements.Period {
		return statements.Period{From: max(w.From, in.First).Time(), To: w.To.Time()}
	}
	req.Current, req.Before, req.Now = period(in.Now), period(in.Before), in.Now.Now
	req.Edges, req.Namespaces, req.Rules, req.MaxSpans = in.Edges, traffic.Namespaces{}, a.fe.Derived(t), a.cfg.MaxStatementSpans
	for i := range in.Services {
		all := in.Services[i].Total()
		stored, _ := all.Stored()
		req.Spans += stored
	}
	req.MaxRange, req.MaxTraces = a.fe.SearchLimits(t)
	for i := range m.Nodes {
		if n := &m.Nodes[i]; n.ServiceNamespace != nil {
			req.Namespaces.Add(cmp.Or(n.Peer, n.Name), *n.ServiceNamespace)
		}
	}
	req.IsConsumed = slices.ContainsFunc(consumers, func(c servicemap.Neighbour) bool { return c.Now.Calls > 0 })
	req.StagePeers = m.StagePeers()
	req.Stages, err = a.readStages(ctx, t, in, rollups.Request{Services: req.StageCallers(in.Services), Percentiles: true}, &out.answer)
	if err != nil {
		return nil, err
	}
	req.Owner = out.reader.Owner
	req.Waiting, err = a.readStages(ctx, t, in, rollups.Request{Services: req.WaitingServices()}, &out.answer)
	if err != nil {
		return nil, err
	}
	req.Overrules, err = out.reader.Overrules(ctx, t)
	if err := out.unlessRefused(err, traffic.LacksOverrules); err != nil {
		return nil, err
	}
	if out.Answer, err = statements.Find(ctx, a.q, t, req); err != nil {
		return nil, err
	}
	for _, s := range out.Stages {
		restrictQuery(ctx, &s.Query)
	}
	out.addCompleteness(&out.Completeness)
	out.addTruncation(out.Cut...)
	return out, nil
}

func statementParams(v url.Values) (req statements.Request, kind string, err error) {
	kind = strings.ToLower(strings.TrimSpace(v.Get("kind")))
	if kind != "" && !slices.ContainsFunc(servicemap.DependencyKinds, func(k rollups.NodeKind) bool { return k.String() == kind }) {
		return req, "", frontend.BadParam("kind", "%.40q: want database, cache, queue or external", kind)
	}
	req.Limit = defaultStatements
	if s := v.Get("limit"); s != "" {
		if req.Limit, err = strconv.Atoi(s); err != nil || req.Limit < 1 || req.Limit > maxStatements {
			return req, "", frontend.BadParam("limit", "%.40q: want a number from 1 to %d", s, maxStatements)
		}
	}
	req.Contains = strings.TrimSpace(v.Get("contains"))
	req.Lines, err = frontend.BoolParam(v, "lines")
	return req, kind, err
}

// chooseDependency returns the dependencies, those with the most total time first. at is the index of the one that
// has a name in the map, or else in spans, or -1.
func chooseDependency(m *servicemap.Map, name, kind string) (all []servicemap.Node, at int) {
	all = slices.DeleteFunc(append([]servicemap.Node{}, m.Nodes...), func(n servicemap.Node) bool {
		_, ok := n.Dependency()
		return !ok || kind != "" && n.Kind != kind
	})
	total := func(n *servicemap.Node) float64 { return float64(n.Now.Calls) * n.Now.Mean }
	slices.SortStableFunc(all, func(a, b servicemap.Node) int { return cmp.Compare(total(&b), total(&a)) })
	at = slices.IndexFunc(all, func(n servicemap.Node) bool { return n.Name == name })
	if at < 0 && name != "" {
		at = slices.IndexFunc(all, func(n servicemap.Node) bool { return n.Peer == name })
	}
	return all, at
}

// callsTo returns the request for the charts of a dependency, without its time.
func callsTo(node rollups.Node) *rollups.Request {
	return traffic.Request(rollups.Request{Subject: rollups.Edges, By: rollups.ByServer, Services: []string{node.Name}, Percentiles: true})
}

func (a *api) readCharts(ctx context.Context, t tenant.ID, in *servicemap.Rollups, node rollups.Node, out *statementsAnswer) error {
	w := in.Now.Divided(operationPoints)
	var series []rollups.Series
	err := readPoints(ctx, out.reader, t, w.WithBefore().Requests(callsTo(node)), 1, &out.answer, func(got []rollups.Series) { series = append(series, got...) })
	if err != nil {
		return err
	}
	now, before := servicemap.LinesOf(series, node, w, in.First)
	out.Charts = &nodeCharts{counted: countedOf(w, false), Lines: now}
	if out.Node.Before != nil {
		out.Charts.LinesBefore = &before
	}
	return nil
}
