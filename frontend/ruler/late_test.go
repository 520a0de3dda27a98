package ruler

import (
	"context"
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/tenant"
)

const failedCalls = `sum(increase(traces_spanmetrics_calls_total{status_code="STATUS_CODE_ERROR"}[5m]))`

// writeAlert gives the lab one rule with the name A.
func (l *lab) writeAlert(expr, more string) {
	l.write("a.yaml", fmt.Sprintf("groups: [{name: g, rules: [{alert: A, expr: %q, %s}]}]", expr, more))
}

// health returns that of the first rule, with its error.
func (l *lab) health(r *Ruler) string {
	var shown struct {
		Groups []struct {
			Rules []struct{ Health, LastError string }
		}
	}
	ask(l.single(), l.T, r, "/api/v1/rules", &shown)
	rule := shown.Groups[0].Rules[0]
	return strings.TrimSpace(rule.Health + " " + rule.LastError)
}

// lasting returns a span that takes some minutes.
func lasting(s span, minutes int) span {
	s.took = time.Duration(minutes) * time.Minute
	return s
}

func TestLongSpanFiresOnceWithinTheBound(t *testing.T) {
	for _, expr := range []string{failedCalls + " > 0", "{ status = error } | count_over_time() > 0"} {
		for minutes, want := range map[int]string{10: "A", 23 * 60: "A", 25 * 60: ""} {
			testwait.Bubble(t, func(t *testing.T) {
				l := newLab(t)
				l.writeAlert(expr, "")
				r, _ := l.start(nil)
				l.wantFiring(2, "")
				l.calls(tenant.Single, 2-minutes, 3-minutes, 1, lasting(failed, minutes))
				for _, a := range l.wantFiring(3, want) {
					link, err := url.Parse(a.GeneratorURL)
					must(t, err)
					start := fmt.Sprint(l.began.Add(time.Duration(2-minutes)*time.Minute + time.Second).UnixMicro())
					if q := link.Query(); q.Get("start") > start || q.Get("end") < start {
						t.Errorf("%s misses the span at %s", link, start)
					}
				}
				l.wantFiring(10, "")
				l.wantFiring(30, "")
				s, err := r.stateOf(t.Context(), tenant.Single)
				must(t, err)
				if len(s.History) != len(want) || want != "" && s.History[0].Outcome != "" {
					t.Errorf("%s, after %d minutes: the history is %+v", expr, minutes, s.History)
				}
			})
		}
	}
}

// TestSteadyLongSpans has a job of ten minutes end in every minute. An alert waits as long as for short ones, and has no break.
func TestSteadyLongSpans(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l := newLab(t)
		l.writeAlert("{ status = error } | count_over_time() > 0", "for: 3m")
		l.start(nil)
		l.until(0)
		for minute := range 20 {
			l.calls(tenant.Single, minute-10, minute-9, 1, lasting(failed, 10))
			l.wantFiring(minute+1, map[bool]string{true: "A"}[minute >= 3])
		}
		l.wantFiring(23, "")
	})
}

// TestRunningJobsAreNotAbsent has rules whose windows never hold a job that has succeeded, because each takes ten minutes.
func TestRunningJobsAreNotAbsent(t *testing.T) {
	const calls = `sum(increase(traces_spanmetrics_calls_total[5m]))`
	for _, expr := range []string{`absent(rate(traces_spanmetrics_calls_total{status_code="STATUS_CODE_UNSET"}[5m]))`, failedCalls + " / " + calls + " > 0.5"} {
		testwait.Bubble(t, func(t *testing.T) {
			l := newLab(t)
			l.writeAlert(expr, "")
			l.calls(tenant.Single, -30, -10, 9, lasting(good, 10))
			l.calls(tenant.Single, -30, 60, 1, failed)
			l.start(nil)
			l.until(0)
			for minute := range 30 {
				l.calls(tenant.Single, minute-10, minute-9, 9, lasting(good, 10))
				if l.until(minute + 1); minute > 8 {
					l.wantFiring(minute+1, "")
				}
			}
			l.wantFiring(38, "A")
		})
	}
}

func TestLateSpansCountTowardsFor(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l := newLab(t)
		l.writeAlert(failedCalls+" > 0", "for: 4m")
		l.start(nil)
		l.until(2)
		l.calls(tenant.Single, 0, 1, 1, lasting(failed, 2))
		l.wantFiring(4, "")
		l.wantFiring(5, "A")
	})
}

