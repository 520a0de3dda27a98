package releasecheck

import (
	"cmp"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	read "github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/internal/loadgen/harmless"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
)

// layer is a span without its place in a trace.
type layer spans.Span

func newLayer(name string, kind ptrace.SpanKind, attributes spans.Attributes) layer {
	return layer{Service: "shop", Name: name, Kind: kind, Duration: 20 * time.Millisecond, Attributes: attributes}
}

func (l layer) failing() layer {
	l.Status = ptrace.StatusCodeError
	return l
}

func (l layer) saying(message string) layer {
	l.Message = message
	return l.failing()
}

func (l layer) taking(d time.Duration) layer {
	l.Duration = d
	return l
}

func (l layer) with(key string, value any) layer {
	l.Resource = spans.Attributes{key: value}
	return l
}

func sidecar(namespace, revision, flags string) layer {
	l := newLayer("shop:80/*", ptrace.SpanKindServer, spans.Attributes{"component": "proxy", "response_flags": flags,
		"istio.namespace": namespace, "istio.canonical_revision": revision})
	l.Service += "." + namespace
	return l
}

// flow is so many traces a minute, in which each layer is the child of the one before. Sidecars get no version.
// A layer without a service is not sent.
type flow struct {
	version   string
	perMinute int
	layers    []layer
}

func of(version string, perMinute int, layers ...layer) flow { return flow{version, perMinute, layers} }

// add adds a flow to the minutes [from, to).
func (s *site) add(from, to int, f flow) {
	for n := range (to - from) * f.perMinute {
		s.traces++
		for depth, l := range f.layers {
			l.Trace = spans.TraceID(s.traces)
			l.Parent = spans.ID(uint64(depth))
			l.ID = spans.ID(uint64(depth + 1))
			l.Start = minute(from).Add(time.Minute * time.Duration(n) / time.Duration(f.perMinute)).Add(time.Millisecond)
			if l.Service == "shop" {
				l.Version = f.version
			}
			if l.Service != "" {
				s.batch.Join(spans.Span(l))
			}
		}
	}
}

// found returns the number of spans that the query of a reason finds in the time of the version.
func (s *site) found(q Querier, a *Answer, r Reason) (n int) {
	reader := read.Reader{Source: q, Tenant: tenant.Single}
	got, err := reader.First(s.Context(), read.Selection{Query: r.Query, Within: a.Version.measured.within(), Page: 1000, SpansOfTrace: 10})
	if err != nil {
		s.Fatal(err)
	}
	for _, trace := range got.Traces {
		for _, set := range trace.Spansets {
			n += len(set.Spans)
		}
	}
	return n
}

