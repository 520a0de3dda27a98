package findings

import (
	"math"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

// answering makes a span that of an HTTP request. The code 0 stands for none.
func (s *step) answering(code int) *step {
	s.with("http.request.method", "GET")
	if code != 0 {
		s.with("http.response.status_code", code)
	}
	return s
}

// routed is a span of any kind with a route.
func routed(route string, s *step) *step {
	return named("GET "+route, s).with("http.route", route).with("http.request.method", "GET")
}

func of(service string, s *step) *step {
	s.service = service
	return s
}

func nested(s *step) *step {
	s.localParent = true
	return s
}

// matches returns the number of spans that a query finds since a Unix millisecond.
func (w *world) matches(text string, since int64) (n int) {
	w.t.Helper()
	q, err := traceql.Parse(text)
	if err != nil {
		w.t.Fatal(err)
	}
	r := &traceql.SearchRequest{Query: q, Limit: 1000, Start: uint64(since) * 1e6, End: uint64(now.UnixNano())}
	a, err := w.querier.SearchTraceQL(w.t.Context(), tenant.Single, r)
	if err != nil {
		w.t.Fatal(err)
	}
	for _, found := range a.Traces {
		n += found.Spansets[0].Matched
	}
	return n
}

func outcomeRules(entries ...string) []limits.OutcomeRule {
	m := limits.Metrics{Outcomes: entries}
	return m.OutcomeRules()
}

// In the last four minutes, 48 of 80 requests are hit.
// Nothing is slower, so that no origin is known. It is harm all the same once the successes are gone.
func TestClientsLeaveAtTheUsualSpeed(t *testing.T) {
	for leaving, want := range map[int]string{3: "", 12: "status web -4.."} {
		found := newWorld(t).run(12, 20, func(m, i int) *step {
			hit := m >= -4 && i < leaving
			return server("web", 5).answering(pick(hit, 499, 200)).failing(hit, "closed")
		}).expect(true, want)
		expectPages(t, found, want)
	}
}

func TestOutcomes(t *testing.T) {
	code := func(hit bool, code int) int { return pick(hit, code, 200) }
	gateway := func(callee *step) *step { return of("gateway", client(1, callee)) }
	for name, c := range map[string]struct {
		root       func(hit bool) *step
		rules      []string
		want, says string
		// harmless is set if the requests that are hit are not lost.
		harmless bool
	}{
		"Micrometer has its code in status": {want: "errors web own", root: func(hit bool) *step {
			return server("web", 5).with("status", pick(hit, "500", "200")).with("outcome", pick(hit, "SERVER_ERROR", "SUCCESS")).with("uri", "/a").with("method", "GET")
		}},
		"Rust logs an error and answers 200": {root: func(hit bool) *step {
			s := server("web", 5).answering(200).failing(hit, "cache miss")
			s.resource = map[string]any{"telemetry.sdk.language": "rust"}
			return s
		}},
		"gRPC fails beside HTTP 200": {want: "errors web own", root: func(hit bool) *step {
			return server("web", 5).answering(200).with("grpc.status_code", pick(hit, "13", "0"))
		}},
		"gRPC refuses beside HTTP 200": {want: "status web 16 own", root: func(hit bool) *step {
			return server("web", 5).answering(200).with("grpc.status_code", pick(hit, "16", "0")).failing(hit, "denied")
		}},
		"users get 401 with the status error": {want: "status web 401 own", says: "get status 401", root: func(hit bool) *step {
			return server("web", 5).answering(code(hit, 401)).failing(hit, "denied")
		}},
		"a framework fails its own spans for a 401": {want: "status web 401 own", says: "get status 401", root: func(hit bool) *step {
			return server("web", 5, nestJS(hit)).answering(code(hit, 401))
		}},
		"the same within a server's span that has the route": {want: "status web 401 own", root: func(hit bool) *step {
			return server("web", 5, nestJS(hit)).with("http.route", "/orders").answering(code(hit, 401))
		}},
		"a framework fails its own spans for a 500": {want: "errors web own", root: func(hit bool) *step {
			return server("web", 5, nestJS(hit)).answering(code(hit, 500))
		}},
		"a callee refuses": {want: "status auth 401 own", root: func(hit bool) *step {
			call := client(1, server("auth", 5).answering(code(hit, 401))).answering(code(hit, 401)).failing(hit, "401")
			return server("web", 5, call).answering(code(hit, 500))
		}},
		"a provider refuses": {want: "status web models 429 dependency", says: "are refused (status 429)", root: func(hit bool) *step {
			return server("web", 5, peer("models", 5).answering(code(hit, 429)).failing(hit, "429")).answering(code(hit, 503))
		}},
		"a provider's refusal is passed on": {want: "status web models 429 dependency", root: func(hit bool) *step {
			return server("web", 5, peer("models", 5).answering(code(hit, 429))).answering(code(hit, 429))
		}},
		"a provider's refusal is handled": {want: "status web models 404 dependency", harmless: true, root: func(hit bool) *step {
			return server("web", 5, peer("models", 5).answering(code(hit, 404)).failing(hit, "404")).answering(200)
		}},
		"the tenant takes a code for a failure": {want: "errors web own", rules: []string{"web | * | 429 => failed"}, root: func(hit bool) *step {
			return server("web", 5).answering(code(hit, 429))
		}},
		"the tenant takes a refusal for a success": {rules: []string{"web | * | 404 => ok"}, root: func(hit bool) *step {
			return server("web", 5).answering(code(hit, 404))
		}},
		"the tenant takes a failure for a success": {rules: []string{"web | * | failed => ok"}, root: func(hit bool) *step {
			return server("web", 5).answering(code(hit, 500))
		}},
		"the tenant takes a failure for a refusal": {want: "status web 503 own", rules: []string{"web | * | 503 => refused"}, root: func(hit bool) *step {
			return server("web", 5).answering(code(hit, 503))
		}},
		"a handler gives no answer to its proxy": {want: "errors web own", root: func(hit bool) *step {
			return server("edge", 1, client(1, server("web", 5).answering(code(hit, 0))).answering(code(hit, 502))).answering(code(hit, 502))
		}},
		"a handler crashes without an answer": {want: "errors web own", root: func(hit bool) *step {
			call := client(1, server("web", 5).answering(code(hit, 0)).throwing(hit, "nil map")).failing(hit, "EOF")
			return server("edge", 1, call).answering(code(hit, 502))
		}},
		"a handler fails before its span has the route": {want: "errors web own", says: "60 % of the calls to web fail", root: func(hit bool) *step {
			return named(pick(hit, "GET", "GET /users"), server("web", 5)).answering(code(hit, 500))
		}},
		"so does one whose caller fails with it": {want: "errors web own", root: func(hit bool) *step {
			callee := named(pick(hit, "GET", "GET /users"), server("web", 5)).failing(hit, "nil map")
			return server("edge", 1, client(1, callee)).passing()
		}},
		"only the inner span has the route and the failure": {want: "errors web own", root: func(hit bool) *step {
			return named("handler", server("web", 1, nested(routed("/users", server("web", 5)).answering(code(hit, 500)))))
		}},
		"only the inner span has the failure": {want: "errors web own", root: func(hit bool) *step {
			return routed("/users", server("web", 1, nested(named("handle", server("web", 5))).failing(hit, "bug"))).answering(200)
		}},
		"a procedure fails within HTTP 200": {want: "errors web own", root: func(hit bool) *step {
			procedure := internal("tools/call search", 5).with("mcp.method.name", "tools/call").failing(hit, "tool_error")
			return named("POST /mcp", server("web", 1, procedure)).with("http.route", "/mcp").answering(200)
		}},
		"an INTERNAL span fails": {want: "errors web own", root: func(hit bool) *step {
			return of("web", routed("/users", internal("", 5))).answering(code(hit, 500))
		}},
		"an INTERNAL span refuses": {want: "status web 401 own", root: func(hit bool) *step {
			return of("web", routed("/users", internal("", 5))).answering(code(hit, 401))
		}},
		"a gateway with CLIENT roots fails for its callee": {want: "errors web own", root: func(hit bool) *step {
			return gateway(server("web", 5).answering(code(hit, 500))).answering(code(hit, 500))
		}},
		"only a gateway with CLIENT roots fails": {want: "errors gateway web wait", root: func(hit bool) *step {
			return gateway(server("web", 5).answering(200)).answering(code(hit, 502))
		}},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t).run(12, 20, func(m, i int) *step { return c.root(m >= -4 && i < 12) })
			w.rules.Outcomes = outcomeRules(c.rules...)
			for _, f := range w.expect(true, pick(c.want == "", "", c.want+" -4..")) {
				lost := pick(c.harmless, 0.0, 48)
				if f.Harm == nil || math.Abs(f.Harm.Lost-lost) > 2 || f.Harm.Background != nil || (f.Severity == Minor) != c.harmless {
					t.Errorf("%s with harm %+v, want %.0f lost", f.Severity, f.Harm, lost)
				}
				if !strings.Contains(f.Summary, c.says) || len(f.Causes) > 0 && !strings.Contains(name, "crashes") {
					t.Errorf("want %q and no cause: %s", c.says, f.Summary)
				}
				for query, want := range map[string]int{f.Query: 80, f.Selection: 48} {
					if n := w.matches(query, f.Since); n != want {
						t.Errorf("%s finds %d spans, want %d", query, n, want)
					}
				}
				counted, _ := w.counts(f).Spans(false)
				if !c.harmless && (counted == nil || *counted != 48) {
					t.Errorf("%s requests were counted, want 48", asJSON(counted))
				}
			}
		})
	}
}

