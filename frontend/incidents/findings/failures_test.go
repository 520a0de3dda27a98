package findings

import (
	"cmp"
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"
)

// failureCase is what web does for a request. In the last four minutes, 48 of 80 requests are broken, and fail.
type failureCase struct {
	call func(broken bool) *step
	want string
}

func (c failureCase) check(t *testing.T) (*world, *Finding) {
	t.Helper()
	w := newWorld(t).run(12, 20, func(m, i int) *step {
		broken := m >= -4 && i < 12
		return server("front", 2, client(1, server("web", 5, c.call(broken)).failing(broken, "upstream"))).passing()
	})
	f := w.expect(true, c.want+" -4..")[0]
	if f.Harm == nil || math.Abs(f.Harm.Lost-48) > 3 {
		t.Errorf("48 requests were lost: %+v", f.Harm)
	}
	if lost, _ := w.counts(f).Spans(false); lost == nil || math.Abs(float64(*lost)-48) > 3 {
		t.Error("the lost requests were not counted")
	}
	return w, f
}

func inside(children ...*step) *step {
	return &step{name: "work", kind: ptrace.SpanKindInternal, ms: 1, children: children}
}

func (s *step) throwing(throws bool, message string) *step {
	s.exception = pick(throws, message, s.exception)
	return s
}

func TestBlameForACrashLoop(t *testing.T) {
	to := func(service, address string) *step {
		return client(1, server(service, 5)).with("server.address", address)
	}
	refused := func(address string) *step { return peer(address, 0.1).failing(true, "refused") }
	const down = "errors web pay wait"
	for name, c := range map[string]failureCase{
		"no address":       {want: down, call: func(broken bool) *step { return pick(broken, refused(""), to("pay", "10.0.0.7")) }},
		"a new IP address": {want: down, call: func(broken bool) *step { return pick(broken, refused("10.0.0.8"), to("pay", "10.0.0.7")) }},
		"the target of a procedure": {want: down, call: func(broken bool) *step {
			return pick(broken, refused("billing"), to("pay", "10.0.0.7")).with("rpc.system", "grpc")
		}},
		"one of two callees": {want: down, call: func(broken bool) *step {
			return inside(to("ads", "10.0.0.6"), pick(broken, refused(""), to("pay", "10.0.0.7")))
		}},
		"the caller waits for it until its deadline": {want: down, call: func(broken bool) *step {
			return pick(broken, peer("", 1000).failing(true, "deadline exceeded"), to("pay", "10.0.0.7"))
		}},
		"the attempt to connect has a span": {want: down, call: func(broken bool) *step {
			call := refused("")
			call.children = []*step{named("tcp.connect", inside()).failing(true, "refused")}
			return pick(broken, call, to("pay", "10.0.0.7"))
		}},
		"a deeper call is cancelled because of it": {want: down, call: func(broken bool) *step {
			other := client(1, server("ads", 2, query(2).failing(broken, "canceled")).passing())
			return inside(detached(pick(broken, refused(""), to("pay", "10.0.0.7"))), named("Ads", other))
		}},
		"not for another host": {want: "errors web new.example.com dependency", call: func(broken bool) *step {
			return pick(broken, refused("new.example.com"), to("pay", "10.0.0.7"))
		}},
		"not if it gets all its calls": {want: "errors web", call: func(broken bool) *step {
			return inside(to("pay", "10.0.0.7"), to("pay", "10.0.0.7"), pick(broken, refused(""), peer("bank", 5)))
		}},
	} {
		t.Run(name, func(t *testing.T) { c.check(t) })
	}
}