// TestOneLateBatchDelaysNoAlert has a failure that is alone only until long calls end, and then one that stays alone.
func TestOneLateBatchDelaysNoAlert(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l := newLab(t)
		l.writeAlert("({ status = error } | rate()) / ({ } | rate()) > 0.5", "")
		l.start(nil)
		l.calls(tenant.Single, 1, 2, 1, failed)
		l.wantFiring(2, "A")
		l.calls(tenant.Single, 1, 2, 2, lasting(good, 2))
		l.wantFiring(3, "")
		l.calls(tenant.Single, 3, 4, 1, failed)
		l.wantFiring(4, "A")
	})
}

// TestTrueAlertWithARefutedValue has long calls refute the failures of several minutes, but not the last one.
func TestTrueAlertWithARefutedValue(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l := newLab(t)
		l.writeAlert("({ status = error } | rate()) / ({ } | rate()) > 0.5", "")
		l.start(nil)
		l.calls(tenant.Single, 1, 6, 1, failed)
		for minute := 1; minute < 5; minute++ {
			l.until(minute + 1)
			l.calls(tenant.Single, minute, minute+1, 2, lasting(good, 2))
		}
		l.wantFiring(6, "")
		l.wantFiring(9, "A")
	})
}

func TestNewRulesRaiseNoOldAlert(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l := newLab(t)
		l.writeAlert("{ status = error } | count_over_time() > 0", "range: 5m")
		l.write("b.yaml", "objectives: [{service: shop, target: 99%, window: 6h}]")
		l.calls(tenant.Single, -4*24*60, -720, 1, good)
		l.calls(tenant.Single, -720, -719, 20, failed)
		l.calls(tenant.Single, -100, 20, 1, good)
		l.spans.lacking = true
		l.start(nil)
		l.until(1)
		l.spans.do(func() { l.spans.lacking = false })
		l.wantFiring(3, "")
		l.write("b.yaml", "objectives: [{service: shop, target: 99%, window: 30d}]")
		l.calls(tenant.Single, -720, -719, 1, lasting(span{service: "other"}, 723))
		l.wantFiring(5, "")
	})
}

func TestLateSpansRaiseNoOldAlert(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l := newLab(t)
		l.writeAlert(failedCalls+" > 3", "")
		l.calls(tenant.Single, -300, -299, 9, failed) // before the rule
		_, stop := l.start(nil)
		l.calls(tenant.Single, 1, 2, 9, failed)
		l.wantFiring(2, "A")
		l.wantFiring(10, "")
		stop()
		for _, minute := range []int{-300, 1} {
			l.calls(tenant.Single, minute, minute+1, 9, good)
			l.calls(tenant.Single, minute, minute+1, 1, failed)
		}
		_, stop = l.start(nil)
		l.wantFiring(11, "")
		stop()
		l.calls(tenant.Single, 1, 2, 4, failed) // enough for an alert of their own, while no process runs
		l.start(nil)
		l.wantFiring(12, "A")
		l.writeAlert(failedCalls+" > 100", "")
		l.wantFiring(13, "")
	})
}

func TestFailedEvaluationsAreRepeated(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l := newLab(t)
		l.writeAlert("{ status = error } | count_over_time() > 0", "")
		r, _ := l.start(nil)
		l.until(1)
		l.spans.do(func() { l.spans.noSpans = true })
		l.calls(tenant.Single, 2, 3, 1, failed)
		l.wantFiring(5, "")
		l.spans.do(func() { l.spans.noSpans = false })
		l.wantFiring(6, "A")
		if got := l.health(r); got != "ok" {
			t.Errorf("the health is %q", got)
		}
	})
}

// TestMadeUpEvaluationsRepeatNoAlert has a span that is still in the window when evaluations succeed again, and has left it
// when the failed ones are made up for. Only they see the span of the other service.
func TestMadeUpEvaluationsRepeatNoAlert(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l := newLab(t)
		l.write("a.yaml", `groups: [{name: g, interval: 10s, rules: [{alert: A, range: 150s,
  expr: '{ status = error } | count_over_time() by (resource.service.name) > 0'}]}]`)
		r, _ := l.start(nil)
		l.until(1)
		l.spans.do(func() { l.spans.noSpans = true })
		other := failed
		other.service = "other"
		l.calls(tenant.Single, 2, 3, 1, other)
		l.until(4)
		l.calls(tenant.Single, 4, 5, 1, failed)
		l.until(6)
		l.spans.do(func() { l.spans.noSpans = false })
		l.wantFiring(7, "A")
		l.wantFiring(20, "")
		s, err := r.stateOf(t.Context(), tenant.Single)
		must(t, err)
		if len(s.History) != 2 {
			t.Errorf("the history is %+v, want one alert for each service", s.History)
		}
	})
}

