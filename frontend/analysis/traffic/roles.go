package traffic

import (
	"cmp"
	"slices"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

// ClassOf returns the class of a series of operations, which must be grouped by kind and ByReason.
func ClassOf(k *rollups.Key) derived.Class {
	return derived.ClassOf(k.Facts, k.Kind, k.State&rollups.NoParent == 0)
}

// IsUnawaited reports whether no caller waits for a series of requests, so that their failures show nowhere else: they are
// messages, runs of jobs, or work after a request. The series must be grouped by kind and ByReason. Some spans of such an
// operation can lack the evidence, so one series speaks for all.
func IsUnawaited(k *rollups.Key) bool {
	class := ClassOf(k)
	isMessage := derived.KindOf(k.Facts, k.Kind) == int32(ptrace.SpanKindConsumer) || k.Facts.Has(derived.Delivered)
	return isMessage || class == derived.ClassJob || class == derived.ClassRoot || k.Facts.Has(derived.Late)
}

// requestClasses are requests, unless another span stands for them. See countOnce.
var requestClasses = []derived.Class{
	derived.ClassCall, derived.ClassMessage, derived.ClassJob, derived.ClassGraphQL, derived.ClassProxyReply,
	derived.ClassProxy, derived.ClassFramework, derived.ClassDelivery, derived.ClassGraphQLHTTP,
}

func roleOfClass(c derived.Class) derived.Role {
	switch {
	case slices.Contains(requestClasses, c):
		return derived.RoleRequest
	case c == derived.ClassProbe:
		return derived.RoleProbe
	case c == derived.ClassWait || c == derived.ClassStream:
		return derived.RoleWait
	case c == derived.ClassNested:
		return derived.RoleRepeat
	}
	return derived.RoleNone
}

func isServer(kind int32) bool { return kind == int32(ptrace.SpanKindServer) }

func isOutgoing(kind int32) bool {
	return kind == int32(ptrace.SpanKindClient) || kind == int32(ptrace.SpanKindProducer)
}

// part is a series of operations while it gets its role. Its key names its owner.
type part struct {
	rollups.Series
	stored cell
	// kind is the one that the spans stand for.
	kind int32
	// class is that of stored, corrected by what is known of the service.
	class derived.Class
	// layer is the same for proxies that stand side by side, and differs for those in a row.
	layer derived.Facts
	// ruled is the role that the tenant gives it, if any.
	ruled derived.Role
	// rejected is set if the series is grouped by status code, and has one that means no success.
	rejected bool
	// change is set if its spans have another outcome of their own.
	change *change
	// isUnanswered is set if its spans lack the code that their operation usually has.
	isUnanswered bool
}

func (r *Reader) partOf(s rollups.Series) part {
	p := part{Series: s, stored: cell{CallerOf(&s.Key), s.Operation, s.Kind, ClassOf(&s.Key)}}
	p.kind = derived.KindOf(s.Facts, s.Kind)
	owner := r.owner(p.stored.node)
	if owner.Name != p.Service {
		p.Facts |= derived.Proxy
	}
	p.Service = owner.Name
	p.Namespace = owner.Namespace
	p.ruled = r.overruled(p.Service, s.Service, p.Operation)
	if p.ruled == derived.RoleRequest && p.Facts.Has(derived.ProbeFacts) {
		// It is no probe after all, and still counts once, although its client and its framework have the same name.
		p.Facts &^= derived.ProbeFacts
		p.ruled = ""
	}
	p.class = ClassOf(&p.Key)
	return p
}

// roleAlone returns the role that a part has without regard to the other spans of its service.
func (p *part) roleAlone() derived.Role { return cmp.Or(p.ruled, roleOfClass(p.class)) }

func (r *Reader) partsOf(series []rollups.Series) []*part {
	parts := make([]part, len(series))
	all := make([]*part, len(series))
	for i := range series {
		parts[i] = r.partOf(series[i])
		all[i] = &parts[i]
	}
	return all
}

// resolve gives stored series their roles and outcomes, and may divide them. attributes are those that they are grouped by.
func (r *Reader) resolve(series []rollups.Series, attributes []storage.Field) []*part {
	var out []*part
	for _, service := range groupBy(r.partsOf(series), func(p *part) rollups.Node { return CallerOf(&p.Key) }) {
		h := r.habitsOf(CallerOf(&service[0].Key))
		service = h.nestOwnCalls(service)
		for _, p := range service {
			r.decideOutcome(p, h)
			h.apply(p)
			// A call that the tenant takes for a probe or a wait must first stand for its proxy's span.
			if p.ruled == derived.RoleRequest || p.ruled == derived.RoleRepeat {
				p.Role = p.ruled
			}
		}
		out = append(out, h.countOnce(service, attributes)...)
	}
	for _, p := range out {
		if p.ruled != "" && !p.Facts.Has(Replaced) {
			p.Role = p.ruled
		}
	}
	return out
}

// groupBy returns groups in the order of their first elements.
func groupBy[T any, K comparable](list []T, key func(T) K) (groups [][]T) {
	places := map[K]int{}
	for _, element := range list {
		k := key(element)
		at, known := places[k]
		if !known {
			at = len(groups)
			places[k] = at
			groups = append(groups, nil)
		}
		groups[at] = append(groups[at], element)
	}
	return groups
}

// mayOverrule reports whether the tenant has a rule that may apply to spans with a service name.
func (r *Reader) mayOverrule(name string) bool {
	base, _, _ := splitMeshName(name)
	return slices.ContainsFunc(r.rules.Roles, func(rule limits.RoleRule) bool { return rule.Service.Matches(name) || rule.Service.Matches(base) })
}

// overruled returns the role that the tenant gives an operation, or "". A rule may name its owner or its sender. A rule
// for its present name comes before any for the name that it has without the tenant's patterns.
func (r *Reader) overruled(owner, sender, operation string) derived.Role {
	var ofService []limits.RoleRule
	for _, rule := range r.rules.Roles {
		if !rule.Service.Matches(owner) && !rule.Service.Matches(sender) {
			continue
		}
		if rule.Operation.Matches(operation) {
			return rule.Role
		}
		ofService = append(ofService, rule)
	}
	if len(ofService) == 0 {
		return ""
	}
	former := r.rules.Derived.Renames().OfAll(operation)
	for _, rule := range ofService {
		if slices.ContainsFunc(former, rule.Operation.Matches) {
			return rule.Role
		}
	}
	return ""
}
