package instrumentation

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend/analysis/servicemap"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/integration/lab"
	"github.com/clewtrace/clew/internal/loadgen"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/redact"
)

const (
	server, client, internal = ptrace.SpanKindServer, ptrace.SpanKindClient, ptrace.SpanKindInternal
	ms                       = time.Millisecond
)

// site is a real ingester with a querier. Requests ask for the hour from start, at whose end it is now.
type site struct {
	*lab.Lab
	rng   *rand.Rand
	start time.Time
	ctx   context.Context
	q     Querier
	req   Request
}

func newSite(t *testing.T) *site {
	l, now := lab.New(t), time.Now().Truncate(time.Minute)
	s := &site{Lab: l, rng: rand.New(rand.NewPCG(testseed.New(t), 0)), start: now.Add(-time.Hour), ctx: t.Context(), q: l.Querier}
	s.req.Window = servicemap.NewWindow(s.start, now, now)
	return s
}

// span adds a span that starts some time after its parent, or else after s.start. Attributes are "key=value", and
// belong to the resource if the key begins with "service." or "k8s.".
func (s *site) span(parent *ptrace.Span, service string, kind ptrace.SpanKind, at, took time.Duration, attributes ...string) *ptrace.Span {
	span := spans.Span{
		Trace: spans.TraceID(s.rng.Uint64()), ID: spans.ID(s.rng.Uint64()), Service: service, Kind: kind, Name: "work",
		Start: s.start.Add(at), Duration: took, Attributes: spans.Attributes{}, Resource: spans.Attributes{"service.version": "1"},
	}
	if parent != nil {
		span.Trace, span.Parent, span.Start = parent.TraceID(), parent.SpanID(), parent.StartTimestamp().AsTime().Add(at)
	}
	for _, a := range attributes {
		key, value, _ := strings.Cut(a, "=")
		switch {
		case key == "name":
			span.Name = value
		case key == "scope":
			span.Scope = value
		case a == "service.version":
			delete(span.Resource, key)
		case strings.HasPrefix(key, "service.") || strings.HasPrefix(key, "k8s."):
			span.Resource[key] = value
		default:
			span.Attributes[key] = value
		}
	}
	return new(s.Next.Join(span))
}

// unsent returns a span that never arrives.
func (s *site) unsent(parent *ptrace.Span, at time.Duration) *ptrace.Span {
	next := s.Next
	s.Next = spans.New()
	span := s.span(parent, "", internal, at, 0)
	s.Next = next
	return span
}

// times calls f at n random times of a period that begins ten minutes after s.start.
func (s *site) times(n int, period time.Duration, f func(at time.Duration)) {
	for range n {
		f(10*time.Minute + time.Duration(s.rng.Int64N(int64(period))))
	}
}

func (s *site) about(d time.Duration) time.Duration {
	return d/2 + time.Duration(s.rng.Int64N(int64(d)))
}

// broken adds a call from web, and a root of pay that answers it.
func (s *site) broken(at time.Duration, called, served []string) (call, root *ptrace.Span) {
	took := s.about(40 * ms)
	return s.span(nil, "web", client, at, took+2*ms, called...), s.span(nil, "pay", server, at+ms, took, served...)
}

// visitors adds roots of pay that no span has caused, 100 a second.
func (s *site) visitors(attributes ...string) {
	s.times(2000, 20*time.Second, func(at time.Duration) { s.span(nil, "pay", server, at, s.about(40*ms), attributes...) })
}

func (s *site) check(service string) []Notice {
	s.Helper()
	s.req.Service.Name = service
	got, err := Check(s.ctx, s.q, tenant.Single, s.req)
	if err != nil {
		s.Fatal(err)
	}
	return got.Notices
}

