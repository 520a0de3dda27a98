package findings

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/frontend/incidents/conditions"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/tenant"
	"go.opentelemetry.io/collector/pdata/ptrace"
)

// losses are the milliseconds that a fault adds in each place of shop.
type losses struct{ own, webToStock, cartToStock, webToCart, webToAds, database float64 }

// shop is a request to web, which calls stock, cart and ads. cart calls stock too, which has a database.
func shop(l losses, call func(caller string, ms float64, callee *step) *step) *step {
	stock := func() *step { return server("stock", 5+l.own, query(3+l.database)) }
	return server("web", 5, call("web", 1+l.webToStock, stock()), call("web", 1+l.webToAds, server("ads", 5)),
		call("web", 1+l.webToCart, server("cart", 5, call("cart", 1+l.cartToStock, stock()))))
}

func TestBlameForTime(t *testing.T) {
	direct := func(_ string, ms float64, callee *step) *step { return client(ms, callee) }
	for name, c := range map[string]struct {
		losses
		want, withoutKinds string
	}{
		"own time":               {losses{own: 200}, "slow stock own -4..", ""},
		"a database":             {losses{database: 200}, "slow stock pg dependency -4..", "slow stock own -4.."},
		"several callers wait":   {losses{webToStock: 200, cartToStock: 200}, "slow stock wait -4..", ""},
		"one edge":               {losses{cartToStock: 200}, "slow cart stock wait -4..", ""},
		"the only caller waits":  {losses{webToAds: 200}, "slow web ads wait -4..", ""},
		"a caller waits for all": {losses{webToStock: 100, webToCart: 100, webToAds: 100}, "slow web own -4..", ""},
		"a callee without CPU":   {losses{own: 100, webToStock: 100, cartToStock: 100}, "slow stock own -4..", ""},
	} {
		for _, setup := range []string{"plain", "without kinds", "istio", "a shared proxy"} {
			t.Run(name+", "+setup, func(t *testing.T) {
				if name != "several callers wait" {
					effort.Require(t, effort.Full)
				}
				w, call, want := newWorld(t), direct, c.want
				switch setup {
				case "without kinds":
					w.noKinds, want = true, pick(c.withoutKinds != "", c.withoutKinds, want)
				case "istio":
					call = istio
				case "a shared proxy":
					call = func(_ string, ms float64, callee *step) *step { return client(0.1, envoy("envoy", ms, callee)) }
				}
				w.run(14, 12, func(m, _ int) *step { return shop(pick(m >= -4, c.losses, losses{}), call) })
				f := w.expect(true, want)[0]
				if f.Harm == nil || f.Harm.Delayed < 40 || f.Harm.Delayed > 48 || f.Harm.Lost != 0 {
					t.Errorf("48 requests were delayed: %+v", f.Harm)
				}
				if f.Origin == Wait && (f.Wait == nil || f.Wait.Before > 0.002 || f.Wait.Now < 0.17 || f.Wait.Now > 0.24) {
					t.Errorf("the wait went from 1 to 200 ms: %+v", f.Wait)
				}
				if setup == "plain" || setup == "istio" { // rollups have both ends of these edges
					if quick := w.find(false); len(quick) != 1 || quick[0].Incident != f.Incident {
						t.Errorf("from rollups: %s", outline(quick))
					}
				}
			})
		}
	}
}

// One request in 16 is delayed, and all requests have one name. Others have been as slow before.
func TestBlameForARareRoute(t *testing.T) {
	w := newWorld(t)
	w.noKinds = true
	w.run(10, 48, func(m, i int) *step {
		if i%16 == 0 {
			return server("gateway", 1, client(pick(m >= -3, 900.0, 2), server("orders", 20)))
		}
		return server("gateway", 1, client(2, server("search", pick(i == 1 && m%3 == 0, 900.0, 20))))
	})
	w.expect(false, "")
	found := w.expect(true, "slow gateway orders wait -3..")

	// A caller that has had the traces read since the last slow call would know a finding if there was one.
	for _, c := range []struct {
		followed time.Duration
		known    []*Finding
		checked  bool
		want     int
	}{{0, nil, true, 0}, {0, nil, false, 1}, {0, found, true, 1}, {time.Minute, nil, true, 1}} {
		r := Request{Start: now.Add(-time.Hour), End: now, Causes: true, Followed: now.Add(-c.followed), Ongoing: c.known, Checked: c.checked}
		a, err := Find(t.Context(), w.querier, tenant.Single, r)
		if err != nil || len(a.Findings) != c.want {
			t.Errorf("%+v: %v, %v", c, a, err)
		}
	}
}

