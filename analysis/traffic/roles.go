package traffic

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

const (
	// maxNesting is how many nested SERVER spans one request can have. A service with more of them gets its requests
	// within another span, such as that of a connection.
	maxNesting = 4
	// maxParallel is by how much the spans within a job can outlast its runs. Beyond it, most of them belong to calls
	// that have no span kind.
	maxParallel = 200
	// minRunsPerCall is by how much the root spans of a job exceed its calls, in number and in time. The root spans of
	// other services are mostly stray steps, such as those of a start.
	minRunsPerCall = 10
	// carrierTolerance is the share by which the number of GraphQL operations may differ from that of the calls that are
	// taken to carry them.
	carrierTolerance = 0.25
)

// ClassOf returns the class of a series of operations, which must be grouped by kind and ByReason.
func ClassOf(k *rollups.Key) derived.Class {
	return derived.ClassOf(k.Facts, k.Kind, k.State&rollups.NoParent == 0)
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
	case c == derived.ClassWait:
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
	// class is that of stored, corrected by what is known of the service.
	class derived.Class
	// layer is the same for proxies that stand side by side, and differs for those in a row.
	layer derived.Facts
	// ruled is the role that the tenant gives it, if any.
	ruled derived.Role
	// rejected is set if the series is grouped by status code, and has one that means no success.
	rejected bool
}