func summary(notices []Notice) string {
	var lines []string
	for _, n := range notices {
		line := fmt.Sprintf("%s %d", n.Kind, n.Count)
		if n.Of > 0 {
			line += fmt.Sprintf("/%d", n.Of)
		}
		if n.Caller != "" {
			line += " " + n.Caller + ">" + n.Callee
		}
		if n.Sample {
			line += " sample"
		}
		lines = append(lines, line)
	}
	return strings.Join(lines, "; ")
}

// failing is a querier whose searches lack a block.
type failing struct{ Querier }

func (q failing) SearchTraceQL(ctx context.Context, id tenant.ID, r *traceql.SearchRequest) (*traceql.SearchAnswer, error) {
	got, err := q.Querier.SearchTraceQL(ctx, id, r)
	if err == nil {
		got.Failed = append(got.Failed, storage.FailedSource{Name: "a block"})
	}
	return got, err
}

func attrs(list ...string) []string { return list }

var (
	toPay = attrs("url.full=http://pay:8080/charge?id=7", "http.request.method=POST")
	atPay = attrs("url.path=/charge", "http.request.method=POST")
	chat  = attrs("gen_ai.operation.name=chat", "gen_ai.request.model=small")
	usage = attrs("gen_ai.usage.input_tokens=5", "gen_ai.usage.output_tokens=7")
)

// repeat returns a scene in which something happens n times within ten minutes.
func repeat(n int, f func(s *site, at time.Duration)) func(*site) {
	return func(s *site) { s.times(n, 10*time.Minute, func(at time.Duration) { f(s, at) }) }
}

func brokenBy(n int, called, served []string) func(*site) {
	return repeat(n, func(s *site, at time.Duration) { s.broken(at, called, served) })
}

var lostParents = repeat(7, func(s *site, at time.Duration) {
	parent := s.unsent(s.span(nil, "pay", server, at, 9*ms), ms)
	s.span(parent, "pay", internal, ms, ms)
	s.span(parent, "pay", client, ms, ms)
})

// passedOn has requests without a route, for each of which another service gets the same path, or else the given one.
func passedOn(other string, hasRoute bool) func(*site) {
	return repeat(4, func(s *site, at time.Duration) {
		for _, path := range []string{"/cart", "/orders", "/users"} {
			outer := s.span(nil, "pay", server, at, 9*ms, "name=handler", "http.request.method=GET", "url.path="+path)
			path = cmp.Or(other, path)
			served := attrs("name=GET", "http.request.method=GET", "url.path="+path)
			if hasRoute {
				served = append(served, "name=GET "+path, "http.route="+path)
			}
			s.span(outer, "shop", server, ms, 40*ms, served...)
		}
	})
}

// belowOneSpan has requests of a kind whose parent is still running.
func belowOneSpan(kind ptrace.SpanKind) func(*site) {
	return func(s *site) {
		launcher := s.unsent(nil, 0)
		s.times(30, 48*time.Minute, func(at time.Duration) {
			s.span(launcher, "pay", kind, at, ms, "http.request.method=GET", "http.route=/cart", "http.response.status_code=200")
		})
	}
}

func paths(list ...string) func(*site) {
	return func(s *site) {
		for _, path := range list {
			s.times(5, time.Minute, func(at time.Duration) { s.span(nil, "pay", server, at, ms, "url.path="+path) })
		}
	}
}