func TestUncheckedSuspects(t *testing.T) {
	r := Request{Start: now.Add(-time.Hour), End: now, Causes: true}
	for _, services := range []int{maxSuspects, maxSuspects + 1} {
		w := newWorld(t)
		w.noKinds = true
		for n := range services {
			w.run(10, 48, func(m, i int) *step {
				slow := i%16 == 0 && m >= -3 || i == 1 && m%3 == 0
				return server(fmt.Sprint("gateway", n), pick(slow, 900.0, 20))
			})
		}
		a, err := Find(t.Context(), w.querier, tenant.Single, r)
		if err != nil || a.Unchecked != (services > maxSuspects) {
			t.Errorf("%d services: %+v, %v", services, a, err)
		}
	}
	noTraces := flows{list: []flow{{Key: operation("pay", "charge"), at: change(-5, 0, 0, 50)}}, minutes: 120}
	a, err := Find(t.Context(), noTraces, tenant.Single, r)
	if err != nil || !a.Unchecked {
		t.Errorf("without traces: %+v, %v", a, err)
	}
}

func TestBlameForFailures(t *testing.T) {
	for name, c := range map[string]struct {
		call  func(broken bool, i int) *step
		want  string
		title string
	}{
		"the callee, whose cache always misses": {want: "errors pay own -4..", title: "100 % of the calls to pay fail", call: func(broken bool, _ int) *step {
			return client(1, server("pay", 5, peer("cache", 1).failing(true, "miss")).failing(broken, "no key"))
		}},
		"a dependency": {want: "errors pay pg dependency -4..", title: "100 % of the calls to pg fail", call: func(broken bool, _ int) *step {
			return client(1, server("pay", 5, query(3).failing(broken, "deadlock")).passing())
		}},
		"a callee that is gone from an address with another name": {want: "errors web pay wait -4..", title: "pay is down",
			call: func(broken bool, _ int) *step {
				return pick(broken, peer("10.0.0.7", 1).failing(true, "refused"), client(1, server("pay", 5)).with("server.address", "10.0.0.7"))
			}},
		"a callee that is gone behind a proxy": {want: "errors web pay wait -4..", title: "pay is down", call: func(broken bool, _ int) *step {
			proxy := envoy("envoy", 1, server("pay", 5))
			if broken { // Envoy sets no span status
				proxy.with("http.status_code", "503").children[0].with("http.status_code", "503").children = nil
			}
			return client(1, proxy).failing(broken, "503")
		}},
		"the network": {want: "errors web pay wait -4..", title: "100 % of the calls to pay fail", call: func(broken bool, _ int) *step {
			return client(3, server("pay", 5)).failing(broken, "reset")
		}},
		"a timeout": {want: "slow pay own -4..", call: func(broken bool, _ int) *step {
			return client(1, server("pay", pick(broken, 1000.0, 5))).failing(broken, "deadline exceeded")
		}},
		"retries with a pause": {want: "errors pay own -4..", call: func(broken bool, i int) *step {
			retrying := &step{name: "charge", kind: ptrace.SpanKindInternal, ms: pick(broken, 300.0, 1)}
			for range pick(broken, 3, 0) {
				retrying.children = append(retrying.children, client(1, server("pay", 5).failing(true, "busy")))
			}
			retrying.children = append(retrying.children, client(1, server("pay", 5)))
			return retrying
		}},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t).run(16, 15, func(m, i int) *step {
				return server("front", 2, client(1, server("web", 5, c.call(m >= -4, i)).passing())).passing()
			})
			f := w.expect(true, c.want)[0]
			if c.title != "" && causeTitle(f) != c.title || !slices.Contains(f.Suffering, "front") {
				t.Errorf("%s; suffering: %v", f.Title, f.Suffering)
			}
			if !slices.ContainsFunc(f.Minor, func(c conditions.Minor) bool { return c.Service == "front" && c.Operation == "serve front" }) {
				t.Errorf("the conditions are %v", f.Minor)
			}
		})
	}
}

