package ruler

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/tenant"
)

const endingRules = `
groups: [{name: g, rules: [
  {record: errors, expr: 'sum(rate(traces_spanmetrics_calls_total{operation="POST /pay", status_code="STATUS_CODE_ERROR"}[5m]))'},
  {alert: Recorded, expr: 'errors > 0'},
  {alert: Grouped, expr: 'sum by (service, operation) (rate(traces_spanmetrics_calls_total{status_code="STATUS_CODE_ERROR"}[5m])) > 0', labels: {service: team}},
  {alert: Count, expr: 'sum(increase(traces_spanmetrics_calls_total{operation="POST /pay", status_code="STATUS_CODE_ERROR"}[10m])) > 55'},
  {alert: Pattern, expr: 'sum(rate(traces_spanmetrics_calls_total{operation=~"POST .*", status_code="STATUS_CODE_ERROR"}[5m])) > 0', keep_firing_for: 3m},
  {alert: SpanName, expr: 'sum(rate(traces_spanmetrics_calls_total{span_name="POST /pay", status_code="STATUS_CODE_ERROR"}[5m])) > 0'},
  {alert: Two, expr: 'errors > 0 unless on () rate(traces_spanmetrics_calls_total{operation="maintenance"}[5m]) > 0'},
  {alert: Peer, expr: 'sum(rate(traces_service_graph_request_failed_total{client="shop", server="bank"}[5m])) > 0'},
  {alert: TraceQL, expr: '{ span:operation = "POST /pay" && status = error } | rate() > 0', annotations: {summary: Payments fail.}}]}]
objectives: [{service: shop, normalized_operation: POST /pay, target: 99%, window: 1h}]`

func TestAlertOfVanishedOperationIsNoRecovery(t *testing.T) {
	pay := good
	pay.name = "POST /pay"
	pay.peer = "bank"
	failing := pay
	failing.status = ptrace.StatusCodeError
	const firing = "Count ErrorBudgetBurningFast Grouped Pattern Peer Recorded SpanName TraceQL Two"
	for name, c := range map[string]struct {
		change  func(*lab)
		outcome string
	}{
		"recovery":  {func(l *lab) { l.calls(tenant.Single, 1, 30, 10, pay) }, ""},
		"calls end": {func(*lab) {}, "vanished"},
		"renamed in the past too": {func(l *lab) {
			l.calls(tenant.Single, 1, 30, 10, failing)
			l.spans.do(func() {
				l.spans.of[tenant.Single] = slices.DeleteFunc(slices.Clone(l.spans.of[tenant.Single]), func(s span) bool { return s.name == pay.name })
			})
		}, "vanished"},
	} {
		t.Run(name, func(t *testing.T) {
			testwait.Bubble(t, func(t *testing.T) {
				l := newLab(t)
				l.write("a.yaml", endingRules)
				other := good
				other.peer = "cart"
				l.calls(tenant.Single, -20, 30, 1, other)
				l.calls(tenant.Single, -20, 1, 10, failing)
				r, _ := l.start(nil)
				l.wantFiring(1, firing)
				c.change(l)
				l.wantFiring(14, "")
				for _, a := range l.receiver.alerts {
					isExplained := strings.HasSuffix(a.Annotations["summary"], "cannot tell whether it has recovered.")
					if a.Annotations["outcome"] != c.outcome || isExplained != (c.outcome != "") {
						t.Errorf("%v has ended with %q, want the outcome %q", a.Labels, a.Annotations, c.outcome)
					}
				}
				for _, e := range l.overview(t.Context(), r, tenant.Single).Rules {
					if len(e.History) != 1 || e.History[0].Outcome != c.outcome {
						t.Errorf("%s has the history %+v, want the outcome %q", e.Name, e.History, c.outcome)
					}
				}
			})
		})
	}
}