func TestCrashWithoutRouteJustAfterAnotherFault(t *testing.T) {
	w := newWorld(t).run(30, 60, func(m, i int) *step {
		crashes := m >= -3 && i < 20
		fails := m >= -8 && m < -4 && i < 40
		return named(pick(crashes, "GET", "GET /users"), server("web", 5)).answering(pick(crashes || fails, 500, 200))
	})
	w.expect(true, "errors web own -3..; errors web own -8..-4")
}

func TestCrawlerGetsAnErrorStatusWithIts404(t *testing.T) {
	w := newWorld(t).run(20, 90, func(m, i int) *step {
		isCrawler := i >= 40
		return pick(isCrawler && m < -5, nil, server("web", 5).answering(pick(isCrawler, 404, 200)).failing(isCrawler, "Http404"))
	})
	for _, f := range w.find(true) {
		if f.Severity != Minor || f.Kind == Errors {
			t.Errorf("%s: %s", f.Severity, f.Summary)
		}
	}
}

func TestInnerSpansFailWithAScannersRefusals(t *testing.T) {
	for _, route := range []any{nil, "/orders"} {
		w := newWorld(t).run(20, 40, func(m, i int) *step {
			isScanner := i >= 20
			request := server("web", 5, nestJS(isScanner)).with("http.route", route).answering(pick(isScanner, 401, 200))
			return pick(isScanner && m < -5, nil, request)
		})
		for _, f := range append(w.find(false), w.expect(true, "status web 401 own -5..")...) {
			if f.Severity != Minor || f.Kind == Errors {
				t.Errorf("%s: %s", f.Severity, f.Summary)
			}
		}
	}
}

