package traffic

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

func TestRoles(t *testing.T) {
	calls := spansOf(10, "a", "GET /", server, 0)
	sidecar := spansOf(10, "a.shop", "a:80/*", server, istio)
	probes := spansOf(50, "a", "GET /health", server, derived.HealthPath).root()
	runs := spansOf(3, "a", "run", internal, 0).root()
	steps := spansOf(9, "a", "step", internal, 0)
	query := spansOf(10, "a", "query Cart", internal, derived.GraphQLOperation)
	for name, c := range map[string]struct {
		rows            []row
		roles           []string
		want, condition string
	}{
		"ordinary":           {[]row{calls, runs, steps}, nil, "a none 12, a request 10", AnyIncoming},
		"a balancer's probe": {[]row{calls, spansOf(4, "a", "GET /", server, derived.ProberAgent).failed()}, nil, "a probe 4/4, a request 10", `span:class = "call"`},
		"only probes":        {[]row{probes, steps}, nil, "a none 9, a probe 50", "false"},
		"a job with probes":  {[]row{probes, runs, steps}, nil, "a none 9, a probe 50, a request 3", `span:class = "root"`},
		"a quiet half":       {[]row{calls, runs.at(9)}, nil, "a none 3, a request 10", AnyIncoming},
		"no span kinds":      {[]row{runs, spansOf(9000, "a", "get", 0, 0)}, nil, "a request 9003", "true"},
		"an idle worker":     {[]row{spansOf(5, "a", "brpop", client, derived.Blocking).root(), steps}, nil, "a none 9, a wait 5", AnyIncoming},
		"a poll above the work": {
			[]row{spansOf(5, "a", "receive", consumer, derived.Receive).root(), spansOf(8, "a", "process", consumer, derived.LocalParent)},
			nil, "a request 8, a wait 5", `span:class = "message"`,
		},
		"a delivery above the work": {
			[]row{spansOf(8, "a", "receive", consumer, derived.Receive|derived.RemoteParent), spansOf(8, "a", "process", consumer, derived.LocalParent)},
			nil, "a repeat 8, a request 8", `span:class = "message"`,
		},
		"a delivery from another queue": {
			[]row{spansOf(8, "a", "receive mail", consumer, derived.Receive|derived.RemoteParent), spansOf(8, "a", "process orders", consumer, derived.RemoteParent)},
			nil, "a request 16", AnyIncoming,
		},
		"polled and pushed messages": {
			[]row{spansOf(5, "a", "receive", consumer, derived.Receive).root(), spansOf(8, "a", "mail", consumer, derived.LocalParent), spansOf(8, "a", "orders", consumer, derived.RemoteParent)},
			nil, "a request 16, a wait 5", `span:class = "message"`,
		},
		"wrong flags":       {[]row{probes, spansOf(10, "a", "GET /", server, derived.LocalParent)}, nil, "a probe 50, a request 10", `span:class = "nested"`},
		"only a sidecar":    {[]row{sidecar}, nil, "shop/a request 10", AnyIncoming},
		"adjacent minutes":  {[]row{sidecar, calls.at(1)}, nil, "a repeat 10, a request 10", `span:class = "call"`},
		"a proxy's timeout": {[]row{sidecar.failed(), calls}, nil, "a repeat 10, a request 10/10", AnyIncoming},
		"a failure after the operation": {
			[]row{sidecar.failed(), spansOf(10, "a", "POST", server, derived.GraphQLPath).failed(), query},
			nil, "a repeat 20/10, a request 10/10", `span:class =~ "graphql|graphql-http"`,
		},
		"an earlier direct call": {[]row{calls, sidecar.failed().at(5)}, nil, "a request 20/10", AnyIncoming},
		"a job with one call":    {[]row{spansOf(1, "a", "GET /", server, 0), spansOf(99, "a", "run", internal, 0).root()}, nil, "a request 100", "true"},
		"an idle loop":           {[]row{runs, spansOf(3, "a", "brpop", client, derived.Blocking)}, nil, "a wait 6", AnyIncoming},
		"server spans of fields": {
			[]row{query.failed(), spansOf(200, "a", "price", server, derived.LocalParent), spansOf(50, "a", "cart", internal, derived.GraphQLResolver).failed()},
			nil, "a none 50/50, a repeat 200, a request 10/10", `span:class = "graphql"`,
		},
		"two proxies of one product": {
			[]row{sidecar, spansOf(10, "a.shop", "ingress", server, istio), calls},
			[]string{"ingress => repeat"}, "a repeat 20, a request 10", `span:class = "call"`,
		},
		"a similar name": {[]row{calls, spansOf(4, "a.admin", "GET /", server, 0)}, nil, "a request 10, a.admin request 4", AnyIncoming},
		"two namespaces": {
			[]row{spansOf(10, "shop/a", "GET /", server, 0), sidecar, spansOf(4, "a.test", "a:80/*", server, istio)},
			nil, "shop/a repeat 10, shop/a request 10, test/a request 4", `(span:class = "call" || (span:class = "proxy" && resource.service.name = "a.test"))`,
		},
		"GraphQL at any path": {
			[]row{spansOf(40, "a", "GET /", server, 0), spansOf(10, "a", "POST /query", server, 0), query.failed()},
			nil, "a repeat 10, a request 50/10", `(span:class = "graphql" || (span:class = "call" && !(span:operation = "POST /query")))`,
		},
		"only stray resolvers fail": {
			[]row{spansOf(10, "a", "POST", server, derived.GraphQLPath), query, spansOf(6, "a", "resolve", internal, derived.GraphQLResolver).failed()},
			nil, "a repeat 16, a request 10/6", `span:class = "graphql"`,
		},
		"overruled": {
			[]row{calls, runs, spansOf(7, "a", "GET /status/db", server, 0)},
			[]string{"b | run => none", "a|GET /status* =>Probe", "run => request"},
			"a probe 7, a request 13", `(span:class = "root" || (span:class = "call" && !(span:operation = "GET /status/db")))`,
		},
		"no probe after all": {
			[]row{probes, spansOf(50, "a", "GET /health", server, derived.HealthPath|derived.LocalParent)},
			[]string{"a | GET /health => request"}, "a repeat 50, a request 50", `span:class = "probe"`,
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := readerOf(c.rows, c.roles...)
			if got := describe(readSlices(t, r, rollups.Request{By: rollups.ByService | rollups.ByNamespace})); got != c.want {
				t.Errorf("got  %s\nwant %s", got, c.want)
			}
			if err := r.Survey(t.Context(), tenant.Single, "a"); err != nil {
				t.Fatal(err)
			}
			if got := r.Profile(Service{Name: "a"}).Condition(derived.RoleRequest); got != c.condition {
				t.Errorf("got  %s\nwant %s", got, c.condition)
			}
		})
	}
}

