package findings

import (
	"cmp"
	"math"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"
)

// blameCase is a fleet in which 48 of the 80 requests of the last four minutes are hit, and fail.
type blameCase struct {
	// roots returns the traces of one request.
	roots      func(hit, late bool) []*step
	want, says string
}

func checkBlames(t *testing.T, cases map[string]blameCase) {
	t.Helper()
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			for n := range c.roots(false, false) {
				w.run(14, 20, func(m, i int) *step { return c.roots(m >= -4 && i < 12, m >= -4)[n] })
			}
			f := w.expect(true, c.want+" -4..")[0]
			if f.Severity == Minor || f.Harm == nil || math.Abs(f.Harm.Lost-48) > 4 || !strings.Contains(f.Summary, c.says) {
				t.Errorf("%s with harm %+v, want 48 lost and %q", f.Severity, f.Harm, c.says)
			}
			if strings.Contains(f.Summary, "The response flags say") != strings.Contains(c.says, "The response flags say") {
				t.Error(f.Summary)
			}
			if len(w.search(f.Selection)) == 0 {
				t.Errorf("%s finds nothing", f.Selection)
			}
		})
	}
}

// alone makes the roots of a case whose requests have one trace each.
func alone(root func(hit bool) *step) func(hit, late bool) []*step {
	return func(hit, _ bool) []*step { return []*step{root(hit)} }
}

// unless returns no children if they are left out.
func unless(leftOut bool, children ...*step) []*step { return pick(leftOut, nil, children) }

func TestCallThatWasNeverMade(t *testing.T) {
	const bug = "Cannot read properties of undefined"
	checkout := func(hit bool, message string) *step {
		return server("checkout", 5, unless(hit, server("pay", 20))...).failing(hit, message)
	}
	const own = "errors checkout own"
	const down = "errors checkout pay wait"
	checkBlames(t, map[string]blameCase{
		"a server throws first": {want: own, roots: alone(func(hit bool) *step { return checkout(hit, "500").throwing(hit, bug) })},
		"it only answers 500":   {want: own, roots: alone(func(hit bool) *step { return checkout(hit, "").answering(pick(hit, 500, 200)) })},
		"it sheds load":         {want: own, roots: alone(func(hit bool) *step { return checkout(hit, "").answering(pick(hit, 503, 200)) })},
		"an inner span throws first": {want: own, roots: alone(func(hit bool) *step {
			return server("checkout", 5, inside(unless(hit, server("pay", 20))...).failing(hit, bug)).passing()
		})},
		"the callee keeps its other callers": {want: own, roots: func(hit, _ bool) []*step {
			return []*step{checkout(hit, bug), server("refunds", 5, server("pay", 20))}
		}},
		"the request also lacks a later call of another service": {want: own, roots: alone(func(hit bool) *step {
			return server("front", 2, append([]*step{client(1, checkout(hit, bug))}, unless(hit, client(1, server("pay", 20)))...)...).passing()
		})},
		"it panics": {want: own, roots: alone(func(hit bool) *step { return checkout(hit, "dialog: entered unreachable code") })},
		"it refuses a broken body": {want: "status checkout 400 own", roots: alone(func(hit bool) *step {
			return checkout(hit, "unexpected EOF").answering(pick(hit, 400, 200))
		})},
		"the connection is refused": {want: down, roots: alone(func(hit bool) *step { return checkout(hit, "connect ECONNREFUSED 10.0.0.7:80") })},
		"the name is unknown":       {want: down, roots: alone(func(hit bool) *step { return checkout(hit, "java.net.UnknownHostException: pay") })},
		"it answers 502":            {want: down, roots: alone(func(hit bool) *step { return checkout(hit, "").answering(pick(hit, 502, 200)) })},
		"a Zipkin tag says that it is timed out": {want: down, roots: alone(func(hit bool) *step {
			s := server("checkout", pick(hit, 2000.0, 5), unless(hit, server("pay", 20))...)
			return s.answering(pick(hit, 500, 200)).with("error", pick(hit, "Read timed out", ""))
		})},
		"a Zipkin tag says that it is refused": {want: down, roots: alone(func(hit bool) *step {
			return checkout(hit, "").answering(pick(hit, 500, 200)).with("error", pick(hit, "Connection refused", ""))
		})},
	})
}

