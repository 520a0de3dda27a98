package findings

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/tenant/limits"
	"go.opentelemetry.io/collector/pdata/ptrace"
)

func internal(name string, ms float64, children ...*step) *step {
	return &step{name: name, kind: ptrace.SpanKindInternal, ms: ms, children: children}
}

// probe has the same operation as the requests of its service.
func probe(service string, children ...*step) *step {
	return server(service, 1, children...).with("user_agent.original", "kube-probe/1.33")
}

func brpop(ms float64) *step {
	s := named("brpop", peer("cache", ms)).with("db.system", "redis").with("db.statement", "brpop jobs 5")
	s.service = "worker"
	return s
}

func receive(children ...*step) *step {
	s := &step{service: "worker", name: "receive", kind: ptrace.SpanKindConsumer, ms: 1, children: children}
	return s.with("messaging.system", "aws_sqs").with("messaging.operation.type", "receive")
}

func graphQL(operation *step) *step {
	operation.with("graphql.operation.type", "query").with("graphql.operation.name", "Cart")
	return server("graph", 1, operation).with("http.route", "/graphql")
}

func nextJS(route string, ms float64) *step {
	nested := named("GET "+route, server("web", ms))
	nested.localParent = true
	return named("GET", server("web", 1, nested))
}

// nestJS has the spans below a request. The instrumentation fails them for any exception, whatever code it stands for.
func nestJS(throws bool) *step {
	controller := internal("Orders.find", 1, internal("find", 1).failing(throws, "Unauthorized")).failing(throws, "Unauthorized")
	return internal("request handler", 1, controller.with("http.route", "/orders").with("http.request.method", "GET"))
}

// hop makes a span that of the sidecar with some name.
func hop(name string, s *step) *step {
	s.service = name
	s.name = "reviews.shop.svc.cluster.local:9080/*"
	return s.with("component", "proxy").with("istio.namespace", "shop")
}