func TestBlameForAnException(t *testing.T) {
	pay := func(broken bool) *step { return server("pay", 20).throwing(broken, "nil map") }
	for name, call := range map[string]func(broken bool) *step{
		"no status": func(broken bool) *step { return client(1, pay(broken)) },
		"no route":  func(broken bool) *step { return client(1, named(pick(broken, "POST", "POST /pay"), pay(broken))) },
		"no route and no code": func(broken bool) *step {
			return client(1, named(pick(broken, "POST", "POST /pay"), pay(broken)).answering(pick(broken, 0, 200)))
		},
		"status 200":           func(broken bool) *step { return client(1, pay(broken).with("http.response.status_code", 200)) },
		"an inner span":        func(broken bool) *step { return client(1, server("pay", 5, inside().throwing(broken, "nil map"))) },
		"behind a proxy":       func(broken bool) *step { return client(1, envoy("envoy", 1, pay(broken))) },
		"beside a handled one": func(broken bool) *step { return client(1, pay(broken).throwing(!broken, "cache miss")) },
		"in a mesh": func(broken bool) *step {
			call := istio("web", 1, pay(broken))
			call.children[0].failing(broken, "reset").children[0].failing(broken, "reset")
			return call
		},
	} {
		t.Run(name, func(t *testing.T) {
			w, f := failureCase{want: "errors pay own", call: func(broken bool) *step { return call(broken).failing(broken, "EOF") }}.check(t)
			if f.Message != "nil map" || len(f.Causes) > 0 || f.Severity != Critical || !strings.HasPrefix(causeTitle(f), "60 % of the calls to pay") {
				t.Errorf("%s: %s", f.Severity, f.Summary)
			}
			example := fmt.Sprintf(` | { trace:id = %q && span:id = %q && event.exception.message = "nil map" }`, f.Example.TraceID, f.Example.SpanID)
			if len(w.search(f.Selection+example)) == 0 || len(w.search(f.Query+example)) == 0 || f.Normal == nil {
				t.Errorf("%s must find %v; normal is %v", f.Selection, f.Example, f.Normal)
			}
		})
	}
}

func TestExceptionsThatAreNoOrigin(t *testing.T) {
	for name, c := range map[string]failureCase{
		"it waited for a failed child": {want: "errors pay pg dependency", call: func(broken bool) *step {
			return client(1, server("pay", 5, query(3).failing(broken, "read only")).throwing(broken, "nil row")).failing(broken, "EOF")
		}},
		"it was always there": {want: "errors web pay wait", call: func(broken bool) *step {
			return client(1, server("pay", 20).throwing(true, "no coupon")).failing(broken, "reset")
		}},
		"its caller succeeds": {want: "errors web own", call: func(broken bool) *step {
			return client(1, server("pay", 5).throwing(broken, "no coupon"))
		}},
	} {
		t.Run(name, func(t *testing.T) { c.check(t) })
	}
}

func TestBlameForTimeouts(t *testing.T) {
	ms := func(broken bool) float64 { return pick(broken, 1000.0, 20) }
	deadline := func(broken bool, callee *step) *step {
		return client(1, callee.passing()).failing(broken, "deadline exceeded")
	}
	for name, c := range map[string]failureCase{
		"of the call itself": {want: "slow web bank dependency", call: func(broken bool) *step {
			return peer("bank", ms(broken)).failing(broken, "ConnectionPool: Read timed out")
		}},
		"a database, two hops below": {want: "slow ledger pg dependency", call: func(broken bool) *step {
			return deadline(broken, server("pay", 2, client(1, server("ledger", 2, query(ms(broken)).failing(broken, "closed")).passing())))
		}},
		"only a code says so": {call: func(broken bool) *step {
			return client(1, server("pay", ms(broken)).failing(broken, "?")).with("rpc.grpc.status_code", pick(broken, 4, 0))
		}},
		"only the durations say so": {call: func(broken bool) *step {
			call := client(1, server("pay", ms(broken)).throwing(broken, "broken pipe")).failing(broken, "?")
			call.timeout = 300 * time.Millisecond
			return call
		}},
		"a tight timeout": {call: func(broken bool) *step {
			call := deadline(broken, server("pay", ms(broken)))
			call.timeout = 40 * time.Millisecond
			return call
		}},
		"the operation also has a slower callee": {call: func(broken bool) *step {
			return inside(client(1, server("report", 900)), deadline(broken, server("pay", ms(broken))))
		}},
		"not if it is unavailable": {want: "errors web bank dependency", call: func(broken bool) *step {
			return peer("bank", ms(broken)).failing(broken, "i/o timeout").with("rpc.grpc.status_code", pick(broken, 14, 0))
		}},
		"a query finds the time used up": {call: func(broken bool) *step {
			return deadline(broken, server("pay", ms(broken), query(1).failing(broken, "canceled")))
		}},
		"a call finds the time used up": {call: func(broken bool) *step {
			return deadline(broken, server("pay", ms(broken), pick(broken, peer("", 0.1).failing(true, "canceled"), client(1, server("ledger", 2)))))
		}},
		"not at the usual speed": {want: "errors web bank dependency", call: func(broken bool) *step {
			return peer("bank", 20).failing(broken, "timeout")
		}},
		"not for a late error": {want: "errors web bank dependency", call: func(broken bool) *step {
			return peer("bank", ms(broken)).failing(broken, "no funds")
		}},
		"not without a connection": {want: "errors web bank dependency", call: func(broken bool) *step {
			return peer("bank", ms(broken)).failing(broken, "connect ETIMEDOUT")
		}},
		"not if retries use up the time": {want: "errors pay bank dependency", call: func(broken bool) *step {
			return deadline(broken, server("pay", ms(broken), peer("bank", 5).failing(broken, "busy"), peer("bank", 5).failing(broken, "canceled")))
		}},
	} {
		t.Run(name, func(t *testing.T) {
			c.want = cmp.Or(c.want, "slow pay own")
			_, f := c.check(t)
			if f.Severity != Critical || strings.Contains(f.Summary, "cancelled after a timeout") != (f.Kind == Slow) {
				t.Errorf("%s: %s", f.Severity, f.Summary)
			}
		})
	}
}

