package ruler

import (
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/tenant"
)

// TestSilentRules changes the operation of all stored spans, as the removal of a pattern does, and changes it back.
func TestSilentRules(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l := newLab(t)
		l.write("a.yaml", `
groups: [{name: g, interval: 10m, rules: [
  {alert: Operation, expr: 'rate(traces_spanmetrics_calls_total{service="shop", operation="GET /errors/{code}"}[5m]) > 9'},
  {alert: Peer, expr: 'rate(traces_service_graph_request_total{server="db"}[5m]) > 9'},
  {alert: TraceQL, expr: '{ span:operation = "GET /errors/{code}" } | rate() > 9'}]}]
objectives:
- {name: Objective, service: shop, normalized_operation: "GET /errors/{code}", target: 99%, window: 1h}
- {name: Typo, service: shpo, target: 99%, window: 1d}
- {name: Young, service: bank, target: 99%, window: 1h}`)
		s := good
		s.name = "GET /errors/{code}"
		s.peer = "db"
		for hour := -30; hour < 2; hour++ {
			l.calls(tenant.Single, 60*hour, 60*hour+1, 1, s)
		}
		change := func(rules, name, peer string) {
			l.spans.do(func() {
				var changed []span
				for _, s := range l.spans.of[tenant.Single] {
					s.name, s.peer = name, peer
					changed = append(changed, s)
				}
				l.spans.rules, l.spans.of[tenant.Single] = rules, changed
			})
		}
		change("a", s.name, s.peer)
		owner, stop := l.start(nil)
		other, _ := l.start(ownsNothing)
		want := func(minute int, names string) {
			t.Helper()
			l.until(minute)
			var warned []string
			for _, e := range l.overview(t.Context(), other, tenant.Single).Rules {
				if len(e.Warnings) > 0 {
					warned = append(warned, e.Name)
				}
			}
			counted := testutil.ToFloat64(owner.m.silent)
			if strings.Join(warned, " ") != names || int(counted) != len(warned) {
				t.Fatalf("minute %d: %v have warnings, and %v are counted: want %s", minute, warned, counted, names)
			}
		}
		want(1, "Typo")
		change("b", "GET /errors/404", "")
		want(17, "Objective Operation Peer TraceQL Typo")
		for name, state := range map[string]string{"Objective": "failing", "Operation": "failing", "Peer": "failing", "TraceQL": "failing", "Typo": "ok"} {
			if e := l.entry(other, name); e.State != state || strings.Contains(e.Error, "renamed") != (state == "failing") {
				t.Errorf("%s is %s with the error %q, want %s", name, e.State, e.Error, state)
			}
		}
		for path, n := range map[string]int{"/api/v1/rules": 3, "/api/v1/objectives": 1} {
			if _, body := ask(l.single(), t, other, path, nil); strings.Count(body, `probably named \"GET /errors/404\"`) != n {
				t.Errorf("%s: %s", path, body)
			}
		}

		stop()
		l.spans.do(func() { l.spans.lacking = true })
		owner, _ = l.start(nil)
		want(19, "Objective Operation Peer TraceQL") // nothing is known, and so the warnings stay
		l.spans.do(func() { l.spans.lacking = false })
		change("a", s.name, s.peer)
		want(25, "Typo")
		if e := l.entry(other, "Operation"); e.State != "ok" {
			t.Errorf("with its calls back, a rule is %s with the error %q", e.State, e.Error)
		}
	})
}
