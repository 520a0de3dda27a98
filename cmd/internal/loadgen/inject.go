package loadgen

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"
)

// period is the time range [from, until), in ns since the Unix epoch.
type period struct{ from, until uint64 }

func periodOf(f *Fault) period {
	nanos := func(t time.Time) uint64 { return uint64(max(t.Sub(time.Unix(0, 0)), 0)) }
	if f.Until.IsZero() {
		return period{nanos(f.From), math.MaxUint64}
	}
	return period{nanos(f.From), nanos(f.Until)}
}

func (p period) has(t uint64) bool { return p.from <= t && t < p.until }

// injected is a Fault that is attached to an operation.
type injected struct {
	period
	pods    []int32 // the affected pods; nil means all
	factor  float64
	fails   chance
	failure *failure
}

// injectFaults applies an operation's faults to a span, and returns its new end and outcome. Added latency
// is the span's self time.
func (g *Generator) injectFaults(op *operation, pod int32, start, end uint64, out outcome) (uint64, outcome) {
	for _, f := range op.injected {
		switch {
		case !f.has(start) || f.pods != nil && !slices.Contains(f.pods, pod):
		case f.failure == nil:
			end = start + uint64(min(float64(end-start)*f.factor, float64(24*time.Hour)))
		case g.rnd.happens(f.fails):
			out = outcome{f.failure.http, f.failure.grpc, f.failure}
		}
	}
	return end, out
}

// FaultError reports which of Config.Faults cannot be injected.
type FaultError struct {
	Index int
	Err   error
}

func (e *FaultError) Error() string { return fmt.Sprintf("fault %d: %v", e.Index+1, e.Err) }
func (e *FaultError) Unwrap() error { return e.Err }

// injectAll injects the faults. It rolls out all new versions first, because a fault in a region also
// affects their pods.
func (g *Generator) injectAll() error {
	targets := make([][]*operation, len(g.cfg.Faults))
	for i := range g.cfg.Faults {
		f := &g.cfg.Faults[i]
		err := f.check()
		if err == nil {
			targets[i], err = g.top.operationsOf(f)
		}
		if err != nil {
			return &FaultError{i, err}
		}
		g.rollOut(targets[i][0].service, f)
	}
	for i, ops := range targets {
		if err := g.inject(&g.cfg.Faults[i], ops); err != nil {
			return &FaultError{i, err}
		}
	}
	return nil
}

// inject attaches a fault to operations of one service.
func (g *Generator) inject(f *Fault, ops []*operation) error {
	in := &injected{period: periodOf(f), factor: f.Factor, fails: chanceOf(f.Share)}
	if f.Region != "" && !slices.Contains(regionNames, strings.ToLower(f.Region)) {
		return noSuch("region", f.Region, regionNames)
	}
	if f.Version != "" || f.Region != "" || f.Pod != 0 {
		for i := range g.pods {
			if p := &g.pods[i]; p.service == ops[0].service && f.allows(p.node) && (f.Version == "" || f.Version == p.version) {
				in.pods = append(in.pods, int32(i))
			}
		}
		if in.pods == nil {
			return errors.New("no pod has all of this version, region and number: leave one of them out")
		}
	}
	switch f.Kind {
	case Deploy:
		return nil
	case Errors:
		in.failure = injectedFailure(&g.top.services[ops[0].service], f)
	}
	for _, op := range ops {
		op.injected = append(op.injected, in)
	}
	return nil
}

// allows reports whether the pod on a node matches the fault's region and pod number.
func (f *Fault) allows(node int32) bool {
	return (f.Pod == 0 || f.Pod == int(node)+1) && (f.Region == "" || strings.EqualFold(f.Region, regionNames[regionOf[node]]))
}

func injectedFailure(svc *service, f *Fault) *failure {
	kind, message, http, grpc := "IllegalStateError", "no signing key {hex:8} in the key store", uint16(500), uint8(grpcInternal)
	if f.Dependency != "" {
		kind, message, http, grpc = "ConnectionError", "connection refused after {n:900} ms", 503, grpcUnavailable
	}
	kind = cmp.Or(f.Exception, kind)
	if f.Message == "" {
		return thrown(svc, kind, message, http, grpc)
	}
	return newFault(kind, f.Message, http, grpc).throws(svc, plain("exception.message", f.Message))
}

// operationsOf returns the operations that a fault selects. There is at least one, and all belong to one
// service.
func (t *topology) operationsOf(f *Fault) ([]*operation, error) {
	// Skip calls to other services: their faults are injected on the server side.
	ops := slices.DeleteFunc(slices.Clone(t.operations), func(op *operation) bool { return op.target != nil })
	narrow := func(what, want string, nameOf func(*operation) string, short func(string) string) error {
		var names []string
		ops = slices.DeleteFunc(ops, func(op *operation) bool {
			name := nameOf(op)
			if name == "" {
				return true
			}
			names = append(names, name)
			return !strings.EqualFold(name, want) && !strings.EqualFold(short(name), want)
		})
		if len(ops) == 0 {
			return noSuch(what, want, names)
		}
		return nil
	}
	if f.Service != "" || f.Dependency == "" {
		if err := narrow("service", f.Service, func(op *operation) string { return t.services[op.service].name }, strings.TrimSpace); err != nil {
			return nil, err
		}
	}
	if f.Dependency != "" {
		label := func(host string) string { return strings.TrimSuffix(host, ".data.svc") }
		if err := narrow("dependency", f.Dependency, func(op *operation) string { return op.dependency }, label); err != nil {
			return nil, err
		}
	}
	if f.Operation != "" {
		method := func(name string) string {
			if _, m, ok := strings.Cut(name, "/"); ok && !strings.Contains(name, " ") {
				return m
			}
			return name
		}
		err := narrow("operation", f.Operation, func(op *operation) string { return op.name }, method)
		return ops, err
	}
	if f.Dependency == "" {
		ops = slices.DeleteFunc(ops, func(op *operation) bool { return !t.isEntry(op) })
	}
	return ops, nil
}

// isEntry reports whether an operation is an entry point of its service.
func (t *topology) isEntry(op *operation) bool {
	return op.kind == kindServer || op.kind == kindConsumer || slices.ContainsFunc(t.roots, func(r root) bool { return r.op == op })
}

func noSuch(what, name string, names []string) error {
	names = slices.Compact(slices.Sorted(slices.Values(names)))
	switch {
	case len(names) == 0:
		return fmt.Errorf("%s=%s: this service has none", what, name)
	case name == "":
		return fmt.Errorf("names no dependency and no %s; there are: %s", what, strings.Join(names, ", "))
	}
	return fmt.Errorf("no %s %q; there are: %s", what, name, strings.Join(names, ", "))
}

// Target is something that a Fault can select: an entry operation of a service, or a dependency.
type Target struct{ Service, Operation, Dependency string }

// Targets returns all targets in a stable order.
func Targets() (all []Target) {
	t := newTopology()
	for _, op := range t.operations {
		target := Target{Service: t.services[op.service].name, Dependency: op.dependency}
		if t.isEntry(op) {
			target.Operation = op.name
		}
		if (target.Operation != "" || target.Dependency != "") && !slices.Contains(all, target) {
			all = append(all, target)
		}
	}
	return all
}