func TestFailuresOfOneVersion(t *testing.T) {
	for name, c := range map[string]failureCase{
		"it panics": {want: "errors pay own", call: func(broken bool) *step {
			pay := named(pick(broken, "POST", "POST /pay"), server("pay", 5)).throwing(broken, "nil map")
			pay.version = pick(broken, "2", "1")
			return client(1, pay).failing(broken, "EOF")
		}},
		"its queries time out": {want: "errors pay pg own", call: func(broken bool) *step {
			pay := server("pay", 5, query(pick(broken, 1000.0, 3)).failing(broken, "statement timeout")).passing()
			pay.version = pick(broken, "2", "1")
			pay.children[0].version = pay.version
			return client(1, pay)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			if _, f := c.check(t); len(f.Causes) != 1 || f.Causes[0].Value != "2" {
				t.Error(f.Summary)
			}
		})
	}
}

func TestExceptionInsideAFailedCallIsQuoted(t *testing.T) {
	_, f := failureCase{want: "errors pay own", call: func(broken bool) *step {
		pay := server("pay", 5, inside().throwing(broken, "nil map")).with("http.response.status_code", pick(broken, 500, 200))
		return client(1, pay).failing(broken, "500")
	}}.check(t)
	if f.Message != "nil map" {
		t.Error(f.Summary)
	}
}

func TestWordingOfOneFault(t *testing.T) {
	for name, api := range map[string]func(fails, isFirst bool) *step{
		"errors api own": func(fails, isFirst bool) *step {
			return server("api", 10).failing(fails, pick(isFirst, "no rate for 'acme'", "no rate for 'globex'"))
		},
		"errors api pg dependency": func(fails, isFirst bool) *step {
			return server("api", 10, query(3).failing(fails, pick(isFirst, "connection refused", "unexpected EOF")))
		},
	} {
		w := newWorld(t).run(20, 20, func(m, _ int) *step { return behindWeb(api(m >= -8 && m != -4, m < -4)) })
		w.expect(true, name+" -8..")
	}
}

func TestLateErrorsOfADatabase(t *testing.T) {
	for message, kind := range map[string]string{
		"Timeout connecting to server":                       "errors",
		"connection to server at pg failed: timeout expired": "errors",
		"Transaction aborted: deadlock":                      "errors",
		"The operation was aborted":                          "slow",
		"read from connect.example.test timed out":           "slow",
	} {
		w := newWorld(t).run(12, 20, func(m, _ int) *step {
			return server("api", 5, query(pick(m >= -4, 1000.0, 3)).failing(m >= -4, message)).passing()
		})
		if f := w.expect(true, kind+" api pg dependency -4..")[0]; f.Message != message {
			t.Errorf("%q is not quoted: %s", message, f.Summary)
		}
	}
}
