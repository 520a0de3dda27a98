package loadgen

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

// Truth says where a fault is and what it has affected so far, with the names that spans have. It is the right
// answer for a test of fault detection.
type Truth struct {
	Kind FaultKind `json:"kind"`
	// Service is where the fault is. For Delay and Down it is the callee, for NPlusOne the caller, and for a
	// Dependency the service that calls it. Sidecar is the service.name of its Envoy proxy, if it has one.
	Service string `json:"service"`
	Sidecar string `json:"sidecar,omitempty"`
	// Place is the name of the node or the zone. Such a fault has no Service.
	Place string `json:"place,omitempty"`
	// Operations lists the names of Service's spans that the fault selects.
	Operations []string `json:"operations"`
	Dependency string   `json:"dependency,omitempty"`
	// Callers lists the services that make the affected calls or publish the affected messages. Callee is the
	// service that NPlusOne calls more often.
	Callers []string `json:"callers,omitempty"`
	Callee  string   `json:"callee,omitempty"`
	// Conditions has the TraceQL conditions to which the fault is restricted.
	Conditions []string `json:"conditions,omitempty"`
	// Affected counts the calls, messages or runs that the fault has changed, removed or added, before sampling.
	// First and Last are the earliest and the latest of their start times. A fault that has affected nothing
	// cannot be detected.
	Affected int64     `json:"affected"`
	First    time.Time `json:"first,omitzero"`
	Last     time.Time `json:"last,omitzero"`
}

// Blame returns the service, dependency or place that a finding about the fault should blame.
func (t *Truth) Blame() string {
	if t.Kind == NPlusOne || t.Dependency == "" {
		return cmp.Or(t.Place, t.Service)
	}
	return t.Dependency
}

// Truth returns the truth about each of Config.Faults.
func (g *Generator) Truth() []Truth { return slices.Clone(g.truths) }

func (t *Truth) add(nanos uint64) {
	at := time.Unix(0, int64(nanos)).UTC()
	if t.Affected++; t.First.IsZero() || at.Before(t.First) {
		t.First = at
	}
	if at.After(t.Last) {
		t.Last = at
	}
}

// truthOf describes a fault that has some targets, and takes effect at some places.
func (g *Generator) truthOf(in *injected, targets, places []*operation) Truth {
	svc := &g.top.services[targets[0].service]
	t := Truth{Kind: in.Kind, Service: svc.name, Dependency: targets[0].dependency}
	if g.top.fleet == Mesh && !svc.gateway {
		t.Sidecar = svc.sidecarName()
	}
	for _, op := range targets {
		t.Operations = append(t.Operations, op.name)
	}
	for _, op := range g.top.operations {
		if slices.Contains(targets, op.callee) && (in.Caller == "" || slices.Contains(places, op)) {
			t.Callers = append(t.Callers, g.top.services[op.caller].name)
		}
		if slices.ContainsFunc(op.consumers, func(c *operation) bool { return in.Caller == "" && slices.Contains(targets, c) }) {
			t.Callers = append(t.Callers, g.top.services[op.service].name)
		}
	}
	t.Operations, t.Callers = slices.Compact(slices.Sorted(slices.Values(t.Operations))), slices.Compact(slices.Sorted(slices.Values(t.Callers)))
	if in.Kind == NPlusOne {
		if t.Dependency = places[0].dependency; places[0].callee != nil {
			t.Callee = g.top.services[places[0].callee.service].name
		}
	}
	restricted := func(is bool, format string, value any) {
		if is {
			t.Conditions = append(t.Conditions, fmt.Sprintf(format, value))
		}
	}
	restricted(in.Version != "", "resource.service.version = %q", in.Version)
	restricted(in.Region != "", "resource.cloud.region = %q", strings.ToLower(in.Region))
	if in.Pod != 0 && g.cfg.PodLifetime == 0 {
		restricted(true, "resource.k8s.pod.name = %q", g.pods[in.pods[0]].name)
	}
	restricted(in.customer != 0, "span.customer.id = %q", appendCustomer(nil, in.customer))
	restricted(in.MinPages != 0, "span.document.pages >= %d", in.MinPages)
	return t
}