// randomLayers returns the spans of one request from the outside in, and how many of them are from proxies.
func randomLayers(rng *rand.Rand) (layers []row, proxies int) {
	maybe := func(choices ...row) {
		if n := rng.IntN(len(choices) + 1); n < len(choices) {
			layers = append(layers, choices[n])
		}
	}
	maybe(spansOf(1, "a.shop", "a:80/*", server, istio), spansOf(1, "a", "a:80/*", server, derived.Proxy))
	maybe(spansOf(1, "retail/a", "GET", server, traefik))
	proxies = len(layers)
	path := derived.GraphQLPath * derived.Facts(rng.IntN(2))
	maybe(spansOf(1, "retail/a", "POST", server, path))
	framework := spansOf(1, "retail/a", "request", server, derived.Framework|path)
	if len(layers) == proxies {
		layers = append(layers, framework)
	} else {
		maybe(framework, spansOf(1, "retail/a", "request", server, derived.LocalParent|path))
	}
	if path != 0 {
		layers = append(layers, spansOf(1, "retail/a", "query Cart", internal, derived.GraphQLOperation))
	}
	return layers, proxies
}

// Each minute has its own number of requests and failures, whatever wraps them, and wherever they end.
func TestEachRequestCountsOnce(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	for range 30 {
		layers, proxies := randomLayers(rng)
		gainsSDK := rollups.Minute(rng.IntN(minutes - 1))
		var rows []row
		want := amounts{}
		for range 200 {
			minute := rollups.Minute(rng.IntN(minutes))
			reached := layers
			if proxies > 0 && (minute < gainsSDK || rng.IntN(5) == 0) {
				reached = layers[:proxies]
			}
			bad := float64(rng.IntN(2))
			want.add(minute, amount{1 - bad, bad}, 1)
			recorded := len(reached) // by so many layers from the outside
			if proxies > 0 && rng.IntN(4) == 0 {
				recorded = 1 + rng.IntN(proxies)
			}
			for i, s := range reached {
				if bad > 0 && i < recorded {
					s = s.failed()
				}
				rows = append(rows, s.at(minute))
			}
		}
		got := amounts{}
		var spans float64
		for _, s := range readSlices(t, readerOf(rows), rollups.Request{By: ByOperation, Services: []string{"a"}}) {
			for _, p := range s.Points {
				spans += p.Durations.Count()
				if s.Role == derived.RoleRequest && s.Service == "a" && s.Namespace == "retail" {
					got.add(p.Minute, amount{p.Calls - p.Errors, p.Errors}, 1)
				}
			}
		}
		for minute := range rollups.Minute(minutes) {
			if got[minute] != want[minute] || math.Abs(spans-float64(len(rows))) > noSpan {
				t.Fatalf("minute %d has %v, want %v; %v of %d spans are left; layers: %+v", minute, got[minute], want[minute], spans, len(rows), layers)
			}
		}
	}
}