// TestRoles has 40 traces a minute, which change in the last five minutes.
func TestRoles(t *testing.T) {
	function := func(cold bool) *step {
		return server("web", 5, client(1, server("resize", pick(cold, 900.0, 20)).with("faas.coldstart", cold)))
	}
	for name, c := range map[string]struct {
		root       func(late bool, i int) *step
		want, says string
		lost       float64
		isMinor    bool
	}{
		"the spans below probes fail": {root: func(late bool, i int) *step {
			return pick(i < 20, server("web", 5, query(2)), probe("web", internal("middleware", 1, query(2).failing(late, "starting")).passing()).passing())
		}},
		"a step fails unnoticed, beside some refusals": {want: "errors web own -5..", isMinor: true, root: func(late bool, i int) *step {
			audit := internal("audit", 1).failing(late, "disk full")
			return pick(i < 5, server("web", 5, nestJS(true)).answering(401), server("web", 5, audit).answering(200)).with("http.route", "/orders")
		}},
		"fewer pods are probed": {root: func(late bool, i int) *step {
			return pick(i < 5, server("web", 5), pick(late && i > 8, nil, probe("web", query(2))))
		}},
		"probes fail with the requests": {want: "errors web pg dependency -5..", lost: 100, root: func(late bool, i int) *step {
			q := query(2).failing(late, "refused")
			return pick(i < 20, server("web", 5, q), probe("web", q)).passing()
		}},
		"only probes are answered": {want: "silent web -5..", says: "Probes are still answered", root: func(late bool, i int) *step {
			return pick(i < 20, pick(late, nil, server("web", 5)), probe("web", internal("middleware", 1)))
		}},
		"probes fail and requests stop": {want: "silent web -5..", says: "The probes of web keep failing", root: func(late bool, i int) *step {
			return pick(i < 20, pick(late, nil, server("web", 5, client(1, server("cart", 5)))), probe("web").failing(late, "not ready"))
		}},
		"waits become long and few": {root: func(late bool, i int) *step {
			return pick(late && i > 8, nil, pick(i%2 == 0, brpop(pick(late, 5000.0, 50)), receive(peer("sqs", pick(late, 5000.0, 50)))))
		}},
		"a loop encloses the waits": {root: func(late bool, i int) *step {
			loop := internal("poll", 1, brpop(pick(late, 5000.0, 50)))
			loop.service = "worker"
			return pick(late && i > 8, nil, loop)
		}},
		"the work in a loop is slow": {want: "slow worker pg dependency -5..", isMinor: true, root: func(late bool, _ int) *step {
			loop := internal("poll", 1, brpop(900), internal("handle", 1, query(pick(late, 2000.0, 20))))
			loop.service = "worker"
			return loop
		}},
		"a job fails with its probes": {want: "errors report own -5..", root: func(late bool, i int) *step {
			job := internal("run", 50)
			job.service = "report"
			return pick(i < 10, job, probe("report")).failing(late, "broken")
		}},
		"cold starts are very long": {want: "slow resize own -5..", root: func(late bool, i int) *step {
			cold := late && i < 5
			return server("resize", pick(cold, 20000.0, 20)).with("faas.coldstart", cold)
		}},
		"a rare nested route is slow": {want: "slow web own -5..", says: "GET /cart", isMinor: true, root: func(late bool, i int) *step {
			return nextJS(pick(i < 3, "/cart", "/"), pick(i < 3 && !late || i >= 20, 20.0, 600))
		}},
		"a nested route fails with its requests": {want: "errors web own -5..", lost: 100, root: func(late bool, i int) *step {
			request := nextJS(pick(i < 20, "/cart", "/"), 20)
			request.children[0].failing(late && i < 20, "broken")
			return request.passing()
		}},
		"waits fail": {want: "errors worker cache dependency -5..", says: "200 attempts to fetch work failed", isMinor: true, root: func(late bool, _ int) *step {
			return brpop(50).failing(late, "refused")
		}},
		"waits stop": {want: "silent worker -5..", isMinor: true, root: func(late bool, i int) *step {
			return pick(i < 20, server("web", 5), pick(late, nil, receive()))
		}},
		"a GraphQL operation fails": {want: "errors graph own -5..", lost: 100, root: func(late bool, i int) *step {
			return graphQL(internal("query Cart", 5).failing(late && i < 20, "no cart"))
		}},
		"only its resolver fails": {want: "errors graph own -5..", says: "operations that fail include query Cart.", lost: 100, root: func(late bool, i int) *step {
			resolver := internal("graphql.resolve cart", 5).with("graphql.field.path", "cart")
			return graphQL(internal(pick(i < 30, "query Cart", "query Home"), 1, resolver.failing(late && i < 20, "no cart")))
		}},
		"a nested field fails after its parent has ended": {want: "errors graph own -5..", says: "About 100 requests failed.", lost: 100, root: func(late bool, i int) *step {
			price := detached(internal("graphql.resolve cart.price", 0.1).with("graphql.field.path", "cart.price"))
			price.late = 3 * time.Millisecond
			cart := internal("graphql.resolve cart", 5, price.failing(late && i < 20, "no price")).with("graphql.field.path", "cart")
			return graphQL(internal("query Cart", 1, cart, internal("serialize", 10)))
		}},
		"some starts are cold": {root: func(late bool, i int) *step { return function(late && i < 5) }},
		"most starts are cold": {want: "slow resize own -5..", root: func(late bool, i int) *step { return function(late && i < 30) }},
		"a service gains a sidecar": {root: func(late bool, i int) *step {
			application := server("reviews", 20).failing(i < 4, "as ever")
			return pick(late, hop("reviews.shop", server("", 0.2, application)).passing(), application)
		}},
		"a service gains an SDK": {root: func(late bool, i int) *step {
			application := server("reviews", 20).failing(i < 4, "as ever")
			return hop("reviews.shop", pick(late, server("", 0.2, application).passing(), application))
		}},
		"a service loses its SDK": {root: func(late bool, _ int) *step {
			application := server("reviews", 20)
			application.unsent = late
			return hop("reviews.shop", server("", 0.2, application))
		}},
		"a revision fails": {want: "errors reviews own -5..", says: `istio.canonical_revision = "v2"`, lost: 50, root: func(late bool, i int) *step {
			isNew := late && i < 10
			return hop("reviews.shop", server("", 20)).with("istio.canonical_revision", pick(isNew, "v2", "v1")).failing(isNew, "broken")
		}},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t).run(20, 40, func(m, i int) *step { return c.root(m >= -5, i) })
			if found := w.find(false); (len(found) == 0) != (c.want == "") {
				t.Errorf("without traces: %q", outline(found))
			}
			for _, f := range w.expect(true, c.want) {
				isMiscounted := f.Harm != nil && math.Abs(f.Harm.Lost-c.lost) > c.lost/10
				if (f.Severity == Minor) != c.isMinor || !strings.Contains(f.Summary, c.says) || isMiscounted {
					t.Errorf("%s with harm %+v, want %.0f lost and %q", f.Severity, f.Harm, c.lost, c.says)
				}
			}
		})
	}
}