func TestConnectionErrorThatNamesItsPeer(t *testing.T) {
	const own = "errors checkout own"
	const down = "errors checkout payment wait"
	cases := map[string]blameCase{}
	for message, want := range map[string]string{
		"connect ECONNREFUSED 10.0.0.7:5432":                                      own,
		`connection to server at "payment-db", port 5432 failed`:                  own,
		"Failed to obtain JDBC Connection: Connection refused":                    own,
		"getaddrinfo ENOTFOUND tax.example.com":                                   own,
		`Get "https://tax.example.com/rate": dial tcp 192.0.2.7:443: i/o error`:   own,
		"HTTPConnectionPool(host='stock', port=80): Connection refused":           own,
		`Post "http://payment-svc/database": dial tcp 10.0.0.7:80: no route`:      down,
		"dial tcp: lookup pay.shop.svc on 10.96.0.10:53: no such host":            down,
		"Failed to connect to localhost:8081":                                     down,
		"Failed to connect to api-gateway:80":                                     down,
		"Connection refused at Checkout.java:120, after a lookup of the customer": down,
	} {
		cases[message] = blameCase{want: want, roots: alone(func(hit bool) *step {
			return server("checkout", 5, unless(hit, server("payment", 20))...).failing(hit, message)
		})}
	}
	checkBlames(t, cases)
}

func TestFirstMinuteOfUnavailability(t *testing.T) {
	for refused, want := range map[int]string{100: "errors front own -1..", 200: "errors front page wait -1.."} {
		w := newWorld(t).run(12, 200, func(m, i int) *step {
			hit := m == -1 && i < refused
			return server("front", 1, unless(hit, server("page", 20))...).answering(pick(hit, 503, 200))
		})
		w.expect(true, want)
	}
}

func TestServiceWithoutPodsBehindAnyGateway(t *testing.T) {
	for name, request := range map[string]func(down bool) *step{
		"only a server span": func(down bool) *step {
			return server("gateway", 1, unless(down, server("page", 20))...).answering(pick(down, 503, 200))
		},
		"Envoy": func(down bool) *step {
			return pick(down, proxied("gateway", ptrace.SpanKindServer, "page", 503, "UH"), ingress(200, inbound("page", 20, 200)))
		},
		"Envoy with a new route": func(down bool) *step {
			return pick(down, named("page:9080/v2/*", proxied("gateway", ptrace.SpanKindServer, "page", 503, "UH")), ingress(200, inbound("page", 20, 200)))
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t).run(16, 20, func(m, _ int) *step { return request(m >= -4) })
			if f := w.expect(true, "errors gateway page wait -4..")[0]; !strings.HasPrefix(causeTitle(f), "page is down") || f.Severity != Critical {
				t.Errorf("%s: %s", f.Severity, f.Title)
			}
		})
	}
}