func TestEdges(t *testing.T) {
	mesh := []row{
		spansOf(5, "web", "GET", client, 0), spansOf(5, "web.shop", "a:80/*", client, istio),
		spansOf(5, "a.shop", "a:80/*", server, istio), spansOf(5, "a", "GET /", server, 0),
		callsOf(5, "web", "web.shop", 0), callsOf(5, "web.shop", "a.shop", 0), callsOf(5, "a.shop", "a", 0), callsOf(2, "a", "a", 0),
	}
	older := slices.Clone(mesh)
	for i := range older {
		older[i].Facts = derived.Guessed
	}
	for i, r := range []*Reader{readerOf(mesh), readerOf(older)} {
		got := describe(readSlices(t, r, rollups.Request{Subject: rollups.Edges, By: byEnds, Services: []string{"a.shop"}}))
		if got != "a a request 2, web a request 5" || strings.Contains(r.Caveat(), "before 1970-01-01 00:01") != (i == 1) {
			t.Errorf("reader %d: %s; caveat %q", i, got, r.Caveat())
		}
	}

	r := readerOf([]row{
		spansOf(3, "a", "GET /status", server, 0).root(), spansOf(4, "a", "LISTEN", client, 0).lasting(time.Minute),
		callsOf(10, "user", "a", 0), callsOf(2, "user", "a", derived.ProberAgent), callsOf(10, "web", "a", 0),
		callsOf(4, "a", "db", 0).lasting(time.Minute), callsOf(6, "a", "db", 0), callsOf(9, "a", "redis", 0), callsOf(1, "a", "redis", derived.Blocking),
	}, "a | GET /status => probe", "a | LISTEN => wait")
	edges := readSlices(t, r, rollups.Request{Subject: rollups.Edges, By: byEnds})
	const want = "a db request 6, a db wait 4, a redis request 9, a redis wait 1, user a probe 5, user a request 7, web a request 10"
	if got := describe(edges); got != want || edges[0].Points[0].ClientDurations.Quantile(1) > .002 {
		t.Errorf("got  %s\nwant %s\n%+v", got, want, edges[0].Points)
	}
}

func TestOverruledCallsBetweenServices(t *testing.T) {
	polls := callsOf(4, "worker", "a", 0).lasting(time.Minute)
	results := callsOf(6, "worker", "a", 0)
	polls.onTheWay = time.Second
	results.onTheWay = time.Second
	r := readerOf([]row{
		spansOf(4, "a", "GET /next", server, 0).lasting(time.Minute), polls, results, callsOf(9, "web", "a", 0),
		spansOf(7, "b", "GET /status", server, 0), spansOf(3, "b", "GET /status/db", server, 0), callsOf(5, "web", "b", 0), callsOf(5, "worker", "b", 0),
	}, "GET /next => wait", "GET /status* => probe")
	edges := readSlices(t, r, rollups.Request{Subject: rollups.Edges, By: byEnds})
	const want = "web a request 9, web b probe 5, worker a request 6, worker a wait 4, worker b probe 5"
	if got := describe(edges); got != want {
		t.Fatalf("got  %s\nwant %s", got, want)
	}
	if h := edges[2].Points[0].ClientDurations; h.Count() != 6 || math.Abs(h.Quantile(1)-1) > .05 || math.Abs(h.Seconds()-6.006) > 1e-6 {
		t.Errorf("the requests took %+v at their client", h)
	}
}

