package clewapi

import (
	"cmp"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/clewtrace/clew/analysis/servicemap"
	"github.com/clewtrace/clew/analysis/spans"
	"github.com/clewtrace/clew/analysis/traffic"
	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/query/traceql"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/rollups/spanfilter"
)

// subject is what the parameters of a request name: a service, an operation or a dependency, or the part of one that
// belongs to another. The conditions for a dependency are too long for a URL, so clients cannot send them.
type subject struct {
	// service and operation are TraceQL conditions. They are empty if the request names none.
	service   []string
	operation []string
	// dependency has no name if the request names none.
	dependency rollups.Node
}

// subjectOf reads service, serviceNamespace, operation, kind, incoming, dependency and dependencyKind.
func subjectOf(v url.Values) (s subject, err error) {
	if v.Get("service") != "" {
		s.service = []string{serviceOf(v).Condition()}
	}
	if v.Has("operation") { // spans without a name have the empty one
		s.operation = append(s.operation, "span:operation = "+strconv.Quote(v.Get("operation")))
	}
	kind := strings.ToLower(strings.TrimSpace(v.Get("kind")))
	if kind != "" {
		if !slices.Contains([]string{"server", "client", "producer", "consumer", "internal", "unspecified"}, kind) {
			return s, frontend.BadParam("kind", "%.40q: want server, client, producer, consumer, internal or unspecified", kind)
		}
		s.operation = append(s.operation, "kind = "+kind)
	}
	incoming, err := frontend.BoolParam(v, "incoming")
	if incoming {
		s.operation = append(s.operation, "(kind = server || kind = consumer)")
	}
	if err != nil || v.Get("dependency") == "" {
		return s, err
	}
	node, ok := (&servicemap.Node{Name: v.Get("dependency"), Kind: v.Get("dependencyKind")}).Dependency()
	if !ok {
		return s, frontend.BadParam("dependencyKind", "%.40q: want database, cache, queue or external", v.Get("dependencyKind"))
	}
	_, err = traceql.Parse(filterOf(spanfilter.Naming(node)))
	if err != nil {
		return s, frontend.BadParam("dependency", "%.40q cannot be searched for: %v", node.Name, err)
	}
	s.dependency = node
	return s, nil
}

func serviceOf(v url.Values) traffic.Service {
	return traffic.Service{Name: v.Get("service"), Namespace: v.Get(namespaceParam), Ambiguous: v.Has(namespaceParam)}
}

// withinService returns the conditions beside the service. A dependency includes the spans that connect to it, because
// their time and their errors are its own.
func (s subject) withinService() []string {
	if s.dependency.Name == "" {
		return s.operation
	}
	return append(slices.Clone(s.operation), spanfilter.Naming(s.dependency))
}

// calls returns the TraceQL for the spans that the pages count as the subject's calls. It also reads the parameters that
// narrow these to an edge of the service graph. It is empty if the request names nothing.
func (s subject) calls(v url.Values, failed bool, rules *derived.Rules) (string, error) {
	var ifFailed []string
	if failed {
		ifFailed = []string{spans.Failed}
	}
	own := func(more ...string) string { return filterOf(slices.Concat(s.service, s.operation, ifFailed, more)...) }
	switch side := v.Get("side"); {
	case s.dependency.Name == "" && v.Get("caller") != "":
		return edgeCalls(v, failed, rules)
	case s.dependency.Name == "":
		return own(), nil
	case side == "consumers":
		return own(spanfilter.Consumers(s.dependency)), nil
	case side == "both":
		return own(fmt.Sprintf("(%s || %s)", spanfilter.Calls(rules, s.dependency), spanfilter.Consumers(s.dependency))), nil
	case side != "":
		return "", frontend.BadParam("side", "%.40q: want consumers or both", side)
	case s.dependency.Kind == rollups.External:
		return unanswered(own(spanfilter.Calls(rules, s.dependency))), nil
	}
	return own(spanfilter.Calls(rules, s.dependency)), nil
}

// unanswered leaves out the calls that a service has answered. Those are an edge to that service.
func unanswered(calls string) string { return "({ kind = server } !<< " + calls + ")" }

// edgeCalls returns the TraceQL for the calls from the parameter caller to the parameter service.
func edgeCalls(v url.Values, failed bool, rules *derived.Rules) (string, error) {
	caller := traffic.Service{Name: v.Get("caller"), Namespace: v.Get("callerNamespace"), Ambiguous: v.Has("callerNamespace")}
	callee := serviceOf(v)
	edge := spanfilter.EdgeFilter{Client: caller.Name, Server: callee.Name}
	isService := cmp.Or(v.Get("callerKind"), "service") == "service"
	if !isService {
		edge.Connection = string(rollups.VirtualNode)
	}
	condition, err := edge.Condition(rules)
	called := []string{callee.Condition(), condition}
	calling := []string{caller.Condition(), spanfilter.Calls(rules, rollups.Node{Name: callee.Name, Kind: rollups.External})}
	if caller.Ambiguous {
		called = append(called, strings.Replace(traffic.InNamespace(caller.Namespace), "resource.", "parent.resource.", 1))
	}
	if failed {
		called = append(called, "("+spans.Failed+" || (parent.span:status = error && (parent.span:kind = client || parent.span:kind = producer)))")
		calling = append(calling, "status = error")
	}
	if !isService {
		return filterOf(called...), err
	}
	// The map also gives a service the calls that name it and have no span at its end.
	return "(" + filterOf(called...) + " || " + unanswered(filterOf(calling...)) + ")", err
}