// withoutPast has lost a block with the spans before a minute.
type withoutPast struct {
	*spans
	before *rollups.Minute // guarded by mu
}

func (q withoutPast) Rollups(ctx context.Context, id tenant.ID, req *rollups.Request) (*rollups.Answer, error) {
	a, err := q.spans.Rollups(ctx, id, req)
	q.do(func() {
		if err == nil && req.From < *q.before {
			a.Completeness.Failed = []storage.FailedSource{{Name: "block 7", Reason: "timeout"}}
		}
	})
	return a, err
}

func TestRuleThatMayMissLateSpansIsNotHealthy(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l := newLab(t)
		var before rollups.Minute
		l.querier = withoutPast{l.spans, &before}
		l.writeAlert(`sum by (span_name) (increase(traces_spanmetrics_calls_total{status_code="STATUS_CODE_ERROR"}[5m])) > 0`, "")
		r, _ := l.start(nil)
		l.until(1)
		l.spans.do(func() { before = rollups.Of(l.began) - 200 })
		old := failed
		old.name = "old"
		l.calls(tenant.Single, -300, -299, 1, old)
		l.calls(tenant.Single, 1, 2, 1, failed)
		l.wantFiring(2, "A") // for the short span
		if got := l.health(r); !strings.HasPrefix(got, "err long and late spans may be missed") || !strings.Contains(got, "block 7") {
			t.Errorf("the health is %q", got)
		}
		l.spans.do(func() { before = 0 })
		l.wantFiring(3, "A A")
		if got := l.health(r); got != "ok" {
			t.Errorf("the health is %q", got)
		}
	})
}

func TestLateCallsBurnTheBudget(t *testing.T) {
	for _, minutes := range []int{45, 3 * 60, 20 * 60} {
		testwait.Bubble(t, func(t *testing.T) {
			l := newLab(t)
			l.write("a.yaml", "objectives: [{service: shop, target: 99%, window: 30d}]")
			l.calls(tenant.Single, -4*24*60, 60, 1, good)
			l.start(nil)
			l.wantFiring(8, "") // just before all hours are counted again
			l.calls(tenant.Single, 8-minutes, 9-minutes, 20, lasting(failed, minutes))
			if a := l.wantFiring(9, "ErrorBudgetBurningFast")[0]; !strings.Contains(a.Annotations["description"], "(20 failed") {
				t.Errorf("after %d minutes: %+v", minutes, a)
			}
			l.wantFiring(23, "")
		})
	}
}

func TestRuleOnBurnRateSeesLateCalls(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l := newLab(t)
		l.writeAlert(`traces_objective_burn_rate{window="5m"} > 10`, "")
		l.write("b.yaml", "objectives: [{service: shop, target: 99%, alerts: false}]")
		l.calls(tenant.Single, -60, 60, 1, good)
		l.start(nil)
		l.wantFiring(5, "")
		l.calls(tenant.Single, -15, -14, 3, lasting(failed, 20))
		l.wantFiring(7, "A")
		l.wantFiring(15, "")
	})
}

var (
	parentSpan = span{service: "api", name: "first", kind: ptrace.SpanKindProducer, took: time.Millisecond, trace: 1}
	childSpan  = span{service: "worker", name: "second", kind: ptrace.SpanKindConsumer, took: time.Millisecond, status: ptrace.StatusCodeError, trace: 1, isChild: true}
)

const parentsOfFailures = `{ name = "second" && status = error } << { name = "first" } | count_over_time() > 0`

// wantOnce checks that exactly one alert has fired and ended by a minute.
func (l *lab) wantOnce(r *Ruler, minute int) {
	l.Helper()
	l.wantFiring(minute, "")
	s, err := r.stateOf(l.Context(), tenant.Single)
	must(l, err)
	if len(s.History) != 1 {
		l.Errorf("the history is %+v", s.History)
	}
}

