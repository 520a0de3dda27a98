package traffic

import (
	"slices"

	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
)

// The tags of a search that select the spans of its service by their role, and by the outcome that they count with.
const (
	RoleTag    = "span.role"
	OutcomeTag = "span.outcome"
)

// Why says in a sentence why a series of the reader has its role. The series must be grouped by ByOperation and ByReason.
func (r *Reader) Why(k *rollups.Key) string {
	class := ClassOf(k)
	switch {
	case r.isOverruled(k):
		return "The setting metrics.roles gives it this role."
	case k.Role == derived.RoleProbe && k.Facts.Has(derived.ProberAgent):
		return "Its user agent is that of a prober."
	case k.Role == derived.RoleProbe && k.Facts.Has(derived.HealthRPC):
		return "It is a call of the gRPC health service."
	case k.Role == derived.RoleProbe:
		return "Its path is a usual one for health checks."
	case k.Role == derived.RoleWait && class == derived.ClassStream:
		return "It lasts as long as its connection, so its duration is no latency."
	case k.Role == derived.RoleWait:
		return "It returns when there is work, so its duration is idle time."
	case k.Role == derived.RoleRepeat:
		return whyRepeat(k, class)
	case k.Facts.Has(StandsIn):
		return "It has failed, and the span that counts its request records no failure."
	case k.Role == derived.RoleRequest && IsOutgoing(k):
		return "The service only makes calls, so each one counts."
	case k.Role == derived.RoleRequest && class == derived.ClassOther && r.beginsLate(k):
		return "It begins after the request that has started it has ended."
	case k.Role == derived.RoleRequest:
		return whyRequest(class)
	case class == derived.ClassRoot:
		return "It runs beside the service's requests, and no known scheduler starts it."
	case IsOutgoing(k):
		return "It is a call that the service makes."
	}
	return "It is a step of other work."
}

func (r *Reader) isOverruled(k *rollups.Key) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, n := range append([]rollups.Node{CallerOf(k)}, r.members[k.Service]...) {
		if r.overruled(k.Service, n.Name, k.Operation) == k.Role {
			return true
		}
	}
	return false
}

func (r *Reader) beginsLate(k *rollups.Key) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Contains(r.habitsOf(r.owner(CallerOf(k))).late, k.Operation)
}

func whyRepeat(k *rollups.Key, class derived.Class) string {
	switch {
	case k.Facts.Has(Replaced):
		return "It records no failure, but another span of the request does, and counts in its place."
	case k.Facts.Has(derived.Proxy):
		return "It is a proxy's span for a call that another span of the service counts."
	case class == derived.ClassNested || class == derived.ClassFramework:
		return "It lies within another server span of the same request."
	case class == derived.ClassDelivery || class == derived.ClassMessage:
		return "The span that processes the message counts it."
	case k.Facts.Has(derived.RPC):
		return "The service calls it while it serves another request, which counts."
	case class == derived.ClassCall:
		return "Another server span names the request more exactly, and counts it."
	}
	return "The GraphQL operation that it carries counts the request."
}

func whyRequest(class derived.Class) string {
	switch class {
	case derived.ClassMessage, derived.ClassDelivery:
		return "It processes a message."
	case derived.ClassJob, derived.ClassRoot:
		return "It is the run of a job."
	case derived.ClassProxy:
		return "Only the proxy has recorded these calls, or their failure."
	case derived.ClassProxyReply:
		return "The proxy answered without reaching the application."
	case derived.ClassGraphQL:
		return "It is a GraphQL operation."
	case derived.ClassResolver:
		return "It has failed, and its GraphQL operation is stored apart from it."
	case derived.ClassOther:
		return "No span shows where the service's work begins, so all count."
	}
	return "It is a call that the service receives."
}
