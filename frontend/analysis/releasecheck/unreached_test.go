package releasecheck

import (
	"cmp"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/integration/lab"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

func (l layer) in(service string) layer {
	l.Service = service
	return l
}

// toSubset returns the span of a proxy that calls a subset. Any flag is a failure.
func toSubset(service string, kind ptrace.SpanKind, subset, flags string) layer {
	l := newLayer("shop:80/*", kind, spans.Attributes{"component": "proxy", "response_flags": flags, "http.status_code": "200",
		"upstream_cluster": "outbound|80|" + subset + "|shop.prod.svc.cluster.local"}).in(service)
	if flags != "-" {
		l.Attributes["http.status_code"] = "503"
		return l.failing()
	}
	return l
}

func calling(attributes spans.Attributes) layer {
	all := spans.Attributes{"http.request.method": "GET"}
	maps.Copy(all, attributes)
	return newLayer("GET", ptrace.SpanKindClient, all).in("web")
}

// timed is a flow in the minutes [from, to).
type timed struct {
	from, to int
	flow
}

func TestCallsThatNeverArrive(t *testing.T) {
	get := answered("/cart", 200)
	mesh := func(subset, flags string) layer { return toSubset("web.prod", ptrace.SpanKindClient, subset, flags) }
	gateway := func(subset, flags string) layer { return toSubset("edge", ptrace.SpanKindServer, subset, flags) }
	attempt := func(subset, flags string) layer { return toSubset("edge", ptrace.SpanKindClient, subset, flags) }
	proxy := func(revision string) layer { return sidecar("prod", revision, "-") }
	direct := calling(spans.Attributes{"server.address": "shop", "server.port": 80})
	byURL := calling(spans.Attributes{"http.url": "http://shop:80/cart?id=1"})
	rpc := newLayer("Cart/Get", ptrace.SpanKindClient, spans.Attributes{"rpc.system": "grpc", "rpc.service": "Cart"}).in("web")
	query := newLayer("SELECT carts", ptrace.SpanKindClient, spans.Attributes{"db.system": "postgresql"}).in("web")
	var hop layer
	const environment = "deployment.environment.name"
	const namespace = "k8s.namespace.name"
	canary := func(more ...timed) []timed {
		return append(more, timed{0, 20, of("", 40, mesh("stable", "-"), proxy("1"))}, timed{10, 20, of("", 40, mesh("next", "-"), proxy("2"))})
	}
	behindGateway := func(more ...timed) []timed {
		return append(more, timed{0, 20, of("1", 40, gateway("stable", "-"), attempt("stable", "-"), get)},
			timed{10, 20, of("2", 40, gateway("next", "-"), attempt("next", "-"), get)})
	}
	rollout := func(caller layer, more ...timed) []timed {
		return append(more, timed{0, 10, of("1", 40, caller, get)}, timed{10, 20, of("2", 40, caller, get)})
	}
	oneAddress := func(more ...timed) []timed {
		return rollout(direct, append(more, timed{10, 20, of("1", 40, direct, get)})...)
	}
	behindHop := func(more ...timed) []timed {
		return append(more, timed{0, 10, of("1", 40, direct, hop, get)}, timed{10, 20, of("2", 40, direct, hop, get)})
	}
	partner := calling(spans.Attributes{"server.address": "partner"})
	for name, c := range map[string]struct {
		flows      []timed
		by         string
		want, says string
		// found is the number of spans in the version's time to which the first reason leads.
		found int
	}{
		"the breaker refuses the canary": {want: "fail", says: "20 % of the calls to the version fail without reaching it, against 0 %. Most often, the circuit breaker",
			found: 80, flows: canary(timed{10, 20, of("", 10, mesh("next", "UO"))})},
		"it refuses the baseline":    {want: "pass", flows: canary(timed{10, 20, of("", 10, mesh("stable", "UO"))})},
		"it refuses both alike":      {want: "pass", flows: canary(timed{10, 20, of("", 1, mesh("stable", "UO"))}, timed{10, 20, of("", 1, mesh("next", "UO"))})},
		"it refuses another service": {want: "pass", flows: canary(timed{10, 20, of("", 10, mesh("other", "UO"))})},
		"only during the warm-up":    {want: "pass", flows: canary(timed{9, 11, of("", 30, mesh("next", "UH"))})},
		"the subset was another version's": {want: "pass",
			flows: canary(timed{0, 5, of("", 30, mesh("next", "-"), proxy("0"))}, timed{0, 9, of("", 10, mesh("next", "UO"))})},
		"the canary crashes later": {want: "fail", says: "no healthy instance", flows: []timed{{0, 20, of("", 40, mesh("stable", "-"), proxy("1"))},
			{5, 18, of("", 40, mesh("next", "-"), proxy("2"))}, {18, 20, of("", 40, mesh("next", "UH"))}}},
		"it crashes in its warm-up": {want: "fail", says: "100 %", flows: []timed{{0, 20, of("", 40, mesh("stable", "-"), proxy("1"))},
			{10, 11, of("", 40, mesh("next", "-"), proxy("2"))}, {11, 20, of("", 40, mesh("next", "UH"))}}},
		"only the application has the version": {by: "build", want: "fail", found: 80, flows: []timed{
			{0, 20, of("", 40, mesh("stable", "-"), proxy("latest"), get.with("build", "1"))},
			{10, 20, of("", 40, mesh("next", "-"), proxy("latest"), get.with("build", "2"))}, {10, 20, of("", 10, mesh("next", "UO"))}}},
		"the caller has a span above its sidecar's": {want: "fail", says: "20 %", found: 80,
			flows: canary(timed{10, 20, of("", 10, direct.failing(), mesh("next", "UO"))})},

		"a gateway makes no attempt": {want: "fail", says: "20 %", found: 80, flows: behindGateway(timed{10, 20, of("", 10, gateway("next", "UH"))})},
		"its attempt is reset": {want: "fail", says: "20 %", found: 80,
			flows: behindGateway(timed{10, 20, of("", 10, gateway("next", "UC"), attempt("next", "UC"))})},
		"the call succeeds after all": {want: "pass", flows: behindGateway(timed{10, 20, of("", 10, gateway("next", "-"), attempt("next", "UC"))})},

		"connections fail after a rollout": {want: "fail", says: "20 %", found: 80, flows: rollout(direct, timed{10, 20, of("", 10, direct.failing())})},
		"the caller names only a URL":      {want: "fail", says: "20 %", found: 80, flows: rollout(byURL, timed{10, 20, of("", 10, byURL.failing())})},
		"it names only a service of gRPC":  {want: "fail", says: "20 %", found: 80, flows: rollout(rpc, timed{10, 20, of("", 10, rpc.failing())})},
		"another URL fails": {want: "pass",
			flows: rollout(byURL, timed{10, 20, of("", 10, calling(spans.Attributes{"http.url": "http://shopify/cart"}).failing())})},
		"calls without any name fail": {want: "pass", flows: rollout(calling(nil), timed{10, 20, of("", 10, query.failing())})},
		"another port fails": {want: "pass",
			flows: rollout(direct, timed{10, 20, of("", 10, calling(spans.Attributes{"server.address": "shop", "server.port": 81}).failing())})},
		"their spans may be on their way": {want: "unknown", says: "on their way", flows: rollout(direct, timed{19, 20, of("", 30, direct.failing())})},
		"as many failed before":           {want: "pass", flows: rollout(direct, timed{0, 20, of("", 1, direct.failing())})},
		"they fail in another namespace": {want: "pass",
			flows: rollout(direct.with(namespace, "prod"), timed{10, 20, of("", 10, direct.with(namespace, "staging").failing())})},
		"they fail in another environment": {want: "pass", flows: []timed{
			{0, 10, of("1", 40, direct.with(environment, "live"), get.with(environment, "live"))},
			{10, 20, of("2", 40, direct.with(environment, "live"), get.with(environment, "live"))},
			{0, 20, of("1", 9, direct.with(environment, "trial"), get.with(environment, "trial"))},
			{10, 20, of("", 10, direct.with(environment, "trial").failing())}}},
		"the address leads to another service too": {want: "unknown", says: "among others",
			flows: rollout(direct, timed{0, 20, of("", 20, direct, get.in("search"))}, timed{10, 20, of("", 10, direct.failing())})},
		"both versions have one address":    {want: "unknown", says: "among others", flows: oneAddress(timed{10, 20, of("", 10, direct.failing())})},
		"that address has always lost some": {want: "pass", flows: oneAddress(timed{0, 10, of("", 4, direct.failing())}, timed{10, 20, of("", 8, direct.failing())})},

		"a hop without a span refuses calls": {want: "unknown", says: "among others", flows: behindHop(timed{10, 20, of("", 10, direct.failing())})},
		"it has always refused some":         {want: "pass", flows: behindHop(timed{0, 20, of("", 4, direct.failing())})},
		"a partner of its caller fails": {want: "pass",
			flows: behindHop(timed{0, 20, of("", 40, partner)}, timed{10, 20, of("", 10, partner.failing())})},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			for _, f := range c.flows {
				s.add(f.from, f.to, f.flow)
			}
			q := s.querier()
			a := s.ask(q, 20, func(r *Request) { r.By = cmp.Or(c.by, r.By) })
			r := a.Reasons[0]
			if string(a.Verdict) != c.want || !strings.Contains(r.Text, c.says) {
				t.Fatalf("%s, want %s: %+v", a.Verdict, c.want, a.Reasons)
			}
			narrow := querier.DefaultConfig()
			narrow.MaxBy = 1
			other := s.ask(lab.QuerierOver(t, narrow, lab.SetOf(t, s.batch, minute(24*60))), 20, func(r *Request) { r.By = cmp.Or(c.by, r.By) })
			if other.Reasons[0].Text != r.Text {
				t.Errorf("with a querier.max_by of 1: %+v, want %+v", other.Reasons, a.Reasons)
			}
			if a.Verdict == Fail && (a.Tentative || len(r.Examples) != maxExamples) {
				t.Errorf("it is tentative (%t), or lacks examples: %+v", a.Tentative, r)
			}
			if c.found > 0 && s.found(q, a, r) != c.found {
				t.Errorf("%d spans, want %d: %+v", s.found(q, a, r), c.found, r)
			}
		})
	}
}