func TestCancelledRequestsThatWereSlow(t *testing.T) {
	t.Run("users leave", func(t *testing.T) {
		w := newWorld(t).run(12, 20, func(m, i int) *step {
			hit := m >= -4 && i < 12
			return server("web", pick(hit, 5000.0, 20)).answering(pick(hit, 499, 200))
		})
		if f := w.expect(true, "slow web own -4..")[0]; f.Severity == Minor {
			t.Error(f.Severity)
		}
	})
	t.Run("the caller times out", func(t *testing.T) {
		failureCase{want: "slow pay own", call: func(broken bool) *step {
			callee := server("pay", pick(broken, 1000.0, 20)).with("rpc.grpc.status_code", pick(broken, 1, 0))
			return client(1, callee).with("rpc.grpc.status_code", pick(broken, 4, 0))
		}}.check(t)
	})
}

// lasting returns a span of chat that was opened in a minute, and ends in another.
func lasting(opened, ends int) *step {
	s := named("GET /ws", server("chat", 1e9))
	s.timeout = time.Duration(ends-opened) * time.Minute
	return s
}

func TestStreams(t *testing.T) {
	for name, c := range map[string]struct {
		stream func(m int) *step
		want   string
	}{
		"they last longer": {stream: func(m int) *step { return pick(m > -6, nil, lasting(m, m+pick(m < -20, 1, 5)).answering(101)) }},
		"unmarked ones last longer": {stream: func(m int) *step {
			return pick(m > -6, nil, lasting(m, m+pick(m < -20, 2, 5)).answering(200))
		}},
		"their clients begin to leave": {stream: func(m int) *step {
			return pick(m > -3, nil, lasting(m, m+2).answering(pick(m < -10, 200, 499)).failing(m >= -10, "closed"))
		}},
		"they are cut, and the new ones are still open": {stream: func(m int) *step {
			return pick(m >= -3, nil, lasting(m, min(m+10, -3)).answering(101).failing(m+10 > -3, "reset"))
		}},
		"unmarked ones are cut": {stream: func(m int) *step {
			return pick(m >= -3, nil, lasting(m, min(m+10, -3)).answering(200).failing(m+10 > -3, "reset"))
		}},
		"they keep breaking": {want: "errors chat own -15..", stream: func(m int) *step {
			return pick(m > -2, nil, lasting(m, m+1).answering(101).failing(m >= -15, "reset"))
		}},
		"they are refused": {want: "status chat 401 own -4..", stream: func(m int) *step {
			return pick(m >= -4, named("GET /ws", server("chat", 5)).answering(401), lasting(m, m+1).answering(101))
		}},
		"they cannot be opened": {want: "errors chat own -4..", stream: func(m int) *step {
			return pick(m >= -4, named("GET /ws", server("chat", 5)).answering(503), lasting(m, m+1).answering(101))
		}},
	} {
		t.Run(name, func(t *testing.T) {
			for _, alone := range []bool{false, true} {
				w := newWorld(t).run(40, 20, func(m, i int) *step {
					return pick(i < 10, server(pick(alone, "web", "chat"), 20).answering(200), c.stream(m))
				})
				w.rules.Recall = 24 * time.Hour
				w.expect(true, c.want)
			}
		})
	}
}

