package harmless

import (
	"errors"
	"slices"
	"strings"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage/semconv"
)

// hopTime is how long a request or a response spends in a sidecar, at most.
const hopTime = 300 * time.Microsecond

var arrangements = []Change{SidecarsSameName, SidecarsOwnName, SidecarsOnly}

// mesh puts two spans into each HTTP or gRPC call between services:
//
//	caller's client span ─► outbound, of its sidecar ─► inbound, of the callee's sidecar ─► callee's server span
//
// They fit into the time that the network took. Envoy makes no span for what it sees only as a TCP stream, such as calls
// to databases, brokers and outside HTTPS servers.
type mesh struct {
	*traffic
	dice dice
	// arrangement is by the name of the service. A proxy has none.
	arrangement map[string]Change
	sidecarOf   func(*process) *process
	envoy       *scope
	// answered has the latest request that each address has received.
	answered map[address]*span
	added    []*span
}

// address is where a client sends a call.
type address struct{ environment, host, port, rpcService string }

func addSidecars(t *traffic, d dice) error {
	m := &mesh{traffic: t, dice: d, arrangement: map[string]Change{}, envoy: newScope("envoy"), answered: map[address]*span{}}
	m.sidecarOf = cached(m.newSidecar)
	m.divideServices()
	for _, s := range t.spans {
		switch {
		case needsSidecar(s):
			m.forward(s)
		case isCall(s) && s.hasFailed() && !hasAnswer(s):
			m.refuse(s)
		}
	}
	if len(m.added) == 0 {
		return errors.New("the traffic has no HTTP or gRPC server spans without a sidecar")
	}
	t.spans = append(t.spans, m.added...)
	m.removeApplications()
	return nil
}

// divideServices deals out the arrangements, the services with requests first, so that each arrangement gets some.
func (m *mesh) divideServices() {
	asked := m.options.among(arrangements)
	shuffle(m.dice, asked)
	for _, s := range slices.Concat(slices.Concat(m.requestsByService()...), m.spans) {
		if name := s.process.name(); m.arrangement[name] == "" && !s.isProxy() {
			m.arrangement[name] = asked[len(m.arrangement)%len(asked)]
			if m.arrangement[name] == SidecarsOnly && s.process.text("faas.name") != "" { // only its SDK tells a cold start from a fault
				m.arrangement[name] = SidecarsOwnName
			}
		}
	}
}

// needsSidecar is false for kubelet's probes, which Istio sends past Envoy.
func needsSidecar(s *span) bool {
	if !s.isRequest() || !s.isHTTP() && !s.isGRPC() {
		return false
	}
	hasSidecar := s.parent != nil && strings.HasPrefix(s.parent.text("upstream_cluster"), "inbound|")
	isKubelet := strings.HasPrefix(s.text(semconv.UserAgent...), "kube-probe/") ||
		s.parent == nil && strings.Contains(s.Name(), "grpc.health.v1.Health/")
	return !hasSidecar && !isKubelet
}

func isCall(s *span) bool {
	return s != nil && s.Kind() == ptrace.SpanKindClient && !s.isProxy() && (s.isHTTP() || s.isGRPC())
}

// hasAnswer reports whether a call has reached a server. Its other children may be a lookup and a connection.
func hasAnswer(call *span) bool {
	return slices.ContainsFunc(call.children, func(child *span) bool { return child.isServer() || child.process != call.process })
}

func addressOf(call *span) address {
	return address{call.process.environment(), call.text(semconv.CalledHost...), call.text(semconv.CalledPort...), call.text("rpc.service")}
}

// forward adds the spans above a request that has reached its application.
func (m *mesh) forward(request *span) {
	d := m.dice.ofSpan(request)
	before := hopTime
	after := hopTime
	if call := request.parent; call != nil {
		before = min(hopTime, max(0, request.start().Sub(call.start())/3))
		after = min(hopTime, max(0, call.end().Sub(request.end())/3))
	}
	parent := request.ParentSpanID()
	if call := request.parent; isCall(call) {
		m.answered[addressOf(call)] = request
		outbound := m.add(call, call.process, ptrace.SpanKindClient, call.start().Add(before), call.end().Add(-after), call.SpanID(), d)
		describeHop(outbound, call.process, request.process, call, replyTo(call))
		parent = outbound.SpanID()
	}
	inbound := m.add(request, request.process, ptrace.SpanKindServer, request.start().Add(-before), request.end().Add(after), parent, d)
	describeHop(inbound, request.process, request.process, request, replyTo(request))
	request.SetParentSpanID(inbound.SpanID())
	if request.Flags()&flagKnowsRemote != 0 {
		request.SetFlags(request.Flags() | flagRemote)
	}
}

// refuse adds the spans below a call whose application is down. Its sidecar still runs, and answers by itself.
func (m *mesh) refuse(call *span) {
	to := addressOf(call)
	last := m.answered[to]
	if last == nil || to.host == "" && to.rpcService == "" {
		return
	}
	d := m.dice.ofSpan(call)
	hop := min(hopTime, call.end().Sub(call.start())/5)
	outbound := m.add(call, call.process, ptrace.SpanKindClient, call.start().Add(hop), call.end().Add(-hop), call.SpanID(), d)
	describeHop(outbound, call.process, last.process, call, unavailable("-"))
	inbound := m.add(call, last.process, ptrace.SpanKindServer, outbound.start().Add(hop), outbound.end().Add(-hop), outbound.SpanID(), d)
	describeHop(inbound, last.process, last.process, call, unavailable("UF"))
}

// add adds a span of an application's sidecar. It arrives apart from the span that it accompanies, and has no flags.
func (m *mesh) add(beside *span, app *process, kind ptrace.SpanKind, start, end time.Time, parent pcommon.SpanID, d dice) *span {
	s := newSpan(origin{m.flushAfter(beside.push.received), m.sidecarOf(app), m.envoy}, kind, "", start, later(start, end))
	s.SetTraceID(beside.TraceID())
	s.SetSpanID(d.spanID())
	s.SetParentSpanID(parent)
	m.added = append(m.added, s)
	return s
}

// newSidecar returns the resource of an application's sidecar. By default it names neither a version nor a namespace.
func (m *mesh) newSidecar(app *process) *process {
	own := attributes{semconv.ServiceName: app.name() + "." + app.namespace(), "telemetry.sdk.name": "envoy", "telemetry.sdk.language": "cpp"}
	if m.arrangement[app.name()] == SidecarsSameName {
		for _, key := range []string{semconv.ServiceName, semconv.ServiceNamespace, semconv.ServiceVersion, instanceID} {
			own[key] = app.text(key)
		}
	}
	return app.neighbor(own)
}

// removeApplications leaves the services of SidecarsOnly without an SDK. They still pass the trace context on, so the
// nearest span that remains becomes the parent.
func (m *mesh) removeApplications() {
	isSilent := func(p *process) bool { return m.arrangement[p.name()] == SidecarsOnly }
	m.link()
	for _, s := range m.spans {
		for above := range s.ancestors() {
			if isSilent(s.process) || !isSilent(above.process) {
				break
			}
			s.SetParentSpanID(above.ParentSpanID())
		}
	}
	m.spans = slices.DeleteFunc(m.spans, func(s *span) bool { return isSilent(s.process) })
	m.records = slices.DeleteFunc(m.records, func(r *record) bool { return isSilent(r.process) })
}