func TestSpansThatOnlyReportAFailure(t *testing.T) {
	// The shapes are those of the recordings fastapi and spring-boot4-otel-conventions.
	fastAPI := func(code int, children ...*step) *step {
		send := internal("GET /rates http send", 0.02).with("http.status_code", code)
		return routed("/rates", server("api", 1, append(children, send)...)).answering(code)
	}
	checkBlames(t, map[string]blameCase{
		"a provider fails behind FastAPI": {want: "errors api rates dependency", roots: alone(func(hit bool) *step {
			return fastAPI(pick(hit, 500, 200), peer("rates", 5).answering(pick(hit, 503, 200))).throwing(hit, "Server error '503'")
		})},
		"FastAPI refuses": {want: "status api 422 own", says: "api (GET /rates)", roots: alone(func(hit bool) *step { return fastAPI(pick(hit, 422, 200)) })},
		"the database gives Spring no connection": {want: "errors orders postgres dependency", says: `available". About`, roots: alone(func(hit bool) *step {
			jdbc := func(name string) *step {
				s := &step{name: name, kind: ptrace.SpanKindClient, ms: 2, scope: "org.springframework.boot"}
				return s.with("jdbc.datasource.driver", "org.postgresql.Driver").with("jdbc.datasource.name", "postgres")
			}
			calls := unless(hit, jdbc("query").with("jdbc.query[0]", "select 1").with("peer.service", "postgres"))
			connection := jdbc("connection").failing(hit, "Connection is not available")
			const wrapped = "Request processing failed: Could not open JPA EntityManager"
			secured := internal("secured request", 1, append(calls, connection)...).failing(hit, wrapped)
			return server("orders", 1, secured, internal("security filterchain after", 0.2).failing(hit, wrapped)).answering(pick(hit, 500, 200))
		})},
		"a database fails behind Spring Security": {want: "errors orders pg dependency", roots: alone(func(hit bool) *step {
			const wrapped = "Request processing failed: read only"
			secured := internal("secured request", 1, query(3).failing(hit, "read only")).failing(hit, wrapped)
			return server("orders", 1, secured, internal("security filterchain after", 0.2).failing(hit, wrapped)).answering(pick(hit, 500, 200))
		})},
	})
}

func TestFailuresThatAreHandledOrPassedOn(t *testing.T) {
	checkBlames(t, map[string]blameCase{
		"a resolver fails within HTTP 200": {want: "errors graph own", roots: alone(func(hit bool) *step {
			resolver := internal("graphql.resolve cart", 5).with("graphql.field.path", "cart").failing(hit, "no cart")
			return server("web", 5, client(1, graphQL(internal("query Cart", 1, resolver)))).failing(hit, "no data")
		})},
		"a service between has no status": {want: "errors pay own", roots: alone(func(hit bool) *step {
			orders := server("orders", 5, client(1, server("pay", 5).failing(hit, "no key")))
			return server("web", 5, client(1, orders)).answering(pick(hit, 500, 200))
		})},
		"a later call to another URL succeeds": {want: "errors web rates.example dependency", roots: alone(func(hit bool) *step {
			get := func(url string) *step {
				return (&step{name: "GET", kind: ptrace.SpanKindClient, ms: 5}).with("http.url", url)
			}
			return server("web", 5, get("http://rates.example/now").failing(hit, "reset"), get("http://audit.example/")).answering(pick(hit, 500, 200))
		})},
		// The spans are those of WebFlux with the Java agent.
		"a call is timed out without a status": {want: "slow quotes partner dependency", roots: alone(func(hit bool) *step {
			call := peer("partner", pick(hit, 300.0, 15)).answering(pick(hit, 0, 200))
			if hit {
				call.with("error.type", "cancelled")
				call.scope = "io.opentelemetry.spring-webflux-5.0"
			}
			return server("quotes", 10, call).answering(pick(hit, 500, 200))
		})},
	})
}

func TestExceptionBesideAHandledFailure(t *testing.T) {
	w := newWorld(t).run(14, 20, func(m, i int) *step {
		hit := m >= -4 && i < 12
		ads := server("ads", 5, query(3).failing(m >= -4, "read only"))
		return server("web", 5, client(1, ads)).answering(pick(hit, 500, 200)).throwing(hit, "nil map")
	})
	w.expect(true, "errors web own -4..; errors ads pg dependency -4..")
}