// The caller has a dependency of its own in each trace, and a hop without a span before the service.
func TestDependenciesBesideAMissingHop(t *testing.T) {
	page := answered("/", 200).in("web").taking(time.Second)
	direct := calling(spans.Attributes{"server.address": "shop", "server.port": 80})
	partner := calling(spans.Attributes{"server.address": "pay.example.com"})
	database := newLayer("SELECT carts", ptrace.SpanKindClient, spans.Attributes{"db.system": "postgresql", "server.address": "db"}).in("web")
	for name, c := range map[string]struct {
		before, now layer
		refused     int
		want        Verdict
	}{
		"its database fails":        {database, database.failing(), 0, Pass},
		"its partner fails":         {partner, partner.failing(), 0, Pass},
		"the hop refuses calls too": {partner, partner.failing(), 10, Unknown},
	} {
		s := newSite(t)
		for i, dependency := range []layer{c.before, c.now} {
			first := s.traces + 1
			s.add(10*i, 10*i+10, of([]string{"1", "2"}[i], 40, page, direct, layer{}, answered("/cart", 200)))
			for n := range 400 {
				dependency.Trace = spans.TraceID(first + uint64(n))
				dependency.Parent = spans.ID(1)
				dependency.ID = spans.ID(9)
				dependency.Start = minute(10 * i).Add(time.Duration(n)*time.Minute/40 + 100*time.Millisecond)
				s.batch.Join(spans.Span(dependency))
			}
		}
		s.add(10, 20, of("", c.refused, page, direct.failing()))
		if a := s.ask(s.querier(), 20, nil); a.Verdict != c.want || says(a, "among others") != (c.want == Unknown) {
			t.Errorf("%s: %s, want %s: %+v", name, a.Verdict, c.want, a.Reasons)
		}
	}
}

