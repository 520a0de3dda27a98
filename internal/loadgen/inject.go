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

// injected is a Fault that is attached to operations. effects.go applies it.
type injected struct {
	period
	*Fault
	truth    *Truth
	pods     []int32      // the affected pods; nil means all
	customer uint32       // 0 means all
	entries  []*operation // of NPlusOne: the requests that make more calls
	fails    chance
	outcome  outcome // of the calls that fail or are rejected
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
		if err == nil && f.isOfPlace() {
			continue
		}
		if err == nil {
			targets[i], err = g.top.operationsOf(f)
		}
		if err != nil {
			return &FaultError{i, err}
		}
		g.rollOut(targets[i][0].service, f)
	}
	g.truths, g.rejections = make([]Truth, len(targets)), map[uint16]clientFailures{}
	for i, ops := range targets {
		inject := g.inject
		if g.cfg.Faults[i].isOfPlace() {
			inject = g.injectInPlace
		}
		err := inject(&g.cfg.Faults[i], ops, &g.truths[i])
		if err == nil && g.top.fallsSilent() {
			err = errors.New("leaves no traffic at all: give one of the faults an end, with until")
		}
		if err != nil {
			return &FaultError{i, err}
		}
	}
	return nil
}

// fallsSilent reports whether faults without an end stop the traffic of all roots. The generator would then
// never return another request.
func (t *topology) fallsSilent() bool {
	stopped := func(op *operation, kinds ...FaultKind) bool {
		return op != nil && slices.ContainsFunc(op.injected, func(in *injected) bool {
			return slices.Contains(kinds, in.Kind) && in.Until.IsZero() && in.truth.Place == ""
		})
	}
	return !slices.ContainsFunc(t.roots, func(r root) bool { return !stopped(r.op, Silent, Down) && !stopped(t.behind(r.op), Silent) })
}

// inject attaches a fault whose targets are some operations of one service.
func (g *Generator) inject(f *Fault, ops []*operation, truth *Truth) (err error) {
	in := &injected{period: periodOf(f), Fault: f, truth: truth, fails: chanceOf(f.Share)}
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
	if (f.Customer != "" || f.MinPages != 0) && g.top.fleet != Mesh {
		return errors.New("only the fleet mesh has customers and pages")
	}
	if f.Customer != "" {
		if in.customer, err = customerNumber(f.Customer); err != nil {
			return err
		}
	}
	switch f.Kind {
	case Errors:
		in.outcome = injectedFailure(&g.top.services[ops[0].service], f).outcome()
	case Retries:
		in.outcome = thrown(&g.top.services[ops[0].service], "OverloadedError", "too many requests in flight, try again", 503, grpcUnavailable).outcome()
		in.outcome.attempts = uint8(f.Attempts)
	case Status:
		var failures clientFailures
		in.outcome, failures.call, failures.rpc = rejection(f.Code)
		g.rejections[in.outcome.http] = failures
	case NPlusOne:
		in.entries = ops
	}
	places, err := g.top.placesOf(f, ops)
	if err != nil {
		return err
	}
	for _, op := range places {
		op.injected = append(op.injected, in)
	}
	*truth = g.truthOf(in, ops, places)
	return nil
}

// placesOf returns the operations at which a fault with some targets takes effect.
func (t *topology) placesOf(f *Fault, targets []*operation) ([]*operation, error) {
	switch {
	case f.Kind == Deploy:
		return nil, nil
	case f.Kind == NPlusOne:
		return t.repeatedCalls(f, targets)
	case f.Kind != Down && f.Kind != Delay || f.Dependency != "":
		return targets, nil
	}
	var places []*operation
	var callers []string
	for _, op := range t.operations {
		if !op.sameNode && slices.Contains(targets, op.callee) {
			caller := t.services[op.caller].name
			if callers = append(callers, caller); f.Caller == "" || strings.EqualFold(f.Caller, caller) {
				places = append(places, op)
			}
		}
	}
	switch {
	case f.Caller != "" && places == nil:
		return nil, noSuch("caller", f.Caller, callers)
	case f.Kind == Delay && places == nil:
		return nil, errors.New("no other service calls this: choose one that is called, or a dependency")
	case f.Kind == Down && f.Caller == "":
		for _, op := range targets {
			if op.kind == kindConsumer || t.isRoot(op) {
				places = append(places, op)
			}
		}
	}
	return places, nil
}