func TestOriginInANewOperation(t *testing.T) {
	renamed := func(late bool, s *step) *step { return named(pick(late, "POST /v2/pay", "POST /pay"), s) }
	web := func(call *step) *step { return server("web", 5, call).passing() }
	checkBlames(t, map[string]blameCase{
		"it is renamed": {want: "errors pay own", says: "have the operation POST /v2/pay, which had no calls", roots: func(hit, late bool) []*step {
			return []*step{web(client(1, renamed(late, server("pay", 5)).failing(hit, "no key")))}
		}},
		"it is renamed at the entry point": {want: "errors pay own", roots: func(hit, late bool) []*step {
			return []*step{renamed(late, server("pay", 5)).failing(hit, "no key")}
		}},
		"it is renamed, and timed out": {want: "slow pay own", says: "the operation POST /v2/pay", roots: func(hit, late bool) []*step {
			return []*step{web(client(1, renamed(late, server("pay", pick(hit, 1000.0, 20)))).failing(hit, "deadline exceeded"))}
		}},
		"it is a new step": {want: "errors pay own", says: `"no key"`, roots: func(hit, late bool) []*step {
			pay := server("pay", 5, unless(!late, inside().failing(hit, "no key"))...).answering(pick(hit, 500, 200))
			return []*step{web(client(1, pay).failing(hit, "500"))}
		}},
		"it is a new statement": {want: "errors pay pg dependency", roots: func(hit, late bool) []*step {
			return []*step{web(client(1, server("pay", 5, named(pick(late, "UPDATE", "SELECT"), query(3)).failing(hit, "read only")).passing()))}
		}},
	})
}

func TestRenamedOperationThatFailsAsBefore(t *testing.T) {
	w := newWorld(t).run(14, 30, func(m, i int) *step {
		return named(pick(m >= -4, "POST /v2/pay", "POST /pay"), server("pay", 5)).failing(i < 3, "declined")
	})
	w.expect(true, "")
}

func TestParentThatNeverArrives(t *testing.T) {
	platform := func(callee *step) *step {
		between := server("platform", 1, callee)
		between.unsent = true
		return between
	}
	call := func(callee *step) *step {
		return client(1, platform(callee)).with("server.address", "cart-abc123-uc.a.run.app").failing(callee.message != "", "500")
	}
	checkBlames(t, map[string]blameCase{
		"the callee fails": {want: "errors cart own", roots: alone(func(hit bool) *step {
			return platform(server("web", 5, call(server("cart", 20).failing(hit, "no cart"))).passing())
		})},
		"its database fails": {want: "errors cart pg dependency", roots: alone(func(hit bool) *step {
			return server("web", 5, call(server("cart", 20, query(3).failing(hit, "read only")).passing())).passing()
		})},
		"the callee is gone": {want: "errors web cart wait", roots: alone(func(hit bool) *step {
			gone := peer("cart-abc123-uc.a.run.app", 1).failing(true, "503")
			return server("web", 5, pick(hit, gone, call(server("cart", 20)))).passing()
		})},
		"the callee is timed out": {want: "slow cart own", roots: alone(func(hit bool) *step {
			late := call(server("cart", pick(hit, 1000.0, 20))).failing(hit, "deadline exceeded")
			late.timeout = 300 * time.Millisecond
			return server("web", 5, late).passing()
		})},
		"a gateway sends only its server span": {want: "errors cart own", roots: alone(func(hit bool) *step {
			return server("kong", 1, platform(server("cart", 20).failing(hit, "no cart"))).failing(hit, "500")
		})},
	})
}

// proxied is a span of Envoy with Istio's settings. to is the service that it calls, or "" for its own application.
func proxied(service string, kind ptrace.SpanKind, to string, code int, flags string, children ...*step) *step {
	host := cmp.Or(to, service) + ":9080"
	s := &step{service: service + ".shop", name: host + "/*", kind: kind, ms: 0.2, children: children}
	s.with("http.url", "http://"+pick(service == "gateway", "shop.example.com", host)+"/")
	cluster := pick(to == "", "inbound|9080||", "outbound|9080||"+to+".shop.svc.cluster.local")
	return s.with("component", "proxy").with("upstream_cluster", cluster).with("response_flags", flags).with("istio.namespace", "shop").
		with("istio.canonical_service", service).with("http.method", "GET").with("http.status_code", code)
}

func inbound(service string, ms float64, code int, children ...*step) *step {
	s := proxied(service, ptrace.SpanKindServer, "", code, "-", children...)
	s.ms = ms
	return s
}

func outbound(service, to string, code int, flags string, children ...*step) *step {
	return proxied(service, ptrace.SpanKindClient, to, code, flags, children...)
}