// The calls end five seconds into a minute, and the counts fall below their thresholds before any minute is empty.
func TestCallsThatEndWithinAMinute(t *testing.T) {
	const rules = `
groups:
- {name: minute, rules: [
  {alert: Service, expr: 'sum(increase(traces_spanmetrics_calls_total{service="shop", status_code="STATUS_CODE_ERROR"}[5m])) > 140'},
  {alert: Count, expr: 'sum(increase(traces_spanmetrics_calls_total{operation="GET /", status_code="STATUS_CODE_ERROR"}[1m])) > 20'}]}
- {name: two, rules: [{alert: Two, expr: 'sum(increase(traces_spanmetrics_calls_total{operation="GET /", status_code="STATUS_CODE_ERROR"}[1m])) > 20
    and on () rate(traces_spanmetrics_calls_total{operation="tick"}[5m]) > 0'}]}
- {name: often, interval: 20s, rules: [{alert: Often, expr: '{ span:operation = "GET /" && status = error } | count_over_time() > 0'}]}
objectives: [{service: shop, target: 99%, window: 1h}]`
	for outcome, afterwards := range map[string][]span{"vanished": nil, "": {good}} {
		testwait.Bubble(t, func(t *testing.T) {
			l := newLab(t)
			l.write("a.yaml", rules)
			l.calls(tenant.Single, -10, 15, 1, span{service: "clock", name: "tick"})
			for second := -600; second < 900; second += 2 {
				calls := []span{failed}
				if second > 125 {
					calls = slices.Clone(afterwards)
				}
				for _, s := range calls {
					s.start = l.began.Add(time.Duration(second) * time.Second)
					l.spans.of[tenant.Single] = append(l.spans.of[tenant.Single], s)
				}
			}
			l.start(nil)
			l.wantFiring(1, "Count ErrorBudgetBurningFast Often Service Two")
			if outcome == "" {
				l.wantFiring(3, "ErrorBudgetBurningFast") // a recovery is not delayed
			}
			l.wantFiring(4, "ErrorBudgetBurningFast")
			l.wantFiring(10, "")
			for _, a := range l.receiver.alerts {
				if a.Annotations["outcome"] != outcome {
					t.Errorf("%v has ended with %q, want the outcome %q", a.Labels, a.Annotations, outcome)
				}
			}
		})
	}
}

// One of two operations loses its name in the past too, as when a pattern is removed, while the other one goes on.
func TestAlertOfOneVanishedOperationIsNoRecovery(t *testing.T) {
	const rules = `groups: [{name: g, rules: [
  {alert: List, expr: 'sum(rate(traces_spanmetrics_calls_total{operation=~"GET /|pay|idle|rare", status_code="STATUS_CODE_ERROR"}[2m])) > 0'},
  {alert: Selectors, expr: 'sum(rate(traces_spanmetrics_calls_total{operation="GET /", status_code="STATUS_CODE_ERROR"}[2m])
    or rate(traces_spanmetrics_calls_total{operation=~"pa.+", status_code="STATUS_CODE_ERROR"}[2m])) > 0'},
  {alert: TraceQL, expr: '{ (span:operation = "GET /" || span:operation = "pay") && status = error } | rate() > 0'}]}]`
	for name, c := range map[string]struct {
		otherFailsUntil int
		renames         bool
		outcome         string
	}{
		"the alert ends at once":     {-9, true, "vanished"},
		"the alert ends much later":  {70, true, "vanished"},
		"recovery":                   {-9, false, ""},
		"recovery after a long time": {70, false, ""},
	} {
		t.Run(name, func(t *testing.T) {
			testwait.Bubble(t, func(t *testing.T) {
				l := newLab(t)
				l.write("a.yaml", rules)
				l.calls(tenant.Single, -9, 80, 1, good)
				l.calls(tenant.Single, -9, c.otherFailsUntil, 1, failed)
				l.calls(tenant.Single, 0, 1, 1, span{service: "shop", name: "rare"})
				l.calls(tenant.Single, -9, 80, 1, span{service: "shop", name: "pay"})
				l.calls(tenant.Single, -9, 2, 1, span{service: "shop", name: "pay", status: ptrace.StatusCodeError})
				_, stop := l.start(nil)
				l.wantFiring(1, "List Selectors TraceQL")
				stop()
				if c.renames {
					l.spans.of[tenant.Single] = slices.DeleteFunc(l.spans.of[tenant.Single], func(s span) bool { return s.name == "pay" })
				}
				l.start(nil)
				l.wantFiring(max(c.otherFailsUntil, 0)+7, "")
				for _, a := range l.receiver.alerts {
					if a.Annotations["outcome"] != c.outcome {
						t.Errorf("%v has ended with %q, want the outcome %q", a.Labels, a.Annotations, c.outcome)
					}
				}
			})
		})
	}
}

