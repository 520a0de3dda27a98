package traffic

import (
	"math"
	"slices"
	"strings"

	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
)

// An application can have several server spans for one request: one within the other, two side by side, or one for a call
// to its own process. The layer that names the requests better stands for them, and a failure in the other counts too.

// StandsIn is added to the facts of failed inner spans that count in place of an outer span which records no failure. It
// is never stored.
const StandsIn derived.Facts = 1 << 62

// layerFacts are those of which a service with several server spans for a request has some.
const layerFacts = derived.LocalParent | derived.Framework | derived.Serves | derived.CarriesRPC | derived.CallsOwnHost | derived.Mount

// layers is what the totals of a service say about its server spans.
type layers struct {
	// ownCalls has for some RPCs the share of their calls that come from their own process.
	ownCalls map[string]float64
	// innerStands is set if the inner spans with a route stand for the requests. They repeat the outer spans of the
	// operations in outer, or if that is empty, those without a route.
	innerStands bool
	outer       []string
	// onlyInnerHasCodes lets the inner spans without a route stand too. A function's span does not show their refusals.
	onlyInnerHasCodes bool
}

func isInnerServer(p *part) bool {
	return p.class == derived.ClassNested || p.class == derived.ClassFramework
}

func isInnerRoute(p *part) bool { return isInnerServer(p) && p.Facts.Has(derived.Routed) }

func isOuterCall(p *part) bool { return p.class == derived.ClassCall }

func isOuterProbe(p *part) bool {
	return p.class == derived.ClassProbe && isServer(p.kind) && !p.Facts.Has(derived.Proxy)
}

func isOuterRPC(p *part) bool { return isOuterCall(p) && p.Facts.Has(derived.RPC) }

// callsByOperation takes parts that have one point.
func callsByOperation(parts []*part, wanted func(*part) bool) (calls map[string]float64, total float64) {
	calls = map[string]float64{}
	for _, p := range selectParts(parts, wanted) {
		for i := range p.Points {
			calls[p.Operation] += p.Points[i].Calls
			total += p.Points[i].Calls
		}
	}
	return calls, total
}

// findOwnCalls takes a client for that of its own process if it calls its own host, and the service has an RPC of its name.
// Each such call needs a request of HTTP above it. Without those, the client passes calls on to a neighbor.
func findOwnCalls(parts []*part) map[string]float64 {
	sent, _ := callsByOperation(parts, func(p *part) bool { return p.Facts.Has(derived.CallsOwnHost) })
	served, _ := callsByOperation(parts, isOuterRPC)
	_, above := callsByOperation(parts, func(p *part) bool { return isOuterCall(p) && !isOuterRPC(p) })
	shares := map[string]float64{}
	var own float64
	for operation, calls := range served {
		if sent[operation] == 0 || operation == "" {
			continue
		}
		own += min(sent[operation], calls)
		shares[operation] = sent[operation] / calls
	}
	if own > maxNesting*above {
		return nil
	}
	return shares
}

// nestOwnCalls makes inner spans of the RPCs that a process has sent to itself, and returns all parts.
func (l *layers) nestOwnCalls(parts []*part) []*part {
	if len(l.ownCalls) == 0 {
		return parts
	}
	for _, p := range selectParts(parts, isOuterRPC) {
		share := l.ownCalls[p.Operation]
		if share >= 1-lateShare {
			p.class = derived.ClassNested
			continue
		}
		wanted := amountsOf([]*part{p})
		for step, a := range wanted {
			for slot := range a {
				a[slot] = math.Round(share * a[slot])
			}
			wanted[step] = a
		}
		for _, own := range take([]*part{p}, wanted, p.Role) {
			own.class = derived.ClassNested
			parts = append(parts, own)
		}
	}
	return parts
}

// chooseLayer sets innerStands, and the fields that qualify it.
func (l *layers) chooseLayer(parts []*part) {
	if hasCodesOnlyInside(parts) {
		l.innerStands = true
		l.onlyInnerHasCodes = true
		return
	}
	_, inner := callsByOperation(parts, isInnerRoute)
	if inner == 0 {
		return
	}
	_, unnamed := callsByOperation(parts, func(p *part) bool { return isOuterCall(p) && !p.Facts.Has(derived.Routed) })
	_, named := callsByOperation(parts, func(p *part) bool { return isOuterCall(p) && p.Facts.Has(derived.Routed) })
	_, probes := callsByOperation(parts, isOuterProbe)
	const most = 1 + carrierTolerance
	fits := unnamed > 0 && inner <= most*(unnamed+probes)
	if fits && (most*(named+probes) < inner || math.Abs(inner-unnamed) <= math.Abs(inner-named)) {
		l.innerStands = true
		return
	}
	isCarrier := func(p *part) bool { return isOuterCall(p) && !p.Facts.Has(derived.RPC) }
	operations, requests := callsByOperation(parts, func(p *part) bool { return isInnerRoute(p) && !p.Facts.Has(derived.ProbeFacts) })
	_, procedures := callsByOperation(parts, func(p *part) bool { return isInnerRoute(p) && p.Facts.Has(derived.RPC) })
	if procedures == inner {
		isCarrier = func(p *part) bool { return mayCarry(p) && !p.Facts.Has(derived.RPC) }
	}
	l.outer = findCarriers(parts, isCarrier, requests)
	isTunnel := len(l.outer) == 1 && procedures == inner
	l.innerStands = isTunnel || len(l.outer) > 0 && len(l.outer) < len(operations) && namesMore(parts)
}

