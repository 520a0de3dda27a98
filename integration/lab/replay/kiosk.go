package replay

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"
)

// The kiosk is the smallest system in which every drill can happen. Its few spans make a hundred seeds cheap.
//
//	gateway:  GET /items, POST /orders ─┬► catalog, in three pods ─► queue "orders" ─► mailer
//	partners: GET /stock ───────────────┘

// The services of the kiosk.
const (
	gateway  = "gateway"
	partners = "partners"
	catalog  = "catalog"
	mailer   = "mailer"
)

const (
	kioskEnvironment = "production"
	kioskQueue       = "orders"
	kioskPods        = 3
	kioskCustomers   = 40
	// usualFailures is the share of the requests that fail at any time.
	usualFailures = 0.003
	// hopTime is what a service or the network adds to a call.
	hopTime = time.Millisecond
)

// flow is the requests of one route.
type flow struct {
	entry, route string
	perSecond    float64
	median       time.Duration
	messages     int
}

// The gateway has a request a second. The partners keep the environment alive without it.
var (
	browsing   = flow{gateway, "GET /items", 0.6, 80 * time.Millisecond, 0}
	ordering   = flow{gateway, "POST /orders", 0.4, 120 * time.Millisecond, 1}
	usualFlows = []flow{browsing, ordering, {partners, "GET /stock", 0.1, 40 * time.Millisecond, 0}}
)

// request says what happens to one request. Drills change it before it becomes spans.
type request struct {
	at                     time.Time
	entry, route, customer string
	// backend is the service that the entry calls. If it is empty, the entry answers alone.
	backend, version string
	pod              int
	status           int
	took             time.Duration
	// messages are sent if the request succeeds.
	messages []delivery
	// stepIn is the service in which it begins with a step, and killed the one that never ends its server span.
	stepIn, killed string
	// unserved is set if the request never reaches the entry, and unsampled if its trace is dropped.
	unserved, unsampled bool
}

// delivery says what happens to a message. All attempts but the last fail.
type delivery struct {
	// took is added to the usual time of an attempt.
	wait, took time.Duration
	attempts   int
}

func (r *request) fails() bool { return r.status >= http.StatusInternalServerError }

// requests returns those of a period, at a multiple of the flow's rate.
func (f flow) requests(rng *rand.Rand, from, until time.Time, times float64) (all []*request) {
	next := func(at time.Time) time.Time {
		return at.Add(time.Duration(rng.ExpFloat64() / (f.perSecond * times) * 1e9))
	}
	for at := next(from); at.Before(until); at = next(at) {
		r := &request{
			at: at, entry: f.entry, route: f.route, customer: fmt.Sprint("c", rng.IntN(kioskCustomers)),
			backend: catalog, version: "1", pod: rng.IntN(kioskPods), status: http.StatusOK, took: about(rng, f.median),
		}
		if rng.Float64() < usualFailures {
			r.status = http.StatusInternalServerError
		}
		for range f.messages {
			r.messages = append(r.messages, delivery{wait: about(rng, 100*time.Millisecond), attempts: 1})
		}
		all = append(all, r)
	}
	return all
}

func about(rng *rand.Rand, median time.Duration) time.Duration {
	return time.Duration(float64(median) * math.Exp(0.4*rng.NormFloat64()))
}

// outcomes returns what became of the request at its entry, and of its messages.
func (r *request) outcomes() []outcome {
	all := []outcome{{entry: operation{r.entry, r.route}, at: r.at, took: r.took, failed: r.fails(), unserved: r.unserved}}
	for _, d := range r.sent() {
		all = append(all, outcome{entry: operation{mailer, kioskQueue}, at: r.at, wait: d.wait})
	}
	return all
}

func (r *request) sent() []delivery {
	if r.unserved || r.status != http.StatusOK {
		return nil
	}
	return r.messages
}

// pod is a process that sends spans.
type pod struct {
	service, version string
	number           int
}

// exporter turns requests into pushes.
type exporter struct {
	rng *rand.Rand
	// interval is the time between two pushes.
	interval time.Duration
	// arrival says when a span that ends at some time reaches Clew. It returns the zero time for one that is lost.
	arrival func(from pod, end time.Time) time.Time

	batches map[time.Time]*batch
	trace   pcommon.TraceID
	offset  int64
}

type batch struct {
	traces ptrace.Traces
	spans  map[pod]ptrace.SpanSlice
}

// pushes returns the spans of some requests, in the order of their arrival.
func (e *exporter) pushes(requests []*request) (pushes []Push, err error) {
	e.batches = map[time.Time]*batch{}
	for _, r := range requests {
		if !r.unserved && !r.unsampled {
			e.serve(r)
		}
	}
	delete(e.batches, time.Time{})
	for _, received := range slices.SortedFunc(maps.Keys(e.batches), time.Time.Compare) {
		otlp, err := new(ptrace.ProtoMarshaler).MarshalTraces(e.batches[received].traces)
		if err != nil {
			return nil, err
		}
		pushes = append(pushes, Push{Received: received, OTLP: otlp})
	}
	return pushes, nil
}