// The failing calls of one name in a list end, while those of another go on. A third name has a call now and then.
func TestCallsOfOneListedNameEnd(t *testing.T) {
	const rules = `groups: [{name: g, rules: [
  {alert: Operations, expr: 'sum(rate(traces_spanmetrics_calls_total{operation=~"list|pay|rare", status_code="STATUS_CODE_ERROR"}[5m])) > 0'},
  {alert: OperationsAtOnce, expr: 'sum(increase(traces_spanmetrics_calls_total{operation=~"list|pay|rare", status_code="STATUS_CODE_ERROR"}[5m])) > 4'},
  {alert: Peers, expr: 'sum(rate(traces_service_graph_request_failed_total{client="shop", server=~"cart|bank|mail"}[5m])) > 0'}]}]`
	for name, c := range map[string]struct {
		payUntil int
		rare     []int
		outcome  string
	}{
		"calls end":                        {2, nil, "vanished"},
		"recovery":                         {20, nil, ""},
		"recovery beside a single call":    {20, []int{1}, ""},
		"recovery beside a usual interval": {20, []int{-19, -9, 1}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			testwait.Bubble(t, func(t *testing.T) {
				l := newLab(t)
				l.write("a.yaml", rules)
				l.calls(tenant.Single, -20, 20, 1, span{service: "shop", name: "list", peer: "cart"})
				l.calls(tenant.Single, -20, c.payUntil, 1, span{service: "shop", name: "pay", peer: "bank"})
				l.calls(tenant.Single, -20, 2, 1, span{service: "shop", name: "pay", peer: "bank", status: ptrace.StatusCodeError})
				for _, minute := range c.rare {
					l.calls(tenant.Single, minute, minute+1, 1, span{service: "shop", name: "rare", peer: "mail"})
				}
				l.start(nil)
				l.wantFiring(1, "Operations OperationsAtOnce Peers")
				l.wantFiring(12, "")
				for _, a := range l.receiver.alerts {
					if a.Annotations["outcome"] != c.outcome {
						t.Errorf("%v has ended with %q, want the outcome %q", a.Labels, a.Annotations["summary"], c.outcome)
					}
				}
			})
		})
	}
}

// After an upgrade, the alert of a rule that groups by operation goes on under another label.
func TestAlertOfRenamedGroupIsNoRecovery(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l := newLab(t)
		l.write("a.yaml", `groups: [{name: g, rules: [{alert: A, expr: 'sum by (operation) (rate(traces_spanmetrics_calls_total[5m])) > 0'}]}]`)
		l.calls(tenant.Single, -9, 9, 1, span{service: "shop", name: "graphql.execute"})
		l.start(nil)
		l.wantFiring(1, "A")
		l.spans.do(func() { l.spans.of[tenant.Single] = nil })
		l.calls(tenant.Single, -9, 9, 1, span{service: "shop", name: "graphql.execute", query: "Cart"})
		l.wantFiring(2, "A")
		ended := l.receiver.alerts[`{alertname="A", operation="graphql.execute"}`]
		if ended.Annotations["outcome"] != "vanished" {
			t.Errorf("the alert has ended with %q", ended.Annotations)
		}
	})
}