// scenes are planted faults, each followed by what looks like it and is healthy. want is about the service pay.
var scenes = []struct {
	name  string
	plant func(*site)
	want  string
}{
	{"a caller passes no context", brokenBy(30, toPay, atPay), "broken-context 30 web>pay"},
	{"to a name in a cluster", brokenBy(5, attrs("server.address=pay.shop.svc.cluster.local"), nil), "broken-context 5 web>pay"},
	{"to a peer service", brokenBy(9, attrs("peer.service=pay"), nil), "broken-context 9 web>pay"},
	{"to the address that the server has", brokenBy(9, attrs("net.peer.name=localhost", "net.peer.port=81"), attrs("http.host=localhost:81")), "broken-context 9 web>pay"},
	{"by gRPC to an IP address", brokenBy(9, attrs("rpc.system=grpc", "name=shop.Pay/Charge", "server.address=10.0.0.7"), attrs("rpc.system=grpc", "name=grpc.shop.Pay/Charge")), "broken-context 9 web>pay"},
	{"to a callee", repeat(8, func(s *site, at time.Duration) {
		s.span(nil, "pay", client, at, 9*ms, "server.address=ledger")
		s.span(nil, "ledger", server, at+ms, 7*ms)
	}), "broken-context 8 pay>ledger"},
	{"with nested clients, a connection and a clock that is behind", repeat(12, func(s *site, at time.Duration) {
		call := s.span(s.span(nil, "web", client, at, 40*ms, toPay...), "web", client, ms, 30*ms, toPay...)
		s.span(call, "web", internal, 0, ms, "name=tcp.connect")
		s.span(nil, "pay", server, at-2*ms, 28*ms, atPay...)
	}), "broken-context 12 web>pay"},
	{"among many visitors", func(s *site) {
		s.visitors(atPay...)
		s.times(40, 20*time.Second, func(at time.Duration) { s.broken(at, toPay, atPay) })
	}, "broken-context 40 web>pay"},
	{"in a tight loop", func(s *site) {
		for i := range time.Duration(300) {
			s.span(nil, "web", client, time.Minute+i*2*ms, 2*ms, toPay...)
			s.span(nil, "pay", server, time.Minute+i*2*ms+s.about(ms), ms/4, atPay...)
		}
	}, "broken-context 300 web>pay"},
	{"from two callers in tight loops", func(s *site) {
		for i := range time.Duration(600) {
			s.span(nil, []string{"pay", "web"}[i%2], client, time.Minute+i*2*ms, 2*ms, "peer.service=ledger")
			s.span(nil, "ledger", server, time.Minute+i*2*ms+s.about(ms), ms/4)
		}
	}, "broken-context 300 pay>ledger"},
	{"in some of its calls", func(s *site) {
		brokenBy(6, toPay, atPay)(s)
		s.times(200, 10*time.Minute, func(at time.Duration) {
			s.span(s.span(nil, "web", client, at, 9*ms, toPay...), "pay", server, ms, 7*ms, atPay...)
		})
	}, "broken-context 6 web>pay"},
	{"too few calls to tell", brokenBy(4, toPay, atPay), ""},
	{"an edge service", func(s *site) { s.visitors(atPay...) }, ""},
	{"slow calls to another party with the same name and path", func(s *site) {
		s.visitors(atPay...)
		s.times(100, 18*time.Second, func(at time.Duration) {
			s.span(nil, "web", client, at, s.about(300*ms), "url.full=https://pay.example.com/charge")
		})
	}, ""},
	{"calls whose answers a sampler has dropped", func(s *site) {
		s.visitors(atPay...)
		s.times(500, 20*time.Second, func(at time.Duration) { s.span(nil, "web", client, at, s.about(40*ms), toPay...) })
	}, ""},
	{"a busy proxy that passes on the path", func(s *site) {
		s.times(2000, 20*time.Second, func(at time.Duration) {
			took := s.about(200 * ms)
			s.span(s.span(nil, "pay", server, at, took+2*ms, atPay...), "pay", client, ms, took, "url.full=https://bank.example.com/charge")
		})
	}, ""},
	{"a webhook during a call", brokenBy(30, attrs("url.full=https://pay.example.com/charge"), attrs("url.path=/hook")), ""},
	{"another port of the host", brokenBy(30, attrs("server.address=localhost", "server.port=82"), attrs("http.host=localhost:81")), ""},
	{"a database with the service's name", brokenBy(30, attrs("server.address=pay", "db.system=redis"), nil), ""},
	{"a public endpoint", repeat(30, func(s *site, at time.Duration) {
		call, root := s.broken(at, toPay, atPay)
		link := root.Links().AppendEmpty()
		link.SetTraceID(call.TraceID())
		link.SetSpanID(call.SpanID())
	}), ""},

	{"parents are lost", lostParents, "missing-parent 14"},
	{"a service in between sends nothing", repeat(4, func(s *site, at time.Duration) {
		s.span(s.unsent(s.span(nil, "web", client, at, 30*ms), 5*ms), "pay", server, 5*ms, ms)
	}), "missing-parent 4"},
	{"a load balancer sends a context", repeat(11, func(s *site, at time.Duration) {
		s.span(s.span(s.unsent(nil, at), "pay", server, ms, 9*ms), "pay", internal, ms, ms)
	}), "untraced-caller 11"},
	{"and a callee's exporter drops the parent ID, with a clock that is behind", repeat(11, func(s *site, at time.Duration) {
		s.span(s.span(s.unsent(nil, at), "pay", server, ms, 9*ms), "ledger", server, -ms, ms).SetParentSpanID([8]byte{})
	}), "untraced-caller 11"},
	{"a second root has no missing parent", repeat(6, func(s *site, at time.Duration) {
		s.span(s.span(nil, "web", client, at, 9*ms, toPay...), "pay", server, ms, 7*ms, atPay...).SetParentSpanID([8]byte{})
	}), ""},
	{"parents are on their way", repeat(20, func(s *site, _ time.Duration) { s.span(s.unsent(nil, 56*time.Minute), "pay", internal, 0, ms) }), "no-requests 20"},
	{"jobs are still at work", repeat(20, func(s *site, at time.Duration) {
		job := s.unsent(nil, 0)
		s.span(job, "pay", internal, at, ms)
		s.span(job, "pay", internal, 58*time.Minute, ms)
	}), "no-requests 40"},
	{"connections are still open, as long as earlier ones", repeat(20, func(s *site, at time.Duration) {
		s.span(nil, "pay", server, -3*time.Hour, time.Hour)
		s.span(s.unsent(nil, at), "pay", internal, 0, ms)
	}), "no-requests 20"},
	{"parents began before the range, and are in another block", func(s *site) {
		var parents []*ptrace.Span
		for range 20 {
			parents = append(parents, s.span(nil, "web", client, -30*time.Minute, ms))
		}
		s.Push(tenant.Single, true)
		for _, parent := range parents {
			s.span(parent, "pay", server, 40*time.Minute, ms)
		}
	}, ""},
	{"a restart has lost a few parents", func(s *site) {
		s.visitors()
		s.visitors()
		s.times(3, time.Second, func(at time.Duration) { s.span(s.unsent(nil, at), "pay", internal, 0, ms) })
	}, ""},
	{"a block cannot be read", func(s *site) {
		lostParents(s)
		brokenBy(30, toPay, atPay)(s)
		s.q = failing{s.q}
	}, ""},

	{"requests lie below the span of a launcher", belowOneSpan(internal), "one-trace 30"},
	{"a context has leaked into the server", belowOneSpan(server), "one-trace 30"},
	{"a job calls many times in one trace", func(s *site) {
		job := s.span(nil, "web", internal, 0, time.Hour)
		s.times(30, time.Minute, func(at time.Duration) { s.span(s.span(job, "web", client, at, 9*ms), "pay", server, ms, ms) })
	}, ""},
	{"no span begins the work", repeat(15, func(s *site, at time.Duration) {
		s.span(s.span(s.span(nil, "web", client, at, 9*ms), "pay", internal, ms, 5*ms), "pay", internal, ms, ms)
	}), "no-requests 30"},
	{"only the database is instrumented", repeat(12, func(s *site, at time.Duration) {
		s.span(nil, "pay", client, at, ms, "db.system=sqlite")
	}), "no-requests 12"},
	{"a proxy's paths have routes behind it", passedOn("", true), ""},
	{"they have none there either", passedOn("", false), "one-operation 12/12"},
	{"only the callees of an application have routes", passedOn("/price", true), "one-operation 12/12"},
	{"paths have no routes", paths("/cart", "/orders/7", "/orders/8", "/users"), "one-operation 20/20"},
	{"they differ only by IDs", paths("/orders/7", "/orders/8", "/orders/9"), ""},
	{"one route has many paths", repeat(20, func(s *site, at time.Duration) {
		s.span(nil, "pay", server, at, ms, "http.route=/wiki/{page}", "url.path=/wiki/"+string(rune('a'+at%26)))
	}), ""},
	{"two server spans without flags", repeat(12, func(s *site, at time.Duration) {
		s.span(s.span(s.span(nil, "pay", server, at, 9*ms), "pay", internal, ms, 7*ms), "pay", server, ms, 5*ms)
	}), "counted-twice 12/24"},
	{"a service calls itself", repeat(12, func(s *site, at time.Duration) {
		s.span(s.span(s.span(nil, "pay", server, at, 9*ms), "pay", client, ms, 7*ms), "pay", server, ms, 5*ms)
	}), ""},
	{"a proxy tries twice", repeat(12, func(s *site, at time.Duration) {
		call := s.span(nil, "web", client, at, 9*ms)
		s.span(call, "pay", server, ms, 7*ms)
		s.span(call, "pay", server, 3*ms, ms)
	}), ""},

	{"some spans have no version", repeat(6, func(s *site, at time.Duration) {
		s.span(nil, "pay", server, at, ms, "service.version")
		s.span(nil, "pay", server, at, ms, "service.version=")
		s.span(nil, "pay", server, at, ms)
	}), "no-version 12/18"},
	{"the version is hidden from the user", repeat(6, func(s *site, at time.Duration) {
		s.span(nil, "pay", server, at, ms, "k8s.namespace.name=theirs")
		s.span(s.span(nil, "web", client, at, ms, "k8s.namespace.name=theirs"), "pay", server, 0, ms, "k8s.namespace.name=mine")
		s.ctx = redact.NewContext(s.ctx, redact.Parse("mine"))
	}), ""},
	{"a restricted user's own spans have no version", repeat(6, func(s *site, at time.Duration) {
		s.span(nil, "pay", server, at, ms, "k8s.namespace.name=theirs")
		s.span(nil, "pay", server, at, ms, "k8s.namespace.name=mine", "service.version")
		s.ctx = redact.NewContext(s.ctx, redact.Parse("mine"))
	}), "no-version 6/6"},
	{"the faults are those of another namespace", repeat(6, func(s *site, at time.Duration) {
		s.span(nil, "pay", server, at, ms, "service.namespace=shop")
		s.span(s.unsent(nil, at), "pay", client, 0, ms, append(attrs("service.namespace=bank", "service.version"), chat...)...)
		s.req.Service = traffic.Service{Namespace: "shop", Ambiguous: true}
	}), ""},

	{"streams have no usage", repeat(5, func(s *site, at time.Duration) {
		s.span(nil, "pay", client, at, ms, chat...)
		s.span(nil, "pay", client, at, ms, slices.Concat(chat, usage)...)
		s.span(nil, "web", client, at, ms, chat...)
	}), "no-usage 5/10"},
	{"failed calls have no usage", repeat(5, func(s *site, at time.Duration) {
		s.span(nil, "pay", client, at, ms, chat...).Status().SetCode(ptrace.StatusCodeError)
	}), ""},
	{"an agent in another service has the usage", repeat(5, func(s *site, at time.Duration) {
		agent := s.span(nil, "web", internal, at, 9*ms, append(attrs("gen_ai.operation.name=invoke_agent"), usage...)...)
		s.span(agent, "pay", client, ms, ms, chat...)
	}), ""},
	{"an agent is still running", func(s *site) { s.span(s.unsent(nil, 59*time.Minute), "pay", client, 0, ms, chat...) }, ""},

	{"a fleet is too large to search", func(s *site) {
		for i := range time.Duration(600) { // one a second
			s.span(s.unsent(nil, i*time.Second+ms), "pay", internal, 0, ms)
		}
		s.req.maxSpans = 90
	}, "no-requests 600; missing-parent 90 sample"},
	{"the tenant allows few results", func(s *site) {
		repeat(100, func(s *site, at time.Duration) { s.span(s.unsent(nil, at), "pay", internal, 0, ms) })(s)
		s.req.MaxTraces = 10
	}, "no-requests 100; missing-parent 40 sample"},
	{"the service stopped days before the end of a long range", func(s *site) {
		lostParents(s)
		later := s.start.Add(5 * 24 * time.Hour)
		s.req.Window = servicemap.NewWindow(s.start.Add(-30*24*time.Hour), later, later)
	}, "missing-parent 14"},
}