// Four stored failures are little evidence, whatever they stand for.
func TestSampledCallsThatNeverArrive(t *testing.T) {
	s := newSite(t)
	direct := calling(spans.Attributes{"server.address": "shop"})
	direct.TraceState = "ot=th:f"
	get := answered("/cart", 200)
	get.TraceState = direct.TraceState
	s.add(0, 10, of("1", 12, direct, get))
	s.add(10, 20, of("2", 12, direct, get))
	s.add(14, 18, of("", 1, direct.failing()))
	a := s.ask(s.querier(), 20, nil)
	if a.Verdict != Unknown || !says(a, "4 % of the calls to the version fail without reaching it") {
		t.Errorf("%s: %+v", a.Verdict, a.Reasons)
	}
}

// lossyCanary is polled every minute for an hour, until its verdict is one of some. Of the calls to each side, a share never arrives.
func lossyCanary(rng *rand.Rand, calls int, lost [2]float64, isFinal func(Verdict) bool) Verdict {
	var sides [2][]rollups.Series
	for m := range rollups.Minute(60) {
		for side, n := range []int{calls, 60 - calls} {
			p := rollups.Point{Minute: m, Calls: float64(n)}
			for range n {
				if rng.Float64() < lost[side] {
					p.Errors++
				}
			}
			sides[side] = append(sides[side], rollups.Series{Points: []rollups.Point{p}})
		}
		all := newComparison(sides[0], sides[1], true)
		verdict := verdictOf(append(judgeUnreached(all), Reason{Verdict: Pass}))
		if verdict == Pass && all.total.now.Calls < fewestCalm { // the other figures allow no pass yet
			continue
		}
		if isFinal(verdict) {
			return verdict
		}
	}
	return Unknown
}

func TestPromisedVerdictsOnLostCalls(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	rollouts := effort.Rounds(t, 300, 3000, 30_000)
	identical := tally(t, rollouts, func(round int) Verdict {
		share := .02 * rng.Float64()
		return lossyCanary(rng, []int{3, 10, 30}[round%3], [2]float64{share, share}, func(v Verdict) bool { return v == Fail })
	})
	if identical[Fail] >= max(rollouts/300, 3) {
		t.Errorf("%d of %d identical versions fail", identical[Fail], rollouts)
	}
	worse := tally(t, rollouts, func(int) Verdict {
		share := .02 * rng.Float64()
		return lossyCanary(rng, 30, [2]float64{share + maxRise, share}, func(v Verdict) bool { return v != Unknown })
	})
	if worse[Fail] < rollouts*98/100 {
		t.Errorf("%v: want 98 %% to fail", worse)
	}
}