func (e *exporter) serve(r *request) {
	binary.BigEndian.PutUint64(e.trace[:], e.rng.Uint64())
	binary.BigEndian.PutUint64(e.trace[8:], e.rng.Uint64())
	entry := pod{service: r.entry, version: "1"}
	root := e.answer(r, entry, pcommon.SpanID{}, r.at, r.took+4*hopTime)
	if r.customer != "" {
		root.Attributes().PutStr("customer.id", r.customer)
	}
	if r.backend == "" {
		return
	}
	method, _, _ := strings.Cut(r.route, " ")
	call := e.add(entry, ptrace.SpanKindClient, method, root.SpanID(), r.at.Add(hopTime), r.took+2*hopTime)
	r.describe(call)
	call.Attributes().PutStr("server.address", r.backend)

	backend := pod{r.backend, r.version, r.pod}
	served := e.answer(r, backend, call.SpanID(), r.at.Add(2*hopTime), r.took)
	for _, d := range r.sent() {
		e.deliver(d, e.add(backend, ptrace.SpanKindProducer, "send "+kioskQueue, served.SpanID(), r.at.Add(r.took), hopTime))
	}
}

// answer adds the server span of a request in a pod, and its step.
func (e *exporter) answer(r *request, in pod, parent pcommon.SpanID, start time.Time, took time.Duration) ptrace.Span {
	var s ptrace.Span
	if r.killed == in.service {
		s = ptrace.NewSpan()
		s.SetSpanID(e.spanID())
	} else {
		s = e.add(in, ptrace.SpanKindServer, r.route, parent, start, took)
	}
	r.describe(s)
	if r.stepIn == in.service {
		e.add(in, ptrace.SpanKindInternal, "check session", s.SpanID(), start, hopTime/2)
	}
	return s
}

func (e *exporter) spanID() (id pcommon.SpanID) {
	binary.BigEndian.PutUint64(id[:], cmp.Or(e.rng.Uint64(), 1))
	return id
}

// describe sets the attributes and the status of an HTTP span.
func (r *request) describe(s ptrace.Span) {
	method, route, hasRoute := strings.Cut(r.route, " ")
	isClient := s.Kind() == ptrace.SpanKindClient
	s.Attributes().PutStr("http.request.method", method)
	s.Attributes().PutInt("http.response.status_code", int64(r.status))
	if hasRoute && !isClient {
		s.Attributes().PutStr("http.route", route)
	}
	if r.fails() || isClient && r.status >= http.StatusBadRequest {
		s.Status().SetCode(ptrace.StatusCodeError)
		s.Status().SetMessage(http.StatusText(r.status))
	}
}

func (e *exporter) deliver(d delivery, sent ptrace.Span) {
	const backOff = 300 * time.Millisecond
	e.offset++
	describe := func(s ptrace.Span, operation string) {
		s.Attributes().PutStr("messaging.system", "kafka")
		s.Attributes().PutStr("messaging.destination.name", kioskQueue)
		s.Attributes().PutStr("messaging.operation.type", operation)
		s.Attributes().PutInt("messaging.kafka.offset", e.offset)
	}
	describe(sent, "send")
	at := sent.EndTimestamp().AsTime().Add(d.wait)
	for left := d.attempts; left > 0; left-- {
		attempt := e.add(pod{service: mailer, version: "1"}, ptrace.SpanKindConsumer, "process "+kioskQueue, sent.SpanID(), at, d.took+about(e.rng, 30*time.Millisecond))
		describe(attempt, "process")
		if left > 1 {
			attempt.Status().SetCode(ptrace.StatusCodeError)
			attempt.Status().SetMessage("cannot render the receipt")
		}
		at = attempt.EndTimestamp().AsTime().Add(backOff)
	}
}

// add adds a span to the current trace.
func (e *exporter) add(p pod, kind ptrace.SpanKind, name string, parent pcommon.SpanID, start time.Time, took time.Duration) ptrace.Span {
	end := start.Add(took)
	received := end
	if e.arrival != nil {
		received = e.arrival(p, end)
	}
	if !received.IsZero() {
		received = received.Truncate(e.interval).Add(e.interval)
	}
	s := e.spansOf(p, received).AppendEmpty()
	s.SetTraceID(e.trace)
	s.SetSpanID(e.spanID())
	s.SetParentSpanID(parent)
	s.SetName(name)
	s.SetKind(kind)
	s.SetStartTimestamp(pcommon.NewTimestampFromTime(start))
	s.SetEndTimestamp(pcommon.NewTimestampFromTime(end))
	s.Attributes().EnsureCapacity(4)
	return s
}

func (e *exporter) spansOf(p pod, received time.Time) ptrace.SpanSlice {
	b := e.batches[received]
	if b == nil {
		b = &batch{traces: ptrace.NewTraces(), spans: map[pod]ptrace.SpanSlice{}}
		e.batches[received] = b
	}
	if _, ok := b.spans[p]; !ok {
		resource := b.traces.ResourceSpans().AppendEmpty()
		attributes := resource.Resource().Attributes()
		attributes.PutStr("service.name", p.service)
		attributes.PutStr("service.version", p.version)
		attributes.PutStr("k8s.pod.name", fmt.Sprintf("%s-%s-%d", p.service, p.version, p.number))
		attributes.PutStr("deployment.environment.name", kioskEnvironment)
		b.spans[p] = resource.ScopeSpans().AppendEmpty().Spans()
	}
	return b.spans[p]
}