// repeatedCalls returns the client operations under some entry operations that an NPlusOne fault repeats.
func (t *topology) repeatedCalls(f *Fault, entries []*operation) (calls []*operation, err error) {
	var known []string
	for _, op := range callsUnder(entries) {
		name := "dependency=" + op.dependency
		if op.callee != nil {
			name = "callee=" + t.services[op.callee.service].name
		}
		known = append(known, name)
		if strings.EqualFold(name, "callee="+f.Callee) || strings.EqualFold(name, "dependency="+f.Dependency) || strings.EqualFold(name, "dependency="+f.Dependency+dataSuffix) {
			calls = append(calls, op)
		}
	}
	switch {
	case known == nil:
		return nil, errors.New("this makes no calls: choose another service or operation")
	case calls == nil:
		return nil, fmt.Errorf("say which calls are repeated, with one of: %s", strings.Join(slices.Compact(slices.Sorted(slices.Values(known))), ", "))
	}
	return calls, nil
}

// callsUnder returns the client operations that some operations reach within their service.
func callsUnder(ops []*operation) (calls []*operation) {
	for _, op := range ops {
		for _, st := range op.steps {
			below := []*operation{st.op}
			if st.op.kind != kindClient {
				below = callsUnder(below)
			}
			for _, call := range below {
				if !slices.Contains(calls, call) {
					calls = append(calls, call)
				}
			}
		}
	}
	return calls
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
	dependency := f.Dependency
	if f.Kind == NPlusOne { // its targets are the requests that make the calls
		dependency = ""
	}
	if f.Service != "" || dependency == "" {
		if err := narrow("service", f.Service, func(op *operation) string { return t.services[op.service].name }, strings.TrimSpace); err != nil {
			return nil, err
		}
	}
	if dependency != "" {
		label := func(host string) string { return strings.TrimSuffix(host, dataSuffix) }
		if err := narrow("dependency", f.Dependency, func(op *operation) string { return op.dependency }, label); err != nil {
			return nil, err
		}
	}
	if dependency == "" && (f.Operation == "" || f.Kind != Slow && f.Kind != Errors && f.Kind != Creep) {
		if ops = slices.DeleteFunc(ops, func(op *operation) bool { return !t.isTarget(op, f.Kind) }); len(ops) == 0 {
			return nil, fmt.Errorf("service=%s has nothing that %s applies to: lag needs a consumer, status a server, and retries a server with callers", f.Service, f.Kind)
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
	return ops, nil
}

// dataSuffix ends the addresses of databases and caches.
const dataSuffix = ".data.svc"

// isTarget reports whether an operation is an entry point of its service that a kind of fault applies to.
func (t *topology) isTarget(op *operation, kind FaultKind) bool {
	switch kind {
	case Lag:
		return slices.Contains(t.consumers, op)
	case Status:
		return op.kind == kindServer
	case Retries:
		return op.kind == kindServer && !t.isRoot(op)
	}
	return op.kind == kindServer || op.kind == kindConsumer || t.isRoot(op)
}

// isRoot reports whether an operation starts traces.
func (t *topology) isRoot(op *operation) bool {
	return slices.ContainsFunc(t.roots, func(r root) bool { return r.op == op }) || slices.ContainsFunc(t.jobs, func(j job) bool { return j.op == op })
}

// behind returns the operation to which a gateway's operation forwards, or nil for other operations.
func (t *topology) behind(op *operation) *operation {
	if !t.services[op.service].gateway {
		return nil
	}
	return op.steps[0].op.callee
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
