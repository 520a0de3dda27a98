package findings

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/clewtrace/clew/frontend/traffic"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
)

// maxOperations limits the operations that a finding's statistics and queries cover.
const maxOperations = 20

// finding builds the finding of a group without its statistics.
func (g *group) finding() *Finding {
	lead := g.lead()
	f := &Finding{Kind: lead.what(), Service: lead.service.Name, ServiceNamespace: lead.service.Qualifier(), Dependency: lead.dependency.Name, Since: g.line.time(g.from).UnixMilli(),
		Causes: []Cause{}, Suffering: []string{}, group: g}
	if !g.ongoing {
		f.Until = g.line.time(g.to).UnixMilli()
	}
	own := g.own()
	if len(own) == 1 {
		f.Operation = lead.operation
	}
	id := sha256.Sum256(fmt.Appendf(nil, "%q %q %q %q", f.Kind, lead.service, f.Operation, dependencyLabel(lead.dependency)))
	f.ID = hex.EncodeToString(id[:8])
	for _, e := range slices.Concat(g.members, g.symptoms) {
		if e.service != lead.service && !slices.Contains(f.Suffering, e.service.Name) {
			f.Suffering = append(f.Suffering, e.service.Name)
		}
	}
	var all, affected []string
	for _, e := range own {
		all, affected = append(all, e.calls()), append(affected, e.calls()+" && "+e.badCalls())
	}
	f.Query, f.Selection = spansOf(lead.service, all...), spansOf(lead.service, affected...)
	if lead.part != (part{}) {
		f.Only = lead.part.condition()
	}
	return f
}

// own returns the members that belong to the lead's service, one per operation.
func (g *group) own() (own []*episode) {
	for _, e := range g.members {
		same := func(o *episode) bool { return o.operation == e.operation && o.kind == e.kind }
		if e.service == g.lead().service && !slices.ContainsFunc(own, same) && len(own) < maxOperations {
			own = append(own, e)
		}
	}
	return own
}

// spansOf returns a TraceQL filter for the spans of a service that match any of the conditions.
func spansOf(service traffic.Service, conditions ...string) string {
	either := conditions[0]
	if len(conditions) > 1 { // && and || have the same precedence
		either = "((" + strings.Join(conditions, ") || (") + "))"
	}
	return "{ " + service.Condition() + " && " + either + " }"
}

func bracketed(condition string, needed bool) string {
	if needed {
		return "(" + condition + ")"
	}
	return condition
}

// badCalls returns the TraceQL condition for the calls that fail the episode's test.
func (e *episode) badCalls() string {
	if e.test == failed {
		return e.failedCalls()
	}
	return "duration > " + durationText(float64(e.test.bound())/1e9)
}

// failedCalls returns the shortest TraceQL condition for the subject's failed calls.
func (s *subject) failedCalls() string {
	if s.httpErrors {
		return traffic.Failed
	}
	return "status = error"
}

// calls returns the TraceQL condition that selects the subject's calls among the spans of its service. It
// ignores s.part.
func (s *subject) calls() string {
	if s.dependency.Name == "" {
		return traffic.OfOperation(s.operation) + " && kind = " + traceql.Value{Type: traceql.Kind, N: int64(s.kind)}.String()
	}
	if s.peerFilter != "" {
		return s.peerFilter
	}
	return s.callsByKeys(s.peerKeys()...)
}

// callsByKeys returns the TraceQL condition for the calls that have the dependency's address in one of some
// attributes.
func (s *subject) callsByKeys(keys ...string) string {
	var names []string
	for _, key := range keys {
		names = append(names, "span."+key+" = "+strconv.Quote(s.address))
	}
	kind := "kind = client"
	if s.dependency.Kind == rollups.Queue {
		kind = "(kind = producer || kind = client)"
	}
	return kind + " && " + bracketed(strings.Join(names, " || "), len(names) > 1)
}

// peerKeys returns the attributes that may hold the address of the dependency.
func (s *subject) peerKeys() []string {
	names := &storage.PeerAttributes
	keys := slices.Concat(names[storage.PeerAddress], names[storage.PeerService])
	switch s.dependency.Kind {
	case rollups.Database:
		return slices.Concat(keys, names[storage.PeerDatabase], names[storage.PeerSystem])
	case rollups.Queue:
		return slices.Concat(keys, names[storage.PeerDestination], names[storage.PeerSystem])
	case rollups.Cache:
		return slices.Concat(keys, names[storage.PeerSystem])
	}
	return keys
}
