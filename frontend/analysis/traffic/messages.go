package traffic

import (
	"slices"
	"strings"

	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
)

// A message can have two CONSUMER spans: one for its delivery, and one for its processing, which stands for it. A framework's
// span of a job counts like a delivery, because only its backend sees all jobs of a queue.

// countMessagesOnce pairs spans by the destinations in their names. The others are paired if one lies within the other, or
// if they are those of a framework and a backend.
func countMessagesOnce(parts []*part) []*part {
	deliveries := requestsOf(parts, derived.ClassDelivery)
	if len(deliveries) == 0 {
		return parts
	}
	delivered := map[string]bool{}
	for _, p := range deliveries {
		delivered[destinationOf(p.Operation)] = true
	}
	delete(delivered, "")
	hasFramework := slices.ContainsFunc(deliveries, wraps)
	processed := selectParts(requestsOf(parts, derived.ClassMessage), func(p *part) bool {
		return isInner(p) || delivered[destinationOf(p.Operation)] || hasFramework && p.Facts.Has(derived.Backend)
	})
	paired := map[string]string{}
	for _, p := range processed {
		if !isInner(p) && delivered[destinationOf(p.Operation)] {
			paired[destinationOf(p.Operation)] = destinationOf(p.Operation)
		}
	}
	for _, group := range groupBy(append(deliveries, processed...), func(p *part) string { return paired[destinationOf(p.Operation)] }) {
		standing := requestsOf(group, derived.ClassMessage)
		for _, p := range repeat(requestsOf(group, derived.ClassDelivery), amountsOf(standing), standing) {
			if wraps(p) && len(standing) > 0 && p.Facts.Has(derived.Failed) {
				p.Facts |= StandsIn // no search can pair spans of two traces
			}
			parts = append(parts, p)
		}
	}
	return parts
}

func wraps(p *part) bool { return p.Facts.Has(derived.Wraps) }

// countJobsOnce is countMessagesOnce for edges: the messages of a framework count as far as its backend has not seen them.
func countJobsOnce(edges []rollups.Series) (once []rollups.Series) {
	if !slices.ContainsFunc(edges, func(e rollups.Series) bool { return e.Facts.Has(derived.Wraps) }) {
		return edges
	}
	parts := make([]*part, len(edges))
	for i := range edges {
		parts[i] = &part{Series: edges[i]}
	}
	edgeOf := func(p *part) rollups.Key {
		k := p.Key
		k.Facts = 0
		return k
	}
	for _, edge := range groupBy(parts, edgeOf) {
		backend := selectParts(edge, func(p *part) bool { return !wraps(p) })
		beyond := repeat(selectParts(edge, wraps), amountsOf(backend), backend)
		for _, p := range append(backend, beyond...) {
			if p.Role != derived.RoleRepeat && len(p.Points) > 0 {
				p.Facts &^= derived.Wraps
				once = append(once, p.Series)
			}
		}
	}
	return once
}

// destinationOf returns "orders" for "receive orders" or "orders process", and "" for a name of another form.
func destinationOf(operation string) string {
	for _, verb := range []string{"receive", "process"} {
		if rest, ok := strings.CutPrefix(operation, verb+" "); ok {
			return rest
		}
		if rest, ok := strings.CutSuffix(operation, " "+verb); ok {
			return rest
		}
	}
	return ""
}

// besideOuterMessages returns the services that have some wanted series, and also process messages within no other span.
func besideOuterMessages(series []rollups.Series, wanted func(*rollups.Key) bool) (names []string) {
	has := map[string]bool{}
	for i := range series {
		if k := &series[i].Key; wanted(k) {
			has[k.Service] = true
		}
	}
	for i := range series {
		if k := &series[i].Key; has[k.Service] && isOuterMessage(k) {
			names = append(names, k.Service)
			delete(has, k.Service)
		}
	}
	return names
}

func isDelivery(k *rollups.Key) bool { return ClassOf(k) == derived.ClassDelivery }

func isNestedMessage(k *rollups.Key) bool {
	isInner := k.Facts.Has(derived.Consumes) && !isOuterMessage(k) // such a span needs no flags, as in derived.ClassOf
	return (isInner || k.Facts.Has(derived.LocalParent)) && ClassOf(k) == derived.ClassMessage
}

func isOuterMessage(k *rollups.Key) bool {
	return (k.Facts.Has(derived.RemoteParent) || k.State&rollups.NoParent != 0) && ClassOf(k) == derived.ClassMessage
}

// wrapsMessages reports whether the totals of a service show that its nested messages lie within its outer ones, as a
// framework's span does in that of its client library. Most outer ones must have one, and must outlast it.
func wrapsMessages(parts []*part) bool {
	if slices.ContainsFunc(parts, func(p *part) bool { return p.Facts.Has(derived.Receive) }) { // those may be the parents
		return false
	}
	var outer, nested rollups.Point
	for _, p := range parts {
		switch {
		case p.ruled != "":
		case isNestedMessage(&p.Key):
			nested.Add(&p.Points[0])
		case isOuterMessage(&p.Key):
			outer.Add(&p.Points[0])
		}
	}
	const most = 1 + lateShare
	return nested.Calls > outer.Calls/2 && nested.Calls <= most*outer.Calls && nested.Durations.Seconds() <= most*outer.Durations.Seconds()
}