func (r *Reader) partOf(s rollups.Series) part {
	p := part{Series: s, stored: cell{CallerOf(&s.Key), s.Operation, s.Kind, ClassOf(&s.Key)}}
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

// resolve gives stored series their roles, and may divide them. attributes are those that they are grouped by.
func (r *Reader) resolve(series []rollups.Series, attributes []storage.Field) []*part {
	parts := make([]part, len(series))
	all := make([]*part, len(series))
	for i := range series {
		parts[i] = r.partOf(series[i])
		all[i] = &parts[i]
	}
	var out []*part
	for _, service := range groupBy(all, func(p *part) rollups.Node { return CallerOf(&p.Key) }) {
		h := r.habitsOf(CallerOf(&service[0].Key))
		for _, p := range service {
			h.apply(p)
			// A call that the tenant takes for a probe or a wait must first stand for its proxy's span.
			if p.ruled == derived.RoleRequest || p.ruled == derived.RoleRepeat {
				p.Role = p.ruled
			}
		}
		out = append(out, countOnce(service, attributes)...)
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

// habits is what the totals of a service say about the roles of its spans. The zero value is for an ordinary service.
type habits struct {
	// roots is set if the service gets hardly any calls or messages. Its root spans are then the runs of a job, or the
	// rounds of a loop that mostly waits.
	roots derived.Role
	// everySpan is set if no span shows where its work begins.
	everySpan bool
	// nestedAreCalls is set if too few spans are above the nested ones.
	nestedAreCalls bool
	hasApplication bool
	wrapsMessages  bool
	// carriers are the operations that carry GraphQL although their paths do not say so.
	carriers []string
}

// isJob reports whether spans that are no calls or messages count as requests.
func (h *habits) isJob() bool { return h.roots == derived.RoleRequest || h.everySpan }

// habitsOf returns the habits of an owner.
func (r *Reader) habitsOf(owner rollups.Node) *habits {
	if r.habits[owner] == nil {
		totals := r.totalsOf(Service{owner.Name, owner.Namespace, true})
		parts := make([]part, len(totals))
		for i := range totals {
			parts[i] = r.partOf(totals[i])
		}
		h := findHabits(parts)
		if h.isJob() && r.hasServed[owner] {
			h.roots = ""
			h.everySpan = false
		}
		r.habits[owner] = h
	}
	return r.habits[owner]
}

// totalsOf returns a copy of the surveyed series of a service and its sidecars.
func (r *Reader) totalsOf(s Service) (series []rollups.Series) {
	for _, n := range r.members[s.Name] {
		if r.isInNamespaceOf(s, n) {
			series = append(series, r.totals[n]...)
		}
	}
	for i := range series {
		series[i].Points = slices.Clone(series[i].Points)
	}
	return series
}

func findHabits(parts []part) *habits {
	h := &habits{wrapsMessages: wrapsMessages(parts)}
	spans := map[derived.Class]float64{}
	seconds := map[derived.Class]float64{}
	var served rollups.Point
	var idles bool
	var outer, waited float64
	for i := range parts {
		p := &parts[i]
		role := p.roleAlone()
		total := &p.Points[0]
		if role == derived.RoleRequest {
			served.Add(total)
		}
		if role == derived.RoleWait && isInner(p) {
			waited += total.Durations.Seconds()
		}
		idles = idles || role == derived.RoleWait || IsIncoming(p.Kind)
		if p.Facts.Has(derived.Proxy) {
			continue
		}
		h.hasApplication = true
		if p.Facts.Has(derived.HealthPath | derived.HealthRPC) { // all layers know these for probes
			continue
		}
		spans[p.class] += total.Calls
		if !isOutgoing(p.Kind) {
			seconds[p.class] += total.Durations.Seconds()
		}
		if IsIncoming(p.Kind) && p.class != derived.ClassNested {
			outer += total.Calls
		}
	}
	// Some GraphQL servers make a SERVER span for each field.
	h.nestedAreCalls = spans[derived.ClassNested] > maxNesting*outer && spans[derived.ClassGraphQL] == 0
	running := seconds[derived.ClassRoot]
	isJob := spans[derived.ClassRoot] > minRunsPerCall*served.Calls && running >= minRunsPerCall*served.Durations.Seconds()
	switch {
	case h.nestedAreCalls:
	case isJob && waited > running/2:
		h.roots = derived.RoleWait
	case isJob && seconds[derived.ClassOther] <= maxParallel*running:
		h.roots = derived.RoleRequest
	default:
		h.everySpan = len(parts) > 0 && served.Calls == 0 && !idles
	}
	if spans[derived.ClassGraphQL] > 0 && spans[derived.ClassGraphQLHTTP] == 0 {
		h.carriers = findCarriers(parts)
	}
	return h
}

// findCarriers returns the only operation that is called about as often as GraphQL operations run, or else all operations
// if they are together.
func findCarriers(parts []part) []string {
	var operations []string
	var carried, total float64
	calls := map[string]float64{}
	for i := range parts {
		switch p := &parts[i]; {
		case isCarried(p):
			carried += p.Points[0].Calls
		case p.class == derived.ClassCall && !strings.HasPrefix(p.Operation, "GET"):
			operations = append(operations, p.Operation)
			calls[p.Operation] += p.Points[0].Calls
			total += p.Points[0].Calls
		}
	}
	slices.Sort(operations)
	operations = slices.Compact(operations)
	alike := slices.DeleteFunc(slices.Clone(operations), func(o string) bool { return math.Abs(calls[o]-carried) > carrierTolerance*carried })
	switch {
	case len(alike) == 1:
		return alike
	case total <= (1+carrierTolerance)*carried:
		return operations
	}
	return nil
}

// apply sets the role that a part has before it is compared with others.
func (h *habits) apply(p *part) {
	switch {
	case p.class == derived.ClassNested && h.nestedAreCalls:
		p.class = derived.ClassOf(p.Facts&^derived.LocalParent, p.Kind, false)
	case p.class == derived.ClassCall && slices.Contains(h.carriers, p.Operation):
		p.class = derived.ClassGraphQLHTTP
	case h.wrapsMessages && p.ruled == "" && isOuterMessage(&p.Key):
		p.class = derived.ClassDelivery
	}
	p.layer = p.Facts & derived.ProxyProduct
	if h.hasApplication && p.stored.node.Name != p.Service { // a proxy under the application's name is not this sidecar
		p.layer |= derived.MeshName
	}
	p.Role = roleOfClass(p.class)
	switch {
	case p.Role != derived.RoleNone:
	case p.Facts.Has(derived.Proxy) && h.hasApplication:
		p.Role = derived.RoleRepeat
	case h.roots != "" && p.class == derived.ClassRoot:
		p.Role = h.roots
	case h.everySpan:
		p.Role = derived.RoleRequest
	}
}

// mayOverrule reports whether the tenant has a rule that may apply to spans with a service name.
func (r *Reader) mayOverrule(name string) bool {
	base, _, _ := splitMeshName(name)
	return slices.ContainsFunc(r.rules.Roles, func(rule limits.RoleRule) bool { return rule.Service.Matches(name) || rule.Service.Matches(base) })
}

// overruled returns the role that the tenant gives an operation, or "". A rule may name its owner or its sender. A rule
// for its present name comes before any for a former one.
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
	former := r.renames().OfAll(operation)
	splits := r.splits[serviceOperation{sender, operation}]
	for _, rule := range ofService {
		// A wildcard does not reach the parts of a split name: graphql.* may be meant for the steps of a query.
		if slices.ContainsFunc(former, rule.Operation.Matches) || slices.Contains(splits, string(rule.Operation)) {
			return rule.Role
		}
	}
	return ""
}
