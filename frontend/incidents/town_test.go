package incidents

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	testspans "github.com/clewtrace/clew/storage/storagetest/spans"
)

// gone is the environment of a service that does not run.
const gone = "-"

// placement returns the environment in which a service answers a request at a minute. dice is uniform in [0, 1).
type placement func(service string, at, dice float64) string

func always(environment string) placement {
	return func(string, float64, float64) string { return environment }
}

// then places some services, or all, in another environment from a minute on.
func (p placement) then(from float64, environment string, services ...string) placement {
	return p.gradually(from, from, environment, services...)
}

// gradually is like then for replicas that move one by one between two minutes.
func (p placement) gradually(from, to float64, environment string, services ...string) placement {
	return func(service string, at, dice float64) string {
		if at >= from+dice*(to-from) && (len(services) == 0 || slices.Contains(services, service)) {
			return environment
		}
		return p(service, at, dice)
	}
}

// partly places a share of the replicas of a service in another environment.
func (p placement) partly(share float64, environment, only string) placement {
	return func(service string, at, dice float64) string {
		if service == only && dice < share {
			return environment
		}
		return p(service, at, dice)
	}
}

// town is traffic whose services can each be in any environment: web calls api, api calls store and sends a message
// to worker, and admin has users of its own. cron runs a job.
type town struct {
	in       placement
	from, to float64
	// entries are the services at which traces begin, if not web and admin. A feeder only sends messages to worker.
	entries []string
	// operation names the spans, if not their kind.
	operation string
	// hasLinks makes each message begin a trace, which links to the producer.
	hasLinks bool
	// hasMocks makes the calls to services that are gone succeed.
	hasMocks bool
	// perMinute is the rate of requests at each entry point, and jobEvery the minutes between runs. 0 means none.
	perMinute, jobEvery float64
	// failing fails in failingIn, or in any environment, from the minute failsFrom on.
	failing   string
	failingIn *string
	failsFrom float64
	// sidecarSuffix, if set, gives each server a sidecar without an environment, and ends the name of that.
	sidecarSuffix *string
	// onlySidecars leaves out the spans of the applications.
	onlySidecars bool
}

// townTrace builds one trace of a town.
type townTrace struct {
	*town
	rng   *rand.Rand
	batch *testspans.Batch
	id    [16]byte
	at    float64
	// sender is the span to which the trace links, or nil.
	sender *testspans.Span
}

func (w town) withLinks() town {
	w.hasLinks = true
	return w
}

func (s *shop) sendTowns(towns ...town) {
	if _, err := s.live.Append(s.spansOf(towns...).OTLP(), uint64(minute(48*60).UnixNano())); err != nil {
		s.t.Fatal(err)
	}
}

func (s *shop) spansOf(towns ...town) *testspans.Batch {
	batch := testspans.New()
	for i := range towns {
		w := &towns[i]
		rng := rand.New(rand.NewPCG(s.seed, uint64(i)))
		begin := func(service string, kind ptrace.SpanKind, at float64) {
			t := &townTrace{town: w, rng: rng, batch: batch, id: testspans.TraceID(rng.Uint64()), at: at}
			t.serve(service, kind, pcommon.SpanID{})
		}
		entries := w.entries
		if entries == nil {
			entries = []string{"web", "admin"}
		}
		for _, entry := range entries {
			kind := ptrace.SpanKindServer
			if entry == "worker" {
				kind = ptrace.SpanKindConsumer
			}
			for at := w.from + rng.ExpFloat64()/w.perMinute; at < w.to; at += rng.ExpFloat64() / w.perMinute {
				begin(entry, kind, at)
			}
		}
		for at := w.from + 0.5; w.jobEvery > 0 && at < w.to; at += w.jobEvery {
			begin("cron", ptrace.SpanKindInternal, at)
		}
	}
	return batch
}

// serve adds the spans of a service and of those behind it, and reports whether the call fails.
func (t *townTrace) serve(service string, kind ptrace.SpanKind, parent pcommon.SpanID) (fails bool) {
	environment := t.in(service, t.at, t.rng.Float64())
	if environment == gone {
		return !t.hasMocks
	}
	newSpan := func(kind ptrace.SpanKind, parent pcommon.SpanID, attributes testspans.Attributes) testspans.Span {
		span := testspans.Span{
			Trace: t.id, ID: testspans.ID(t.rng.Uint64()), Parent: parent, Service: service, Name: cmp.Or(t.operation, kind.String()), Kind: kind,
			Start: minute(t.at), Duration: 10 * time.Millisecond, Attributes: attributes,
		}
		if environment != "" {
			span.Resource = testspans.Attributes{"deployment.environment.name": environment}
		}
		return span
	}
	queue := testspans.Attributes{"messaging.system": "kafka", "messaging.destination.name": "orders"}
	own := newSpan(kind, parent, nil)
	fails = service == t.failing && t.at >= t.failsFrom && (t.failingIn == nil || *t.failingIn == environment)
	switch service {
	case "worker":
		own.Attributes = queue
	case "api", "feeder":
		send := newSpan(ptrace.SpanKindProducer, own.ID, queue)
		t.report(send)
		if t.hasLinks {
			message := *t
			message.id, message.sender = testspans.TraceID(t.rng.Uint64()), &send
			message.serve("worker", ptrace.SpanKindConsumer, pcommon.SpanID{})
		} else {
			t.serve("worker", ptrace.SpanKindConsumer, send.ID)
		}
	}
	if callee := map[string]string{"web": "api", "api": "store"}[service]; callee != "" {
		call := newSpan(ptrace.SpanKindClient, own.ID, testspans.Attributes{"server.address": callee})
		calleeFails := t.serve(callee, ptrace.SpanKindServer, call.ID)
		call.Status = testspans.ErrorIf(calleeFails)
		t.report(call)
		fails = fails || calleeFails
	}
	own.Status = testspans.ErrorIf(fails)
	if t.sidecarSuffix != nil && kind == ptrace.SpanKindServer {
		proxy := newSpan(kind, parent, testspans.Attributes{"component": "proxy", "istio.namespace": cmp.Or(meshNamespace(*t.sidecarSuffix), "shop")})
		proxy.Service += *t.sidecarSuffix
		proxy.Name = "ingress"
		proxy.Resource = nil
		proxy.Status = own.Status
		own.Parent = proxy.ID
		t.batch.Join(proxy)
	}
	t.report(own)
	return fails
}

// report adds a span of an application.
func (t *townTrace) report(span testspans.Span) {
	if t.onlySidecars {
		return
	}
	if added := t.batch.Join(span); t.sender != nil {
		link := added.Links().AppendEmpty()
		link.SetTraceID(t.sender.Trace)
		link.SetSpanID(t.sender.ID)
	}
}
