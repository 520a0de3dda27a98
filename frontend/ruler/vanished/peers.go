package vanished

import (
	"context"
	"slices"
	"strings"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/clewtrace/clew/storage/rollups"
)

// nodeKinds name one end of an edge.
var nodeKinds = []Kind{Peer, Caller, PeerPattern, CallerPattern}

// addNodes adds the ends of the edges that a selector requires. required is its promeval.RequiredValues.
func (list *names) addNodes(selector []*labels.Matcher, required map[string][]string) {
	list.add(Peer, required["client"], required["server"]...)
	list.add(Caller, required["server"], required["client"]...)
	isOfEdges := func(m *labels.Matcher) bool {
		return m.Name == model.MetricNameLabel && strings.HasPrefix(m.Value, "traces_service_graph_")
	}
	if !slices.ContainsFunc(selector, isOfEdges) {
		return
	}
	for _, m := range selector {
		switch {
		case m.Type != labels.MatchRegexp || m.Matches("") || required[m.Name] != nil:
		case m.Name == "server":
			list.add(PeerPattern, required["client"], m.Value)
		case m.Name == "client":
			list.add(CallerPattern, required["server"], m.Value)
		}
	}
}

// findNodes adds the calls of some names of one of nodeKinds.
func (r reading) findNodes(ctx context.Context, found *sightings, list []Name, from, to rollups.Minute) error {
	edges, err := r.ask(ctx, &rollups.Request{Subject: rollups.Edges, From: from, To: to, By: rollups.ByClient | rollups.ByServer, Services: servicesOf(list)})
	if err != nil {
		return err
	}
	// byService has the calls of each node, by the other end of the edge and for the service "".
	byService := map[string]map[rollups.Node]period{}
	for i := range edges {
		node := edges[i].Server
		other := edges[i].Client
		if list[0].Kind == Caller || list[0].Kind == CallerPattern {
			node, other = other, node
		}
		for _, service := range []string{other.Name, ""} {
			if byService[service] == nil {
				byService[service] = map[rollups.Node]period{}
			}
			byService[service][node] = byService[service][node].union(periodOf(&edges[i]))
		}
	}
	for _, n := range list {
		if err := found.addCallsOfNodes(n, byService[n.Service]); err != nil {
			return err
		}
	}
	return nil
}

// addCallsOfNodes adds the calls that a rule counts for a name.
func (f *sightings) addCallsOfNodes(n Name, nodes map[rollups.Node]period) error {
	matchType := labels.MatchEqual
	if n.Kind == PeerPattern || n.Kind == CallerPattern {
		matchType = labels.MatchRegexp
	}
	m, err := labels.NewMatcher(matchType, "", n.Value)
	if err != nil {
		return err
	}
	for node, calls := range nodes {
		if m.Matches(node.Name) || node.Name == rollups.OtherPeers {
			f.calls[n] = f.calls[n].union(calls)
		}
	}
	return nil
}