// hasCodesOnlyInside reports whether the outer spans have neither routes nor codes, while an inner one without a route has
// a code, and no request has several inner spans.
func hasCodesOnlyInside(parts []*part) bool {
	isCodedInside := func(p *part) bool { return isInnerServer(p) && lacksRoute(p) && !lacksCode(p) }
	saysMore := func(p *part) bool { return isOuterCall(p) && (!lacksRoute(p) || !lacksCode(p)) }
	if !slices.ContainsFunc(parts, isCodedInside) || slices.ContainsFunc(parts, saysMore) {
		return false
	}
	_, inner := callsByOperation(parts, isInnerServer)
	_, outer := callsByOperation(parts, func(p *part) bool { return isOuterCall(p) || isOuterProbe(p) })
	return inner <= (1+carrierTolerance)*outer
}

// namesMore reports whether the inner spans have an operation that no outer span has.
func namesMore(parts []*part) bool {
	outer, _ := callsByOperation(parts, func(p *part) bool { return isOuterCall(p) || isOuterProbe(p) })
	return slices.ContainsFunc(parts, func(p *part) bool { return isInnerRoute(p) && outer[p.Operation] == 0 })
}

// mayCarry reports whether some spans may be those of the HTTP requests below a protocol such as GraphQL.
func mayCarry(p *part) bool { return isOuterCall(p) && !strings.HasPrefix(p.Operation, "GET") }

// findCarriers returns the only operation of the candidates that is called about as often as some inner spans occur, or
// else all of them if they are together.
func findCarriers(parts []*part, isCandidate func(*part) bool, carried float64) []string {
	calls, total := callsByOperation(parts, isCandidate)
	var operations, alike []string
	for operation, n := range calls {
		operations = append(operations, operation)
		if math.Abs(n-carried) <= carrierTolerance*carried {
			alike = append(alike, operation)
		}
	}
	switch {
	case len(alike) == 1:
		return alike
	case total <= (1+carrierTolerance)*carried:
		return operations
	}
	return nil
}

// isRepeated reports whether the inner spans stand for some outer ones.
func (l *layers) isRepeated(p *part) bool {
	if len(l.outer) > 0 {
		return slices.Contains(l.outer, p.Operation)
	}
	return !p.Facts.Has(derived.Routed)
}

// countServersOnce leaves one request for the server spans of one process.
func (l *layers) countServersOnce(parts []*part) []*part {
	calls := requestsOf(parts, derived.ClassCall)
	procedures := selectParts(calls, isOuterRPC)
	carriers := selectParts(calls, func(p *part) bool { return p.Facts.Has(derived.CarriesRPC) })
	parts = append(parts, repeat(carriers, amountsOf(procedures), procedures)...)
	// Where no span is above the nested ones, only the route shows which of them are outer ones.
	isNestedMount := func(p *part) bool { return p.stored.class == derived.ClassNested && p.Facts.Has(derived.Mount) }
	mounted := selectParts(calls, func(p *part) bool { return p.stored.class == derived.ClassNested && !isNestedMount(p) })
	parts = append(parts, repeat(selectParts(calls, isNestedMount), amountsOf(mounted), mounted)...)
	if l.innerStands {
		return l.countInnerOnce(parts)
	}
	return countOuterOnce(parts)
}