func TestRankByHarm(t *testing.T) {
	w := newWorld(t).run(24, 30, func(m, i int) *step {
		switch i % 6 {
		case 0: // an outage that has just ended
			return server("checkout", 20).failing(m >= -6 && m < -2, "no database")
		case 1: // three times slower, but only by milliseconds
			return server("authz", pick(m >= -8, 9.0, 2))
		case 2: // failures that the caller hides from its users
			return server("home", 20, client(1, server("ads", 5).failing(m >= -8, "no ads")))
		case 3: // nobody would feel this
			return server("flags", pick(m >= -12, 7.5, 4))
		case 4:
			return server("search", pick(m >= -5, 400.0, 40))
		}
		return server("report", pick(m >= -5, 3000.0, 40))
	})
	found := w.expect(true, "slow report own -5..; slow search own -5..; errors checkout own -6..-2; slow authz own -8..; errors ads own -8..")
	var got []string
	for _, f := range found {
		got = append(got, fmt.Sprint(f.Severity, " ", f.Harm.Lost))
	}
	if want := "major 0, major 0, critical 20, minor 0, minor 0"; strings.Join(got, ", ") != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestFewDelaysRankLow(t *testing.T) {
	w := newWorld(t).run(16, 200, func(m, i int) *step {
		switch {
		case i < 3:
			return server("rare", pick(m >= -4, 50.0, 10))
		case i < 6:
			return server("past", pick(m >= -8 && m < -4, 200.0, 10))
		}
		return server("busy", pick(m >= -8, 24.0, 4))
	})
	w.expect(true, "slow busy own -8..; slow rare own -4..; slow past own -8..-4")
}

// A bank is slow, and then times out. Users give up, and fewer messages are sent.
func TestOneIncidentIsOneFinding(t *testing.T) {
	w := newWorld(t).run(20, 60, func(m, i int) *step {
		broken := m >= -5
		if broken && i >= 20 {
			return nil
		}
		pay := server("pay", 5, peer("bank.example", pick(broken, 3000.0, 50)).failing(broken && i%10 != 0, "timeout")).passing()
		web := server("web", 5, client(1, pay)).passing()
		if web.message == "" {
			web.children = append(web.children, publish("paid", consumer("mailer", time.Millisecond)))
		}
		return web
	})
	f := w.expect(true, "slow pay bank.example dependency -5..")[0]
	if details := strings.Join(f.Details, " "); !strings.Contains(details, "About 90 requests failed") || !strings.Contains(details, "90 % of the calls to pay failed") || !strings.Contains(details, "calls a minute") {
		t.Error(details)
	}
	if !slices.Equal(f.Services(), []string{"mailer", "pay", "web"}) {
		t.Error(f.Services())
	}
}

func TestUnnamedPeerNamesItsCaller(t *testing.T) {
	w := newWorld(t).run(12, 20, func(m, i int) *step {
		return server(pick(i%2 == 0, "grafana", "tempo"), 5, peer("127.0.0.1", pick(m >= -4, 200+400*float64(i%2), 10)))
	})
	found := w.expect(true, "slow tempo 127.0.0.1 dependency -4..; slow grafana 127.0.0.1 dependency -4..")
	if !strings.HasPrefix(causeTitle(found[0]), "127.0.0.1 (a dependency of tempo) is ") || found[0].Incident == found[1].Incident {
		t.Errorf("%s; incidents %s and %s", found[0].Title, found[0].Incident, found[1].Incident)
	}
}

// The newest failures are of the kind that there always was.
func TestExampleShowsTheFailure(t *testing.T) {
	w := newWorld(t).run(12, 40, func(m, i int) *step {
		return server("pay", 5).failing(m >= -5 && m < -1 && i%2 == 1, "no key").failing(i == 0 || m == -1 && i < 15, "card declined")
	})
	f := w.expect(true, "errors pay own -5..")[0]
	if f.Message != "no key" || len(w.search(fmt.Sprintf(`{ trace:id = %q && span:id = %q && statusMessage = "no key" }`, f.Example.TraceID, f.Example.SpanID))) != 1 {
		t.Errorf("%q, %+v", f.Message, f.Example)
	}
}

// The canary is too small to show in the totals.
func TestRollbackEndsAFinding(t *testing.T) {
	for until, want := range map[int]string{0: "errors pay own -7..", -2: "errors pay own -7..-2"} {
		w := newWorld(t).run(15, 150, func(m, i int) *step {
			s := server("pay", 5).failing(i%10 == 9, "declined")
			if s.version = "1"; i < 6 && m >= -7 && m < until {
				s.failing(true, "no key").version = "2"
			}
			return s
		})
		if f := w.expect(true, want)[0]; f.Only != `resource.service.version = "2"` {
			t.Errorf("only %q", f.Only)
		}
	}
}