// ingress is a gateway of Istio 1.28, which passes a request on to page.
func ingress(code int, page *step) *step {
	return proxied("gateway", ptrace.SpanKindServer, "page", code, "-", named("router egress", outbound("gateway", "page", code, "-", page)))
}

func TestBlameInAMesh(t *testing.T) {
	code := func(hit bool, code int) int { return pick(hit, code, 200) }
	atGateway := func(kind ptrace.SpanKind, status int, flags string) func(hit, late bool) []*step {
		return alone(func(hit bool) *step {
			page := inbound("page", 20, 200)
			passed := pick(kind == ptrace.SpanKindServer, ingress(200, page), outbound("gateway", "page", 200, "-", page))
			return pick(hit, proxied("gateway", kind, "page", status, flags), passed)
		})
	}
	const noPods = "The response flags say that no healthy instance was ready for the call (UH)."
	const breaker = "The response flags say that the circuit breaker refused the call (UO)."
	checkBlames(t, map[string]blameCase{
		"no ready pod behind a gateway":     {want: "errors gateway page wait", says: noPods, roots: atGateway(ptrace.SpanKindServer, 503, "UH")},
		"the breaker of an earlier gateway": {want: "errors gateway page wait", says: breaker, roots: atGateway(ptrace.SpanKindClient, 503, "UO")},
		"a gateway's rate limit is its own": {want: "status gateway 429 own", says: "The response flags say that the rate limit", roots: atGateway(ptrace.SpanKindServer, 429, "RL")},
		"so is its overload":                {want: "errors gateway own", says: "The response flags say that the overloaded", roots: atGateway(ptrace.SpanKindServer, 503, "OM")},
		"also in an earlier gateway":        {want: "errors gateway own", says: "The response flags say that the overloaded", roots: atGateway(ptrace.SpanKindClient, 503, "OM")},
		"no pods of a callee without spans": {want: "errors gateway page.shop.svc.cluster.local dependency", says: noPods, roots: alone(func(hit bool) *step {
			passed := proxied("gateway", ptrace.SpanKindServer, "page", 200, "-", outbound("gateway", "page", 200, "-"))
			return pick(hit, proxied("gateway", ptrace.SpanKindServer, "page", 503, "UH"), passed)
		})},
		"the breaker of a sidecar": {want: "errors page details wait", says: breaker, roots: alone(func(hit bool) *step {
			call := outbound("page", "details", code(hit, 503), pick(hit, "UO", "-"), unless(hit, inbound("details", 20, 200))...)
			return ingress(code(hit, 500), inbound("page", 5, code(hit, 500), call))
		})},
		"no ready pod behind an application with spans": {want: "errors page details wait", says: noPods, roots: alone(func(hit bool) *step {
			call := outbound("page", "details", code(hit, 503), pick(hit, "UH", "-"), unless(hit, inbound("details", 20, 200))...)
			application := server("page", 5, client(0.2, call).answering(code(hit, 503))).answering(code(hit, 500))
			return ingress(code(hit, 500), inbound("page", 0.2, code(hit, 500), application))
		})},
		"a sidecar times a call out": {want: "slow details own", says: "The response flags say that the call timed out (UT).", roots: alone(func(hit bool) *step {
			callee := inbound("details", pick(hit, 1000.0, 20), code(hit, 0)).with("response_flags", pick(hit, "DC", "-"))
			return ingress(code(hit, 500), inbound("page", 5, code(hit, 500), outbound("page", "details", code(hit, 504), pick(hit, "UT", "-"), callee)))
		})},
		"an application fails before it calls": {want: "errors page own", roots: alone(func(hit bool) *step {
			return ingress(code(hit, 500), inbound("page", 5, code(hit, 500), unless(hit, outbound("page", "details", 200, "-", inbound("details", 20, 200)))...))
		})},
		"an application is dead behind its sidecar": {want: "errors page own", says: "The response flags say that the proxy could not connect", roots: alone(func(hit bool) *step {
			page := inbound("page", 5, code(hit, 503), unless(hit, outbound("page", "details", 200, "-", inbound("details", 20, 200)))...)
			return ingress(code(hit, 503), page.with("response_flags", pick(hit, "UF", "-")))
		})},
	})
}