// Target is something that a Fault can select: an entry operation of a service, or a dependency.
type Target struct{ Service, Operation, Dependency string }

// Targets returns all targets of the Shop in a stable order.
func Targets() []Target { return Shop.Targets() }

// Targets returns all targets in a stable order.
func (f Fleet) Targets() []Target { return f.topology().targets() }

func (t *topology) targets() (all []Target) {
	for _, op := range t.operations {
		target := Target{Service: t.services[op.service].name, Dependency: op.dependency}
		if op.target == nil && t.isTarget(op, Slow) {
			target.Operation = op.name
		}
		if (target.Operation != "" || target.Dependency != "") && !slices.Contains(all, target) {
			all = append(all, target)
		}
	}
	return all
}

// PossibleFaults returns a fault of a kind, with its default strength, for each service, operation, dependency and
// edge that the kind applies to. The caller sets From.
func PossibleFaults(fleet Fleet, kind FaultKind) (all []Fault) {
	k, err := kindNamed(string(kind))
	if err != nil {
		return nil
	}
	t := fleet.topology()
	try := func(f Fault) {
		dated := f
		dated.From = time.Unix(1, 0)
		if slices.Contains(all, f) || dated.check() != nil {
			return
		}
		if ops, err := t.operationsOf(&f); err == nil {
			if _, err := t.placesOf(&f, ops); err == nil {
				all = append(all, f)
			}
		}
	}
	for _, target := range t.targets() {
		f := k.defaults
		if f.Service = target.Service; kind == Deploy {
			f.Version = "99.0.0"
		}
		try(f)
		whole := f
		f.Operation, f.Dependency = target.Operation, target.Dependency
		try(f)
		for _, op := range t.operations {
			switch edge := whole; {
			case kind == Delay && op.callee != nil && t.services[op.callee.service].name == f.Service:
				edge.Caller = t.services[op.caller].name
				try(edge)
			case kind == NPlusOne && f.Operation != "" && op.kind == kindClient && t.services[op.service].name == f.Service:
				if edge.Operation, edge.Dependency = f.Operation, op.dependency; op.callee != nil {
					edge.Callee = t.services[op.callee.service].name
				}
				try(edge)
			}
		}
	}
	// A gateway forwards each request once.
	return slices.DeleteFunc(all, func(f Fault) bool {
		return kind == NPlusOne && slices.ContainsFunc(t.services, func(s service) bool { return s.gateway && s.name == f.Service })
	})
}

// RandomFault returns one of PossibleFaults, with a strength that an operator would want to hear of. Every
// service is equally likely, however few calls it has. The caller sets From.
func RandomFault(fleet Fleet, kind FaultKind, rng *rand.Rand) Fault {
	if f := (Fault{Kind: kind}); f.isOfPlace() {
		return randomInPlace(kind, rng)
	}
	possible := PossibleFaults(fleet, kind)
	var services []string
	for _, f := range possible {
		if !slices.Contains(services, f.Service) {
			services = append(services, f.Service)
		}
	}
	service := services[rng.IntN(len(services))]
	possible = slices.DeleteFunc(possible, func(f Fault) bool { return f.Service != service })
	f := possible[rng.IntN(len(possible))]
	between := func(lo, hi float64) float64 { return lo * math.Pow(hi/lo, rng.Float64()) }
	switch kind {
	case Slow, Creep:
		f.Factor = between(3, 10)
	case Errors, Status:
		if f.Share = between(0.3, 1); kind == Status {
			f.Code = []int{400, 401, 403, 404, 429}[rng.IntN(5)]
		}
	case Delay:
		f.Delay = time.Duration(between(100, 1000)) * time.Millisecond
	case Traffic:
		if f.Factor = between(4, 10); rng.IntN(2) == 0 {
			f.Factor = 1 / f.Factor
		}
	case Lag:
		f.Delay = time.Duration(between(20, 120)) * time.Second
	case NPlusOne:
		f.Factor = between(5, 30)
	case Retries:
		f.Share = between(0.6, 0.85)
	}
	return f
}
