package servicemap

import (
	"cmp"
	"slices"
)

// Totals only show that calls were worse than in the previous period. Whether that was an incident, and whether it is
// over, is for the conditions of incidents to say, so that all pages agree.

// Ended is trouble that shows in the figures of a period, but from which the calls have recovered before its end.
type Ended struct {
	Trouble string `json:"trouble" enum:"failing,slower"`
	// Since and Until are in Unix milliseconds. They are those of the incident, once that has ended.
	Since int64 `json:"since"`
	Until int64 `json:"until"`
}

// Calls names those of a service, of one of its operations, or those that it makes to a peer. Without a service they
// are the calls of anybody to the peer.
type Calls struct {
	Service         string
	Namespace       *string
	Operation, Peer string
}

// Suspect is a node, an edge or a row whose figures show failures or a slowdown. A condition of any of Of confirms that.
type Suspect struct {
	*Health
	Of []Calls
}

func withSuspect(list []Suspect, h *Health, of ...Calls) []Suspect {
	if slices.Contains(h.Trouble, Failing) || slices.Contains(h.Trouble, Slower) {
		return append(list, Suspect{h, of})
	}
	return list
}

// Suspects returns those of a map, which must not lose nodes or edges while they are in use.
func (m *Map) Suspects() (list []Suspect) {
	received := map[string]Calls{}
	for i := range m.Nodes {
		n := &m.Nodes[i]
		received[n.Name] = Calls{Peer: cmp.Or(n.Peer, n.Name)}
		if n.isService() {
			received[n.Name] = Calls{Service: n.service.Name, Namespace: n.service.Qualifier()}
		}
		list = withSuspect(list, &n.Health, received[n.Name])
	}
	for i := range m.Edges {
		e := &m.Edges[i]
		sent, callee := received[e.From], received[e.To]
		sent.Peer = cmp.Or(callee.Service, callee.Peer)
		if callee.Service == "" {
			list = withSuspect(list, &e.Health, sent)
		} else {
			list = withSuspect(list, &e.Health, sent, callee)
		}
	}
	return list
}

// SuspectRows returns the suspects among the rows of an Overview. operations are those of the only service.
func SuspectRows(services, operations []Row) (list []Suspect) {
	for i := range services {
		r := &services[i]
		list = withSuspect(list, &r.Health, Calls{Service: r.Name, Namespace: r.ServiceNamespace})
	}
	for i := range operations {
		r := &operations[i]
		list = withSuspect(list, &r.Health, Calls{Service: services[0].Name, Namespace: services[0].ServiceNamespace, Operation: r.Name})
	}
	return list
}

// SteadyFailures is the share of failed calls that is trouble without any change.
const SteadyFailures = alwaysFailing / 100.0 / minErrorFactor

// HasFailedBefore reports whether calls were already failing in the previous period.
func (h *Health) HasFailedBefore() bool {
	return h.Before != nil && h.Before.errorShare() >= SteadyFailures
}

// Acquit removes a kind of trouble that no condition confirms. Calls that have always failed have no condition, because
// nothing has changed. They stay failing, and so do stages and waits, whose earlier failures the figures lack.
func (h *Health) Acquit(trouble string) {
	mayHaveAlwaysFailed := h.Before == nil || h.HasFailedBefore() || h.FailedStage != nil || h.Waits != nil && h.Waits.Errors > 0
	if trouble == Slower || trouble == Failing && !mayHaveAlwaysFailed {
		h.Trouble = slices.DeleteFunc(h.Trouble, func(t string) bool { return t == trouble })
	}
}