func TestHeadersThatAreNotForwarded(t *testing.T) {
	code := func(hit bool, code int) int { return pick(hit, code, 200) }
	request := func(hit bool, ms float64) *step { return ingress(code(hit, 500), inbound("page", ms, code(hit, 500))) }
	call := func(from, to string, code int) *step { return outbound(from, to, code, "-", inbound(to, 20, code)) }
	checkBlames(t, map[string]blameCase{
		"the callee fails": {want: "errors details own", says: "Affected callers: ", roots: func(hit, _ bool) []*step {
			return []*step{request(hit, 40), call("page", "details", code(hit, 500)), call("page", "reviews", 200)}
		}},
		"each request makes several calls": {want: "errors details own", roots: func(hit, _ bool) []*step {
			return []*step{request(hit, 60), call("page", "details", code(hit, 500)), call("page", "details", code(hit, 500))}
		}},
		"behind an earlier gateway": {want: "errors details own", roots: func(hit, _ bool) []*step {
			return []*step{outbound("gateway", "page", code(hit, 500), "-", inbound("page", 40, code(hit, 500))), call("page", "details", code(hit, 500))}
		}},
		"the application has spans": {want: "errors details pg dependency", roots: func(hit, _ bool) []*step {
			page := inbound("page", 0.2, code(hit, 500), server("page", 40).answering(code(hit, 500)))
			details := inbound("details", 0.2, code(hit, 500), server("details", 5, query(3).failing(hit, "read only")).answering(code(hit, 500)))
			return []*step{ingress(code(hit, 500), page), outbound("page", "details", code(hit, 500), "-", details), call("page", "reviews", 200)}
		}},
		"the callee refuses": {want: "status details 403 own", roots: func(hit, _ bool) []*step {
			return []*step{request(hit, 40), call("page", "details", code(hit, 403))}
		}},
		"the refusal is passed on": {want: "status details 403 own", roots: func(hit, _ bool) []*step {
			return []*step{ingress(code(hit, 403), inbound("page", 40, code(hit, 403))), call("page", "details", code(hit, 403))}
		}},
		"two applications forward none": {want: "errors ratings own", roots: func(hit, _ bool) []*step {
			return []*step{request(hit, 40), call("page", "reviews", code(hit, 500)), call("reviews", "ratings", code(hit, 500))}
		}},
		"the callee has no pods": {want: "errors page details wait", says: "The response flags say that no healthy", roots: func(hit, _ bool) []*step {
			return []*step{request(hit, 40), pick(hit, outbound("page", "details", 503, "UH"), call("page", "details", 200))}
		}},
		"the callee is timed out": {want: "slow details own", says: "The response flags say that the call timed out", roots: func(hit, _ bool) []*step {
			late := outbound("page", "details", 504, "UT", inbound("details", 1000, 0).with("response_flags", "DC"))
			late.timeout = time.Second
			return []*step{request(hit, pick(hit, 1000.0, 40)), pick(hit, late, call("page", "details", 200))}
		}},
		"the application itself fails": {want: "errors page own", roots: func(hit, _ bool) []*step {
			return []*step{request(hit, 40), call("page", "details", 200)}
		}},
	})
}

func TestSlowCalleeBehindHeadersThatAreNotForwarded(t *testing.T) {
	w := newWorld(t)
	w.run(14, 20, func(m, _ int) *step { return ingress(200, inbound("page", pick(m >= -4, 820.0, 40), 200)) })
	w.run(14, 20, func(m, _ int) *step {
		return outbound("page", "details", 200, "-", inbound("details", pick(m >= -4, 800.0, 20), 200))
	})
	if f := w.expect(true, "slow details own -4..")[0]; math.Abs(f.Harm.Delayed-80) > 4 {
		t.Errorf("80 requests were delayed: %+v", f.Harm)
	}
}