// checkScene plants some spans, and returns the notices of the service pay. They must have a summary.
func checkScene(t *testing.T, plant func(*site), want string) (*site, []Notice) {
	t.Helper()
	s := newSite(t)
	plant(s)
	s.Push(tenant.Single, s.rng.IntN(2) == 0)
	got := s.check("pay")
	if summary(got) != want {
		t.Fatalf("got %q, want %q", summary(got), want)
	}
	return s, got
}

func TestScenes(t *testing.T) {
	for _, scene := range scenes {
		t.Run(scene.name, func(t *testing.T) {
			_, got := checkScene(t, scene.plant, scene.want)
			for _, n := range got {
				if len(n.Examples) == 0 || !strings.HasPrefix(n.Title, fmt.Sprint(n.Count, " ")) || n.Harm == "" || n.Remedy == "" {
					t.Errorf("incomplete notice: %+v", n)
				}
			}
		})
	}
}

func TestServiceNames(t *testing.T) {
	s := newSite(t)
	want := map[string]string{
		"": "no-service-name 3/3", "unknown_service": "no-service-name 3/3", "unknown_service:node": "no-service-name 3/3",
		"unknown_services": "", `a "quoted" } \ name`: "",
	}
	for name := range want {
		s.times(3, time.Minute, func(at time.Duration) { s.span(nil, name, server, at, ms) })
	}
	s.Push(tenant.Single, false)
	for name, want := range want {
		if name == "" {
			name = "unknown-service"
		}
		got := s.check(name)
		if summary(got) != want || want != "" && len(got[0].Examples) != 1 {
			t.Errorf("%s: got %+v, want %q", name, got, want)
		}
	}
}

