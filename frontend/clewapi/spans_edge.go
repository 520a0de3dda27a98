package clewapi

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/rollups/spanfilter"
)

// edge is an edge of the service graph that leads to a service.
type edge struct {
	caller, callee *traffic.Profile
	// isVirtual is set if the caller sends no spans.
	isVirtual bool
}

// edgeCalls returns the TraceQL for the calls from the parameter caller to a subject.
func (c *spanCount) edgeCalls(ctx context.Context, s subject) (query string, err error) {
	v := c.params
	e := edge{isVirtual: cmp.Or(v.Get("callerKind"), "service") != "service"}
	c.out.reader = s.reader
	caller := traffic.Service{Name: v.Get("caller"), Namespace: v.Get("callerNamespace"), Ambiguous: v.Has("callerNamespace")}
	if err := s.reader.Survey(ctx, c.tenant, caller.Name, v.Get("service")); err != nil {
		return "", err
	}
	e.caller = s.reader.Profile(caller)
	e.callee = s.reader.Profile(serviceOf(v))
	called, err := e.called()
	if err != nil {
		return "", err
	}
	if v.Has("operation") {
		// The edge ends at the outermost span of a request, which may be that of a proxy.
		own, err := s.calls(v)
		return fmt.Sprintf("((%[1]s | %[2]s) || (%[1]s >> %[2]s))", filterOf(called), own), err
	}
	called = traffic.And(called, e.callee.Except(derived.RoleProbe))
	calling := traffic.And(e.caller.Spans(), e.caller.Except(derived.RoleProbe))
	if s.outcome != "" {
		called = traffic.And(called, e.callee.CallOutcome(s.outcome))
		calling = traffic.And(calling, s.callOutcomeAt(e.caller))
	}
	if e.isVirtual {
		return filterOf(called), nil
	}
	hosts, err := c.hostsOf(ctx, s, e)
	query = filterOf(called)
	for _, host := range hosts {
		query += " || " + traffic.Unanswered(filterOf(calling, spanfilter.Calls(host)))
	}
	return "(" + query + ")", err
}

// called returns the condition for the spans at which the edge ends.
func (e edge) called() (string, error) {
	caller := e.caller.Service
	if e.isVirtual {
		condition, err := spanfilter.EdgeFilter{Client: caller.Name, Connection: string(rollups.VirtualNode)}.Condition()
		return traffic.And(e.callee.Spans(), "kind != client", condition), err
	}
	condition, err := spanfilter.EdgeFilter{Client: caller.Name, Server: e.callee.Service.Name}.Condition()
	below := func(name string) string { return "parent.resource.service.name = " + strconv.Quote(name) }
	if len(e.callee.Sidecars) > 0 && caller != e.callee.Service {
		condition = traffic.Or(condition, "kind = server && "+below(caller.Name))
	}
	if caller.Ambiguous {
		condition += " && " + strings.Replace(traffic.InNamespace(caller.Namespace), "resource.", "parent.resource.", 1)
	}
	terms := []string{condition}
	for _, sidecar := range e.caller.Sidecars {
		if caller != e.callee.Service {
			terms = append(terms, below(sidecar))
		}
	}
	return traffic.And(e.callee.Spans(), traffic.Or(terms...), spanfilter.NoRepeat), err
}

// maxHosts limits the names by which one service calls another, because each makes the query longer.
const maxHosts = 4

// hostsOf returns the peers that stand for the callee. The map also gives a service the calls that name it and have no
// span at its end.
func (c *spanCount) hostsOf(ctx context.Context, s subject, e edge) (hosts []rollups.Node, err error) {
	callee := e.callee.Service
	services, err := busiest(ctx, s.reader, c.tenant, s.window.WithBefore(), rollups.Request{By: rollups.ByService | rollups.ByNamespace, Services: []string{callee.Name}}, &c.out.answer)
	if err != nil {
		return nil, err
	}
	namespaces := namespacesOf(services)
	req := rollups.Request{Subject: rollups.Edges, By: rollups.ByClient | rollups.ByServer | rollups.ByNamespace, Services: []string{e.caller.Service.Name}}
	edges, err := busiest(ctx, s.reader, c.tenant, s.window, req, &c.out.answer)
	for _, k := range edges {
		meant, ok := namespaces.Callee(k.Server.Name, k.Client.Namespace)
		isOther := meant.Ambiguous && callee.Ambiguous && meant != callee
		if ok && !isOther && k.Server.Kind == rollups.External && len(hosts) < maxHosts && !slices.Contains(hosts, k.Server) {
			hosts = append(hosts, k.Server)
		}
	}
	return hosts, err
}