func TestLikeWithLike(t *testing.T) {
	const server = ptrace.SpanKindServer
	get := newLayer("GET /cart", server, nil)
	cold := newLayer("GET /cart", server, spans.Attributes{"faas.coldstart": true}).taking(time.Second)
	probe := newLayer("GET /cart", server, spans.Attributes{"user_agent.original": "kube-probe/1.33"})
	ping := newLayer("PING", ptrace.SpanKindClient, nil)
	wait := newLayer("receive", ptrace.SpanKindConsumer, spans.Attributes{"messaging.operation.type": "receive"})
	process := newLayer("process", ptrace.SpanKindConsumer, nil)
	post := newLayer("POST /graphql", server, spans.Attributes{"http.route": "/graphql", httpStatus: 200})
	query := newLayer("query Cart", ptrace.SpanKindInternal, spans.Attributes{"graphql.operation.type": "query"})
	resolver := newLayer("graphql.resolve cart", ptrace.SpanKindInternal, spans.Attributes{"graphql.field.name": "cart", "graphql.field.path": "cart"})
	proxy := func(revision string) layer { return sidecar("prod", revision, "-") }
	reply := func(revision string) layer { return sidecar("prod", revision, "UF").failing() }
	inStaging := get.with("k8s.namespace.name", "staging")
	inProd := get.with("k8s.namespace.name", "prod")
	disputed := func(namespaces ...any) layer { return get.with("k8s.namespace.name", namespaces) } // as merged copies have it
	live := get.with("deployment.environment.name", "live")
	trial := get.with("deployment.environment.name", "trial")
	const hash = "k8s.replicaset.name"
	stable := get.with(hash, "1")
	canary := get.with(hash, "2")
	badInStaging := []flow{of("1", 30, proxy("1"), inProd), of("2", 30, proxy("2"), inProd),
		of("1", 30, sidecar("staging", "1", "-"), inStaging), of("2", 9, sidecar("staging", "2", "-").failing(), inStaging.failing())}
	for name, c := range map[string]struct {
		flows                  []flow
		service, by, namespace string
		environment            *string
		want, says             string
		// earlier has the flows of the ten minutes before.
		earlier []flow
		// once has the flows of one minute.
		once []flow
		// counted is the number of spans a minute to which the first reason leads.
		counted int
	}{
		"probes alone":   {want: "unknown of data", flows: []flow{of("1", 5, get), of("1", 50, probe), of("2", 50, probe)}},
		"failing probes": {want: "unknown of errors", says: "100 % of the probes do not succeed", flows: []flow{of("1", 30, get), of("2", 30, get), of("2", 30, probe.saying("not ready"), ping.saying("no pool"))}},
		"a new error beside probes": {want: "fail of exceptions", counted: 5,
			flows: []flow{of("1", 30, get), of("2", 30, get), of("2", 5, get, ping.saying("no pool")), of("2", 9, probe, ping.saying("no pool"))}},
		"probes hide no failures": {want: "fail of errors", counted: 5, flows: []flow{of("1", 30, get), of("1", 5, probe.failing()), of("2", 5, get.failing()), of("2", 1, probe.failing())}},

		"more cold starts":   {want: "pass", flows: []flow{of("1", 60, get), of("1", 1, cold), of("2", 30, get), of("2", 6, cold)}},
		"slower cold starts": {want: "fail of latency", counted: 5, flows: []flow{of("1", 30, get), of("1", 5, cold), of("2", 30, get), of("2", 5, cold.taking(5*time.Second))}},
		"slower warm calls":  {want: "fail of latency", counted: 9, flows: []flow{of("1", 9, get), of("1", 5, cold), of("2", 9, get.taking(time.Second)), of("2", 5, cold)}},

		"longer waits":       {want: "pass", flows: []flow{of("1", 60, wait, process), of("2", 30, wait.taking(2*time.Second), process)}},
		"failing waits":      {want: "fail of errors", counted: 9, flows: []flow{of("1", 30, wait, process), of("2", 30, wait, process), of("2", 9, wait.failing())}},
		"only failing waits": {want: "fail of errors", counted: 9, flows: []flow{of("1", 30, wait, process), of("2", 9, wait.failing())}},
		"only waits":         {want: "unknown of data", flows: []flow{of("1", 30, wait, process), of("2", 30, wait)}},

		"GraphQL fails": {want: "fail of errors", counted: 9, flows: []flow{of("1", 30, post, query), of("2", 9, post, query), of("2", 9, post, query.failing())}},
		"more resolvers fail": {want: "fail of errors", counted: 9, flows: []flow{
			of("1", 30, post, query, resolver), of("1", 1, post, query, resolver.failing()), of("2", 30, post, query, resolver), of("2", 9, post, query, resolver.failing())}},
		"more calls fail before GraphQL": {want: "fail of errors", counted: 9,
			flows: []flow{of("1", 30, post, query), of("1", 1, post.failing()), of("2", 30, post, query), of("2", 9, post.failing())}},

		"only sidecars": {service: "shop.prod", want: "fail of errors", counted: 9, flows: []flow{of("", 30, proxy("1")), of("", 9, proxy("2").failing())}},
		"only sidecars know the version": {want: "fail of errors", counted: 9,
			flows: []flow{of("", 30, proxy("1"), get), of("", 9, proxy("2").failing(), get.failing())}},
		"by a span attribute": {by: "istio.canonical_revision", want: "pass", flows: []flow{of("a", 30, proxy("1"), get), of("a", 30, proxy("2"), get)}},
		"by one with its scope": {by: "span.istio.canonical_revision", want: "fail of latency", counted: 9,
			flows: []flow{of("a", 30, proxy("1"), get), of("b", 9, proxy("2").taking(time.Second), get)}},
		"the application is down": {want: "fail of errors", counted: 9, flows: []flow{of("1", 30, proxy("1"), get), of("2", 9, reply("2"))}},
		"it is down more often": {want: "fail of errors", counted: 9,
			flows: []flow{of("1", 30, proxy("1"), get), of("1", 1, reply("1")), of("2", 30, proxy("2"), get), of("2", 9, reply("2"))}},
		"it is down as often": {want: "pass", flows: []flow{of("1", 60, proxy("1"), get), of("1", 1, reply("1")), of("2", 60, proxy("2"), get), of("2", 1, reply("2"))}},
		"it hangs": {want: "fail of errors", counted: 9,
			flows: []flow{of("1", 30, proxy("1"), get), of("2", 30, proxy("2"), get), of("2", 9, sidecar("prod", "2", "UT").failing())}},
		"one of the versions is down": {want: "unknown of data",
			flows: []flow{of("1", 30, proxy("latest"), get), of("2", 30, proxy("latest"), get), of("2", 9, reply("latest"))}},

		"sidecars without the environment": {environment: new("live"), want: "fail of errors", counted: 9,
			flows: []flow{of("1", 30, proxy("1"), live), of("2", 30, proxy("2"), live), of("2", 9, reply("2"))}},
		"a stray span": {environment: new("live"), want: "fail of errors", counted: 9, once: []flow{of("2", 1, trial)},
			flows: []flow{of("1", 30, proxy("1"), live), of("2", 30, proxy("2"), live), of("2", 9, reply("2"))}},
		"it is down in one of two environments": {environment: new("live"), want: "unknown of data", says: "no environment",
			flows: []flow{of("1", 30, proxy("1"), live), of("2", 30, proxy("2"), live), of("2", 9, proxy("2"), trial), of("2", 9, reply("2"))}},
		"failures in another environment": {environment: new("live"), want: "pass",
			flows: []flow{of("1", 30, proxy("1"), live), of("2", 30, proxy("2"), live), of("2", 9, proxy("2").failing(), trial.saying("no pool"))}},
		"calls in another environment": {environment: new("live"), want: "unknown of data", flows: []flow{of("1", 30, trial), of("2", 30, trial)}},

		"the new pods are down": {by: hash, namespace: "prod", want: "fail of errors", counted: 9,
			flows: []flow{of("a", 30, proxy("a"), stable), of("b", 30, proxy("b"), canary), of("b", 9, reply("b"))}},
		"the old pods are down": {by: hash, want: "pass", says: "against 25 %",
			flows: []flow{of("a", 30, proxy("a"), stable), of("b", 30, proxy("b"), canary), of("a", 10, reply("a"))}},
		"pods share a version": {by: hash, want: "unknown of data",
			flows: []flow{of("a", 30, proxy("a"), stable), of("a", 30, proxy("a"), canary), of("a", 9, reply("a"))}},
		"pods share a revision": {by: hash, want: "unknown of data",
			flows: []flow{of("a", 30, proxy("a"), stable), of("b", 30, proxy("a"), canary), of("b", 9, reply("a"))}},

		"GraphQL fails without a version": {want: "unknown of data", says: "in the application", earlier: []flow{of("", 30, proxy("1"), post, query)},
			flows: []flow{of("", 30, proxy("1"), post, query), of("", 30, proxy("2"), post, query.failing())}},
		"messages fail without a version": {want: "unknown of data", says: "in the application",
			flows: []flow{of("", 30, proxy("1"), get), of("", 30, proxy("2"), get), of("", 9, process.failing())}},
		"as many failed before": {want: "pass", earlier: []flow{of("", 60, proxy("1"), get), of("", 9, process.failing())},
			flows: []flow{of("", 30, proxy("1"), get), of("", 30, proxy("2"), get), of("", 9, process.failing())}},
		"sidecars show whose failures they are": {want: "pass",
			flows: []flow{of("", 30, proxy("1"), get), of("", 30, proxy("2"), get), of("", 9, proxy("1").failing(), get.failing())}},

		"by the name of the healthy sidecar": {service: "shop.prod", want: "pass", flows: badInStaging},
		"by the name of the failing sidecar": {service: "shop.staging", want: "fail of errors", counted: 9, flows: badInStaging},

		"calls in another namespace":    {namespace: "prod", want: "unknown of data", flows: []flow{of("1", 30, get), of("2", 30, inStaging)}},
		"failures in another namespace": {namespace: "prod", want: "pass", flows: []flow{of("1", 30, get), of("2", 30, get), of("2", 9, inStaging.saying("no pool"))}},
		"copies disagree in the namespace": {namespace: "prod", want: "fail of errors", counted: 9, flows: []flow{of("1", 30, disputed("prod")),
			of("2", 30, disputed("prod")), of("2", 9, disputed("dev", "prod").failing()), of("2", 5, disputed("staging").failing())}},
		"sidecars in two namespaces": {namespace: "prod", want: "fail of errors", counted: 9,
			flows: []flow{of("", 30, proxy("1")), of("", 9, reply("2")), of("", 5, sidecar("staging", "2", "UF").failing())}},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			for _, f := range c.earlier {
				s.add(0, 10, f)
			}
			for _, f := range c.once {
				s.add(15, 16, f)
			}
			for _, f := range c.flows {
				s.add(10, 20, f)
			}
			q := s.querier()
			a := s.ask(q, 20, func(r *Request) {
				r.Service.Name = cmp.Or(c.service, r.Service.Name)
				r.By = cmp.Or(c.by, r.By)
				r.K8sNamespace = c.namespace
				r.Environment = c.environment
			})
			if !strings.HasPrefix(describe(a), c.want) || !strings.Contains(a.Reasons[0].Text, c.says) {
				t.Fatalf("%s, want %s: %+v", describe(a), c.want, a.Reasons)
			}
			if a.Verdict != Fail {
				return
			}
			if n := s.found(q, a, a.Reasons[0]); n != 8*c.counted {
				t.Errorf("%d spans, want %d: %+v", n, 8*c.counted, a.Reasons[0])
			}
		})
	}
}