func TestRecoveryOfRenamedOperation(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l := newLab(t)
		l.patterns = stepPatterns
		l.write("a.yaml", `groups: [{name: g, rules: [
  {alert: A, expr: 'sum(rate(traces_spanmetrics_calls_total{operation="step {id}", status_code="STATUS_CODE_ERROR"}[1m])) > 0'},
  {alert: B, expr: '{ span:operation = "step {id}" && status = error } | rate() by (span:operation) > 0'}]}]`)
		query := span{service: "shop", name: "step 1"}
		l.calls(tenant.Single, -9, 9, 1, query)
		query.status = ptrace.StatusCodeError
		l.calls(tenant.Single, -9, 1, 1, query)
		l.start(nil)
		l.wantFiring(1, "A B")
		l.wantFiring(3, "")
		for _, a := range l.receiver.alerts {
			if a.Annotations["outcome"] != "" {
				t.Errorf("%v has ended with %q", a.Labels, a.Annotations)
			}
		}
	})
}

// The check for calls reads further back than the rule, and must not hold up its other alerts.
func TestAlertsEndAndFireIfTheirCallsCannotBeRead(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l := newLab(t)
		l.write("a.yaml", `groups: [{name: g, rules: [{alert: A, expr: '{ status = error } | rate() by (resource.service.name, span:operation) > 0'}]}]`)
		l.calls(tenant.Single, -1, 1, 1, failed)
		l.calls(tenant.Single, 1, 9, 1, span{service: "bank", name: "pay", status: ptrace.StatusCodeError})
		l.start(nil)
		l.wantFiring(1, "A")
		l.spans.do(func() { l.spans.noRollups = true })
		if a := l.wantFiring(2, "A")[0]; a.Labels["resource_service_name"] != "bank" {
			t.Errorf("%v fires", a.Labels)
		}
		ended := l.receiver.alerts[`{alertname="A", resource_service_name="shop", span_operation="GET /"}`]
		if ended.Annotations["outcome"] != "unchecked" {
			t.Errorf("the alert has ended with %q", ended.Annotations)
		}
	})
}

// A rule on the series of an SLO has no window in which a pause could be too long.
func TestRecoveryOfQuietService(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l := newLab(t)
		l.write("a.yaml", `
groups: [{name: g, rules: [{alert: A, expr: 'traces_objective_burn_rate{window="5m"} > 1'}]}]
objectives: [{service: shop, target: 99%, window: 1h, alerts: false}]`)
		for minute := -30; minute < 15; minute += 3 {
			l.calls(tenant.Single, minute, minute+1, 1, good)
		}
		l.calls(tenant.Single, 0, 1, 1, failed)
		l.start(nil)
		l.wantFiring(3, "A")
		l.wantFiring(9, "")
		for _, a := range l.receiver.alerts {
			if a.Annotations["outcome"] != "" {
				t.Errorf("%v has ended with %q", a.Labels, a.Annotations)
			}
		}
	})
}

func TestSubjectsShareRequests(t *testing.T) {
	var subjects []subject
	for i := range 1000 {
		subjects = append(subjects, subject{service: fmt.Sprint("service ", i%150)})
	}
	batches := batchesOf(subjects)
	if len(batches) > 7 || len(slices.Concat(batches...)) != len(subjects) {
		t.Errorf("150 services take %d requests, which have %d subjects", len(batches), len(slices.Concat(batches...)))
	}
}

func TestDoubt(t *testing.T) {
	for _, c := range []struct {
		starts   []rollups.Minute
		now      rollups.Minute
		vanished bool
	}{
		{[]rollups.Minute{1, 2, 3}, 4, false},
		{[]rollups.Minute{1, 2, 3}, 3, false},
		{[]rollups.Minute{1, 2, 3}, 5, true},
		{[]rollups.Minute{1, 4, 7}, 12, false}, // pauses are usual
		{[]rollups.Minute{1, 4, 7}, 13, true},
		{[]rollups.Minute{1, 30}, 40, false},
		{[]rollups.Minute{1, 30}, 41, true}, // the window has no calls
		{nil, 5, true},
	} {
		if got := (activity{c.starts, 1}).doubt(c.now, 0, 10*time.Minute); (got.outcome != "") != c.vanished {
			t.Errorf("calls in the minutes %v, at %d: %+v", c.starts, c.now, got)
		}
	}
}