func TestIdleWorkerDies(t *testing.T) {
	w := newWorld(t).run(20, 24, func(m, i int) *step {
		if m == -12 && i == 0 {
			return consumer("worker", 0)
		}
		return pick(i < 12, server("web", 5), pick(m < -5, brpop(5000), nil))
	})
	w.expect(true, "silent worker -5..")
}

func TestOverruledBehindSidecar(t *testing.T) {
	for _, role := range []derived.Role{derived.RoleProbe, derived.RoleWait} {
		w := newWorld(t).run(15, 20, func(m, i int) *step {
			late := m >= -5
			overruled := named("next", server("reviews", pick(late, 3000.0, 20))).failing(late && role == derived.RoleProbe, "not ready")
			return hop("reviews.shop", server("", 0.2, pick(i < 10, overruled, server("reviews", 20)))).passing()
		})
		w.rules.Roles = []limits.RoleRule{{Service: "reviews", Operation: "next", Role: role}}
		w.expect(false, "")
		w.expect(true, "")
	}
}

// meshRequest returns a request from web to reviews in one arrangement of sidecars.
func meshRequest(arrangement, fault string) *step {
	suffix := pick(arrangement == "same name", "", ".shop")
	inbound := server("", 0.2, server("reviews", pick(fault == "slow", 600.0, 20)).failing(fault == "errors", "broken")).passing()
	switch {
	case fault == "down":
		inbound = server("", 0.2).failing(true, "refused").with("response_flags", "UF")
	case arrangement == "only sidecars":
		inbound = inbound.children[0]
	}
	within := hop("web"+suffix, client(0.5, hop("reviews"+suffix, inbound)))
	if arrangement != "only sidecars" {
		within = server("web", 5, client(0.2, within)).passing()
	}
	return hop("web"+suffix, server("", 0.2, within)).passing()
}

func TestArrangementsOfSidecars(t *testing.T) {
	for _, arrangement := range []string{"same name", "own name", "only sidecars"} {
		for fault, kind := range map[string]Kind{"errors": Errors, "down": Errors, "slow": Slow} {
			t.Run(arrangement+", "+fault, func(t *testing.T) {
				w := newWorld(t).run(15, 20, func(m, _ int) *step { return meshRequest(arrangement, pick(m >= -5, fault, "")) })
				f := w.expect(true, fmt.Sprintf("%s reviews own -5..", kind))[0]
				if harmed := f.Harm.Lost + f.Harm.Delayed; math.Abs(harmed-100) > 2 || f.Calls < 98 || f.Calls > 102 {
					t.Errorf("%.0f of %d calls were harmed, want 100", harmed, f.Calls)
				}
				if len(w.search(f.Selection)) == 0 || len(w.search(f.Query+" | count() > 1")) > 0 {
					t.Errorf("%s does not have one span for each request", f.Selection)
				}
				if arrangement != "same name" && (!f.group.concerns("reviews.shop") || f.Sidecars["reviews.shop"] != "reviews") {
					t.Errorf("the name of the sidecar does not lead to it: %v", f.Sidecars)
				}
			})
		}
	}
}

func TestSidecarsAreLate(t *testing.T) {
	w := newWorld(t).run(15, 20, func(m, _ int) *step {
		isNewest := m == -1
		inbound := hop("reviews.shop", server("", 0.2, server("reviews", 5, query(5).failing(isNewest, "refused")).passing())).passing()
		inbound.unsent = isNewest
		return server("web", 5, client(1, inbound)).passing()
	})
	w.expect(true, "errors reviews pg dependency -1..")
}

func TestStoreCallsNoService(t *testing.T) {
	w := newWorld(t).run(15, 20, func(m, _ int) *step {
		late := m >= -5
		inbound := hop("reviews.shop", server("", 0.2, server("reviews", 5)))
		inbound.unsent = late
		inbound.late = 5 * time.Millisecond // within the query
		call := client(0.1, inbound)
		call.detached = true
		statement := query(pick(late, 900.0, 50))
		statement.late = time.Millisecond
		return server("web", 5, call, statement)
	})
	w.expect(true, "slow web pg dependency -5..")
}