// canaryMinutes is the length of the traffic of canaryPushes, and canaryFrom the minute in which version 2 starts.
const (
	canaryMinutes = 20
	canaryFrom    = 8
)

// canaryPushes returns the traffic of a canary. Every fourth of its calls is like odd.
func canaryPushes(t *testing.T, usual, odd layer) (pushes []harmless.Push) {
	s := newSite(t)
	for m := range canaryMinutes {
		s.batch = spans.New()
		s.add(m, m+1, of("1", 60, usual))
		if m >= canaryFrom {
			s.add(m, m+1, of("2", 45, usual))
			s.add(m, m+1, of("2", 15, odd))
		}
		pushes = append(pushes, harmless.Push{Received: minute(m + 1), OTLP: s.batch.OTLP()})
	}
	return pushes
}

func TestOrdinaryLifeChangesNoVerdict(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	answering := func(status int) layer {
		l := newLayer("GET /cart", ptrace.SpanKindServer, spans.Attributes{"http.request.method": "GET", "url.path": "/cart", httpStatus: status})
		return l.with("k8s.namespace.name", "prod")
	}
	get := answering(200)
	releases := map[string][]harmless.Push{
		"pass":            canaryPushes(t, get, get),
		"fail of errors":  canaryPushes(t, get, answering(500)),
		"fail of latency": canaryPushes(t, get, get.taking(300*time.Millisecond)),
	}
	all := harmless.Changes
	for round := range len(all) + effort.Rounds(t, 5, 15, 500) {
		o := harmless.Options{Seed: rng.Uint64(), CalmUntil: minute(canaryFrom)}
		o.Changes = []harmless.Change{all[rng.IntN(len(all))], all[rng.IntN(len(all))]}
		if round < len(all) {
			o.Changes = all[round : round+1]
		}
		for _, want := range []string{"pass", []string{"fail of errors", "fail of latency"}[rng.IntN(2)]} {
			s := changedSite(t, releases[want], o)
			if a := s.ask(s.querier(), canaryMinutes, nil); !strings.HasPrefix(describe(a), want) {
				t.Errorf("%v: %s, want %s: %+v", o.Changes, describe(a), want, a.Reasons)
			}
		}
	}
}

func changedSite(t *testing.T, pushes []harmless.Push, o harmless.Options) *site {
	result, err := harmless.Apply(pushes, o)
	if err != nil {
		t.Fatal(err)
	}
	var joined []byte // protobuf appends the lists of messages that follow each other
	for _, p := range result.Pushes {
		joined = append(joined, p.OTLP...)
	}
	traces, err := new(ptrace.ProtoUnmarshaler).UnmarshalTraces(joined)
	if err != nil {
		t.Fatal(err)
	}
	return &site{T: t, batch: spans.From(traces)}
}