// TestLaterRelativeFires has a punctual span decide how one counts that started before the rule, in minute 0.
func TestLaterRelativeFires(t *testing.T) {
	for _, c := range []struct {
		expr, more     string
		arrives, fires int
	}{
		{parentsOfFailures, "", 2, 3},
		{parentsOfFailures, "", 11, 13},
		{parentsOfFailures, "", 20 * 60, 23*60 + 1},
		{parentsOfFailures, "range: 5m", 15, 15 + 1}, // of its five evaluations, three have passed an age
		{`{ name = "first" && trace:duration > 5m } | count_over_time() > 0`, "", 11, 13},
	} {
		testwait.Bubble(t, func(t *testing.T) {
			l := newLab(t)
			l.writeAlert(c.expr, c.more)
			l.began = l.began.Add(-time.Duration(c.arrives-1) * time.Minute)
			l.calls(tenant.Single, 0, 1, 1, parentSpan)
			r, _ := l.start(nil)
			l.wantFiring(c.arrives, "")
			l.calls(tenant.Single, c.arrives, c.arrives+1, 1, childSpan)
			l.wantFiring(c.fires, "A")
			l.wantOnce(r, c.fires+30)
		})
	}
}

// TestEarlierRelativeFires has a parent arrive late, which had ended long before its child. No process runs at the next age.
func TestEarlierRelativeFires(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l := newLab(t)
		l.writeAlert(`{ name = "first" } >> { status = error } | count_over_time() > 0`, "")
		_, stop := l.start(nil)
		l.calls(tenant.Single, 0, 1, 1, childSpan)
		l.wantFiring(8, "")
		stop()
		l.calls(tenant.Single, -30, -29, 1, parentSpan)
		l.until(15)
		r, _ := l.start(nil)
		l.wantFiring(16, "A")
		l.wantOnce(r, 70)
	})
}

// TestOneLateRelativeDelaysNoAlert has a child refute the twenty evaluations that count its parent. Another parent, which
// has the same value, gets no child.
func TestOneLateRelativeDelaysNoAlert(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l := newLab(t)
		l.writeAlert(`{ name = "second" } !<< { name = "first" } | count_over_time() > 0`, "range: 20m")
		l.start(nil)
		l.calls(tenant.Single, 1, 2, 1, parentSpan)
		l.wantFiring(2, "A")
		l.wantFiring(50, "")
		l.calls(tenant.Single, 50, 51, 1, childSpan)
		l.wantFiring(66, "")
		other := parentSpan
		other.trace = 2
		l.calls(tenant.Single, 66, 67, 1, other)
		l.wantFiring(67, "A")
	})
}

func TestExpiredRelativeRaisesNoAlert(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l := newLab(t)
		l.retention = time.Hour
		l.writeAlert(`{ name = "first" } !>> { name = "second" } | count_over_time() > 0`, "")
		l.calls(tenant.Single, -10, -9, 1, parentSpan)
		l.calls(tenant.Single, 0, 1, 1, childSpan)
		l.start(nil)
		l.wantFiring(50, "")
		l.spans.do(func() { l.spans.of[tenant.Single] = l.spans.of[tenant.Single][1:] })
		l.wantFiring(61, "")
	})
}

// TestPunctualSpansCostOneQuery compares the queries of alerting rules with those of recording rules, which repeat nothing.
func TestPunctualSpansCostOneQuery(t *testing.T) {
	queries := map[string]int{}
	for _, kind := range []string{"alert", "record"} {
		testwait.Bubble(t, func(t *testing.T) {
			l := newLab(t)
			l.write("a.yaml", fmt.Sprintf(`groups: [{name: g, rules: [{%[1]s: A, expr: '%s > 0'}, {%[1]s: B, expr: '{ status = error } | rate() > 0'}]}]`, kind, failedCalls))
			l.start(nil)
			l.until(0)
			l.spans.do(func() { l.spans.rollups, l.spans.traceQLs = 0, 0 })
			for minute := range 10 {
				l.calls(tenant.Single, minute, minute+1, 3, good)
				l.until(minute + 1)
			}
			l.spans.do(func() { queries[kind] = l.spans.rollups + l.spans.traceQLs })
		})
	}
	if queries["alert"] != queries["record"]+10 {
		t.Errorf("the queries of ten minutes are %v", queries)
	}
}