func TestExamplesAreTheHalvesOfOneRequest(t *testing.T) {
	s := newSite(t)
	answeredBy := map[string]string{}
	s.times(50, 10*time.Minute, func(at time.Duration) {
		call, root := s.broken(at, toPay, atPay)
		answeredBy[call.TraceID().String()] = root.TraceID().String()
	})
	s.Push(tenant.Single, true)
	for _, service := range []string{"web", "pay"} {
		got := s.check(service)
		if len(got) != 1 || answeredBy[got[0].Examples[0].TraceID] != got[0].Examples[1].TraceID {
			t.Errorf("%s: %+v", service, got)
		}
	}
}

func TestHealthyFleets(t *testing.T) {
	for _, fleet := range loadgen.Fleets {
		t.Run(string(fleet), func(t *testing.T) {
			s := newSite(t)
			cfg := loadgen.DefaultConfig()
			cfg.Fleet, cfg.Seed, cfg.Origin = fleet, s.rng.Uint64(), s.start.Add(20*time.Minute)
			cfg.Spans, cfg.SpansPerSecond, cfg.Assistant = 20_000, 500, true
			g, err := loadgen.New(cfg)
			if err != nil {
				t.Fatal(err)
			}
			for r, ok := g.Next(nil); ok; r, ok = g.Next(nil) {
				s.PushOTLP(tenant.Single, r.Body, false)
			}
			for service := range g.Services() {
				if got := summary(s.check(service)); got != "" {
					t.Errorf("%s: %s", service, got)
				}
			}
		})
	}
}