// countInnerOnce lets the inner spans stand for the outer ones. Either layer may be the only one that shows a probe.
func (l *layers) countInnerOnce(parts []*part) []*part {
	var inner, probes []*part
	stands := func(p *part) bool { return isInnerRoute(p) || l.onlyInnerHasCodes && isInnerServer(p) }
	for _, p := range selectParts(parts, stands) {
		if p.Facts.Has(derived.ProbeFacts) {
			probes = append(probes, p)
		} else if p.ruled != derived.RoleRepeat {
			p.Role = derived.RoleRequest
			inner = append(inner, p)
		}
	}
	outer := selectParts(requestsOf(parts, derived.ClassCall), l.isRepeated)
	outerProbes := amountsOf(selectParts(parts, isOuterProbe))
	hidden := excess(amountsOf(probes), outerProbes)
	unknown := excess(outerProbes, amountsOf(probes))
	unknown.limitTo(excess(amountsOf(inner), amountsOf(outer)))
	parts = append(parts, take(inner, unknown, derived.RoleRepeat)...)
	seen := amountsOf(inner)
	seen.addAll(hidden, 1)
	parts = append(parts, take(probes, hidden, derived.RoleProbe)...)
	return append(parts, repeat(outer, seen, inner)...)
}

// countOuterOnce lets an HTTP server stand for its framework. Only the server records the prober's user agent.
func countOuterOnce(parts []*part) []*part {
	isOuter := func(p *part) bool {
		return isServer(p.kind) && !p.Facts.Has(derived.Proxy|derived.Framework) && p.class != derived.ClassNested
	}
	outer := selectParts(parts, func(p *part) bool { return isOuter(p) && p.Role != derived.RoleRepeat })
	isSeen := func(p *part) bool { return !p.Facts.Has(derived.HealthPath | derived.HealthRPC) }
	parts = append(parts, repeat(requestsOf(parts, derived.ClassFramework), amountsOf(selectParts(outer, isSeen)), nil)...)
	if slices.ContainsFunc(parts, func(p *part) bool { return p.class == derived.ClassGraphQL }) { // inner spans may be its fields
		return parts
	}
	inner := selectParts(parts, func(p *part) bool { return isInnerServer(p) && p.Role == derived.RoleRepeat && isSeen(p) })
	return append(parts, countInnerFailures(inner, selectParts(outer, isSeen))...)
}

// countInnerFailures lets failed inner spans count in place of successes, as far as the outer spans lack their failures.
// Frameworks mark the exception behind a 404 as an error, so a failure without a code yields to a refusal too, unless
// an inner span records that, or the refusal has no route and the failure has one.
func countInnerFailures(inner, outer []*part) []*part {
	failed := selectParts(inner, func(p *part) bool { return p.Facts.Has(derived.Failed) && p.ruled == "" })
	if len(failed) == 0 {
		return nil
	}
	requests := selectParts(outer, func(p *part) bool { return p.Role == derived.RoleRequest })
	all := amountsOf(inner)
	above := amountsOf(outer)
	successes := amountsOf(requests)
	uncoded := amountsOf(selectParts(failed, lacksCode))
	unrouted := amountsOf(selectParts(outer, lacksRoute))
	unroutedInner := amountsOf(selectParts(inner, lacksRoute))
	more := amounts{}
	for step, a := range amountsOf(failed) {
		withoutInner := max(unrouted[step][refusedSlot]-unroutedInner[step].total(), 0) // such as a crawler's
		depth := max(1, all[step].total()/max(above[step].total()-withoutInner, 1))
		excuses := above[step].unserved() - withoutInner - all[step].unserved()/depth
		excused := min(uncoded[step][failedSlot]/depth, max(excuses, 0))
		more[step] = only(failedSlot, math.Round(a[failedSlot]/depth-excused))
	}
	standing := amounts{}
	replaced := amounts{}
	for step, a := range difference(more, above.only(failedSlot)) {
		if n := min(a[failedSlot], successes[step][okSlot]); n > noSpan {
			standing[step] = only(failedSlot, n)
			replaced[step] = only(okSlot, n)
		}
	}
	taken := take(failed, standing, derived.RoleRequest)
	for _, p := range taken {
		p.Facts |= StandsIn
	}
	return append(taken, replace(requests, replaced)...)
}

func lacksRoute(p *part) bool { return !p.Facts.Has(derived.Routed) }

func lacksCode(p *part) bool { return p.Facts.Code() == 0 }

// hasLayers returns the names of the services whose operations say which of their server spans stand for the requests.
func hasLayers(series []rollups.Series) (names []string) {
	sends := map[string]bool{} // RPCs to itself, or on from an HTTP server
	for i := range series {
		facts := series[i].Facts
		if facts.Has(derived.CallsOwnHost) || facts.Has(derived.CarriesRPC) && !facts.Has(derived.RPC|derived.Proxy) {
			sends[series[i].Service] = true
		}
	}
	for i := range series {
		k := &series[i].Key
		class := ClassOf(k)
		isInner := class == derived.ClassNested || class == derived.ClassFramework
		if isInner && k.Facts.Has(derived.Routed|derived.CodeFacts) || sends[k.Service] && k.Facts.Has(derived.RPC) {
			names = append(names, k.Service)
		}
	}
	return names
}
