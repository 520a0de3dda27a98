package findings

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/frontend/incidents/findings/parts"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/semconv"
)

// spansOf returns a TraceQL filter for the spans of some senders that match any of the conditions.
func spansOf(senders string, conditions ...string) string {
	either := conditions[0]
	if either == "true" {
		return "{ " + senders + " }"
	}
	if len(conditions) > 1 { // && and || have the same precedence
		either = "((" + strings.Join(conditions, ") || (") + "))"
	}
	return "{ " + senders + " && " + either + " }"
}

// calls returns the TraceQL condition that selects the subject's calls among the spans of its service. It
// ignores s.part.
func (s *subject) calls() string { return s.narrowed(s.callsOfAnyRole()) }

func (s *subject) callsOfAnyRole() string {
	switch {
	case s.role == whole:
		return "true"
	case s.role == consuming:
		return cmp.Or(s.peerFilter, "kind = consumer")
	case s.thrown != "" && s.operation == "":
		return s.ofKinds()
	case s.dependency.Name == "":
		return traffic.OfOperation(s.operation) + " && " + s.ofKinds()
	case s.peerFilter != "":
		return s.peerFilter
	}
	return s.callsByKeys(s.peerKeys()...)
}

// ofKinds returns the TraceQL condition for the kinds that the spans of a subject have themselves.
func (s *subject) ofKinds() string {
	var terms []string
	for _, kind := range slices.Sorted(slices.Values(s.sentKinds)) {
		terms = append(terms, "kind = "+traffic.KindName(kind))
	}
	return traffic.Or(terms...)
}

// clients returns the TraceQL condition for the CLIENT spans of the subject's service that are calls.
func (s *subject) clients() string { return cmp.Or(s.clientCalls, traffic.AnyClient) }

// callsByKeys returns the TraceQL condition for the calls that have the dependency's address in one of some
// attributes.
func (s *subject) callsByKeys(keys ...string) string {
	var names []string
	for _, key := range keys {
		names = append(names, "span."+key+" = "+strconv.Quote(s.address))
	}
	kind := s.clients()
	if s.dependency.Kind == rollups.Queue {
		kind = "(kind = producer || kind = client)"
	}
	return kind + " && " + traffic.Or(names...)
}

// peerKeys returns the attributes that may hold the address of the dependency.
func (s *subject) peerKeys() []string {
	names := &semconv.Peer
	keys := slices.Concat(names.Address, names.Service)
	switch s.dependency.Kind {
	case rollups.Database:
		return slices.Concat(keys, names.Database, names.System)
	case rollups.Queue:
		return slices.Concat(keys, names.Destination, names.System)
	case rollups.Cache:
		return slices.Concat(keys, names.System)
	}
	return keys
}

// filter returns the TraceQL condition for spans like s among those of its service. clients selects its
// CLIENT spans.
func (s *span) filter(clients string) string {
	if s.address.Value != "" {
		return clients + " && span." + s.address.Key + " = " + strconv.Quote(s.address.Value)
	}
	return (&subject{identity: s.identity, sentKinds: []int32{s.sentKind}}).calls()
}

// spansOfCalls returns the TraceQL for the calls of a condition that meet a condition, if there is one.
func (fl *fleet) spansOfCalls(e *condition, conditions ...string) string {
	if e.role == answered { // nothing in the caller's span needs to name the callee
		callee := spansOf(fl.sendersOf(fl.serviceOf(e.dependency)), "true")
		return callee + " << " + spansOf(e.senders(), strings.Join(append([]string{e.narrowed("kind = client")}, conditions...), " && "))
	}
	return spansOf(e.senders(), strings.Join(append([]string{e.calls()}, conditions...), " && "))
}

// badSpans returns the TraceQL for the failed or slow calls of a condition.
func (fl *fleet) badSpans(e *condition) string {
	if e.part != (parts.Part{}) && e.role != answered {
		return fl.spansOfCalls(e, e.part.Condition(), fl.badCalls(e))
	}
	return fl.spansOfCalls(e, fl.badCalls(e))
}