// The hang is older than the timeline, so only the history tells it from a stream.
func TestOperationThatBecomesLikeAStreamHangs(t *testing.T) {
	for _, since := range []int{-6, -200} {
		w := newWorld(t).run(400, 4, func(m, _ int) *step {
			s := named("GET /report", server("web", pick(m >= since, 15000.0, 20)))
			return s.answering(pick(m >= since, 499, 200))
		})
		w.rules.Recall = 24 * time.Hour
		a, err := Find(t.Context(), w.querier, tenant.Single, Request{Start: now.Add(time.Duration(since-10) * time.Minute), End: now, Causes: true, Rules: w.rules})
		if err != nil || len(a.Findings) != 1 || a.Findings[0].Kind != Slow || a.Findings[0].Until != 0 || a.Findings[0].Severity == Minor {
			t.Errorf("since minute %d: %q, %v", since, outline(a.Findings), err)
		}
	}
}

func TestKilledWorkerLeavesRequestsWithoutAnAnswer(t *testing.T) {
	for name, isKilled := range map[string]bool{"it is killed": true, "it answers with an error": false} {
		t.Run(name, func(t *testing.T) {
			found := seededWorld(t).run(25, 60, func(m, i int) *step {
				hangs := m >= -6 && i < 20
				view := named(pick(i < 20, "GET /bills", "GET /home"), server("web", 5)).with("http.request.method", "GET")
				if hangs {
					view.ms = 60_000
					view.timeout = 10 * time.Second
				}
				if !hangs || !isKilled {
					view.answering(pick(hangs, 500, 200))
				}
				return server("gate", 1, view).answering(pick(hangs, 500, 200))
			}).find(true)
			const cause = "web typically ends these requests after 10 s without an answer"
			if len(found) == 0 || strings.Contains(found[0].Summary, cause) != isKilled {
				t.Error(outline(found))
			}
		})
	}
}

// A provider always refuses a few calls. One of those may be the first in the sample of its outage.
func TestUsualRefusalDoesNotSplitAnOutage(t *testing.T) {
	const perMinute = 10
	for refused := range perMinute {
		w := newWorld(t)
		w.isEven = true
		w.run(20, perMinute, func(m, i int) *step {
			call := peer("models", 5).failing(m >= -4, "connection refused")
			if i == refused && m%2 == 0 {
				call = peer("models", 5).answering(429).failing(true, "429")
			}
			return server("web", 5, call).passing()
		})
		w.expect(true, "errors web models dependency -4..")
	}
}