func TestRevisionIsTheVersion(t *testing.T) {
	calls := spansOf(10, "a", "GET /", server, 0)
	sidecar := spansOf(10, "a.shop", "a:80/*", server, istio).of("v1")
	down := spansOf(4, "a.shop", "a:80/*", server, istio|derived.LocalReply).of("v2").failed()
	for want, rows := range map[string][]row{
		"v1 request 10, v2 request 4/4":                 {sidecar, down},
		"repeat 10, v1 request 10, v2 request 4/4":      {sidecar, down, calls},
		"v1 repeat 10, v1 request 10, v2 request 4/4":   {sidecar, down, calls.of("v1")},
		"repeat 10, request 4/4, 1.4.2 request 10":      {sidecar, down, calls.of("1.4.2")},
		"v1 repeat 10, v1 request 20, v2 request 10/10": {sidecar, sidecar.of("v2").failed(), calls.of("v1"), calls.of("v1")},
	} {
		byVersion := rollups.Request{Attributes: []storage.Field{{Of: storage.OfResource, Key: "service.version"}}}
		if got := describe(readSlices(t, readerOf(rows), byVersion)); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
}

func TestOrdinaryServicesNeedNoSurvey(t *testing.T) {
	f := &fleet{rows: []row{spansOf(1, "Basket.API", "GET /", server, 0), spansOf(1, "Basket.API", "GET /health", server, derived.HealthPath)}}
	readSlices(t, NewReader(f, Rules{}, 0, minutes), rollups.Request{By: ByService})
	if f.reads != 2 {
		t.Errorf("two slices took %d reads", f.reads)
	}
}

func TestOneNameInTwoNamespacesOfTheMesh(t *testing.T) {
	calls := spansOf(10, "a", "GET /", server, 0)
	rows := []row{calls, spansOf(10, "a.shop", "a:80/*", server, istio), calls.failed(), spansOf(10, "a.test", "a:80/*", server, istio).failed()}
	for name, want := range map[string]string{"a": "a repeat 20/10, a request 20/10", "a.shop": "a.shop request 10"} {
		if got := describe(readSlices(t, readerOf(rows), rollups.Request{By: rollups.ByService, Services: []string{name}})); got != want {
			t.Errorf("%s: got %s, want %s", name, got, want)
		}
	}
}

func TestConditionForALargeMeshParses(t *testing.T) {
	e := Environment{Name: "prod", Sidecars: []string{strings.Repeat(".", 3000), "(\"\xff"}}
	for i := range 2000 {
		e.Sidecars = append(e.Sidecars, fmt.Sprintf("service-%d.shop", i))
	}
	text := fmt.Sprintf("{ %s }", e.Condition())
	if _, err := traceql.Parse(text); err != nil || strings.Count(text, "shop") != 2000 {
		t.Errorf("%.200s: %v", text, err)
	}
}

func TestRolesFollowNewPatterns(t *testing.T) {
	patterns, err := derived.Compile(derived.Config{OperationPatterns: []string{`^step \d+$ => $0`}})
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		entries []string
		want    derived.Role
	}{
		{[]string{"a | step {id} => probe"}, derived.RoleProbe},
		{[]string{"b | step {id} => probe"}, derived.RoleRequest},
		{[]string{"* {id} => probe", "step 1 => wait"}, derived.RoleWait},
	} {
		for _, by := range []rollups.Fields{ByService, ByOperation} {
			r := readerOf([]row{spansOf(10, "a", "step 1", server, 0)}, c.entries...)
			r.rules.Derived = patterns
			got := readSlices(t, r, rollups.Request{By: by})
			if len(got) != 1 || got[0].Role != c.want {
				t.Errorf("%q: got %s, want the role %s", c.entries, describe(got), c.want)
			}
		}
	}
}

func TestTimerOfADeadServiceIsNoRequest(t *testing.T) {
	const died = 30 * 60
	rows := []row{
		spansOf(900, "a", "GET /", server, 0).at(died - 1),
		spansOf(180, "a", "tick", internal, 0).root().at(died + 70),
		spansOf(5, "backup", "run", internal, 0).root().at(died + 70),
	}
	source, err := limits.New(limits.DefaultConfig(), limits.Options{})
	if err != nil {
		t.Fatal(err)
	}
	for _, from := range []rollups.Minute{died + 60, died - 300} {
		r := NewReader(&fleet{rows: rows}, RulesOf(source, tenant.Single), from, died+75)
		a, err := r.Rollups(t.Context(), tenant.Single, Request(rollups.Request{From: died + 60, To: died + 75, Step: 1, By: ByService}))
		if err != nil {
			t.Fatal(err)
		}
		if got := describe(a.Series); got != "a none 180, backup request 5" {
			t.Errorf("a reader from minute %d has %s", from, got)
		}
	}
}
