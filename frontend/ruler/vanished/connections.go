package vanished

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/frontend/ruler/rulefile"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/rollups/promnames"
)

// A service that gets no connection sends no query. So no call fails while a database is down, and a rule about its
// failed calls stays quiet. Other peers need no warning, because their calls enclose the connects and fail with them.

// addFailedCalls adds the peers whose failed calls a selector counts. required is its promeval.RequiredValues.
func (list *names) addFailedCalls(selector []*labels.Matcher, required map[string][]string) {
	if !rulefile.Named(selector, promnames.MetricFailed) || rulefile.Named(selector, promnames.MetricRequests) {
		return
	}
	list.add(FailedCalls, required["client"], required["server"]...)
	narrowsPeers := func(m *labels.Matcher) bool {
		return m.Name == "server" || m.Name == "connection_type" && !m.Matches(string(rollups.ToDatabase))
	}
	ofAll := Name{Kind: FailedCalls, Service: onlyService(required["client"])}
	if !slices.ContainsFunc(selector, narrowsPeers) && !slices.Contains(*list, ofAll) {
		*list = append(*list, ofAll)
	}
}

// link is a service and a database or cache that it connects to.
type link struct{ service, peer string }

// connector is an operation that gets the connections of a link.
type connector struct {
	stage     derived.Stage
	operation string
}

// compareConnectors puts a pool's wait first, because it encloses the other stages.
func compareConnectors(a, b connector) int {
	return cmp.Or(cmp.Compare(a.stage, b.stage), cmp.Compare(a.operation, b.operation))
}

// readConnectors adds the connectors of some hours to the watch. They are assigned to peers as on the map.
func (r reading) readConnectors(ctx context.Context, list []Name, from, to rollups.Minute) error {
	operations, err := r.ask(ctx, &rollups.Request{Subject: rollups.Operations, From: from, To: to, By: fieldsOf[FailedCalls], Services: servicesOf(list)})
	if err != nil {
		return err
	}
	edges, err := r.ask(ctx, &rollups.Request{Subject: rollups.Edges, From: from, To: to, By: rollups.ByClient | rollups.ByServer, Services: servicesOf(list)})
	if err != nil {
		return err
	}
	peers := traffic.PeersOfStages(operations, edges)
	for i := range operations {
		k := &operations[i].Key
		peer := peers[traffic.SourceOf(k)]
		isStore := peer.Kind == rollups.Database || peer.Kind == rollups.Cache
		if !isStore || k.Stage == derived.Part || k.Operation == rollups.OtherOperations {
			continue
		}
		l := link{k.Service, peer.Name}
		if r.connectors[l] == nil {
			r.connectors[l] = map[connector]rollups.Minute{}
		}
		r.connectors[l][connector{k.Stage, k.Operation}] = to
	}
	r.forgetConnectors(to - longSilence)
	return nil
}

// forgetConnectors removes those that were last seen before a time, so that a database that is gone loses its warning.
func (w *Watch) forgetConnectors(before rollups.Minute) {
	for l, connectors := range w.connectors {
		maps.DeleteFunc(connectors, func(_ connector, seen rollups.Minute) bool { return seen < before })
		if len(connectors) == 0 {
			delete(w.connectors, l)
		}
	}
}

func (w *Watch) connectorsOf(l link) []connector { return slices.Collect(maps.Keys(w.connectors[l])) }

// connectionsWarning returns the warning for a name of the kind FailedCalls, or "". A link counts as watched if some
// rule names one of its connectors.
func (w *Watch) connectionsWarning(n Name) string {
	var unwatched []link
	for l := range w.connectors {
		isWatched := func(c connector) bool {
			return w.names[Name{Operation, l.service, c.operation}] != nil || w.names[Name{Operation, "", c.operation}] != nil
		}
		isMeant := cmp.Or(n.Service, l.service) == l.service && cmp.Or(n.Value, l.peer) == l.peer
		if isMeant && !slices.ContainsFunc(w.connectorsOf(l), isWatched) {
			unwatched = append(unwatched, l)
		}
	}
	if len(unwatched) == 0 {
		return ""
	}
	slices.SortStableFunc(unwatched, func(a, b link) int { return cmp.Or(cmp.Compare(a.peer, b.peer), cmp.Compare(a.service, b.service)) })
	l := unwatched[0]
	c := slices.MinFunc(w.connectorsOf(l), compareConnectors)
	return fmt.Sprintf("the rule may not fire while %.200q is down, because failed connections are not failed calls: "+
		`add the alert "Failed connections" from the page of that dependency, or a rule for `+
		`sum(rate(%s{service=%.200q, operation=%.200q, status_code="STATUS_CODE_ERROR"}[5m])) > 0`,
		l.peer, promnames.MetricCalls, l.service, c.operation)
}
