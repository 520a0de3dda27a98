package ruler

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/clewtrace/clew/internal/cluster/duty"
	"github.com/clewtrace/clew/storage/tenant"
)

// errorsRule has its series at minute m if calls have failed in minute m-1.
func errorsRule(more string) string {
	return `groups:
- name: shop
  rules:
  - alert: Errors
    expr: sum by (service) (increase(traces_spanmetrics_calls_total{status_code="STATUS_CODE_ERROR"}[1m])) > 0
    ` + more
}

func TestForAndKeepFiringFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		l.cfg.ExternalLabels = map[string]string{"cluster": "eu", "team": "nobody"}
		l.write("a.yaml", errorsRule(`for: 3m
    keep_firing_for: 2m
    labels: {team: "{{ $labels.service }}-team"}
    annotations: {summary: '{{ $value }} in {{ $externalLabels.cluster }}, {{ query "vector(7)" | first | value }}', broken: '{{ index $value 3 }}'}`))
		l.calls(tenant.Single, 0, 3, 2, failed) // one minute too few
		l.calls(tenant.Single, 4, 9, 2, failed)
		l.calls(tenant.Single, 11, 12, 2, failed) // while it is kept
		l.start(nil)
		for m := range 8 {
			l.wantFiring(m, "")
		}
		a := l.wantFiring(8, "Errors")[0]
		if got, want := fmt.Sprint(a.Labels, a.Annotations["summary"]), "map[alertname:Errors cluster:eu service:shop team:shop-team]2 in eu, 7"; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
		if !strings.HasPrefix(a.Annotations["broken"], "<error expanding template") || a.GeneratorURL != a.Annotations["traces"] || !strings.HasPrefix(a.GeneratorURL, "http://ui/single-tenant/search?") {
			t.Errorf("got %+v", a)
		}
		for m := 9; m < 15; m++ {
			l.wantFiring(m, "Errors")
		}
		l.wantFiring(15, "")
	})
}

// TestRestarts has a new process for each evaluation, and gets the same times.
func TestRestarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		l.write("a.yaml", errorsRule("for: 3m\n    keep_firing_for: 2m"))
		l.calls(tenant.Single, 0, 6, 1, failed)
		for m := range 11 {
			want := ""
			if m >= 4 && m < 9 {
				want = "Errors"
			}
			_, stop := l.start(nil)
			if got := l.wantFiring(m, want); want != "" && got[0].StartsAt.Sub(l.began) != 4*time.Minute+l.cfg.QueryOffset {
				t.Errorf("in minute %d it fires since %s", m, got[0].StartsAt)
			}
			stop()
		}
	})
}

// TestLongOutageDoesNotCountAsHeld unless its spans show that the condition has held.
func TestLongOutageDoesNotCountAsHeld(t *testing.T) {
	for during, want := range map[span]string{good: "", failed: "Errors"} {
		synctest.Test(t, func(t *testing.T) {
			l := newLab(t)
			l.write("a.yaml", errorsRule("for: 5m"))
			l.calls(tenant.Single, 0, 2, 1, failed)
			l.calls(tenant.Single, 2, 19, 1, during)
			l.calls(tenant.Single, 19, 40, 1, failed)
			_, stop := l.start(nil)
			l.until(2) // held for 1m
			stop()
			l.until(20)
			l.start(nil) // and 2m of the outage
			l.wantFiring(21, want)
			l.wantFiring(22, "Errors")
		})
	}
}

func TestOldAlertsDoNotComeBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		l.write("a.yaml", errorsRule("\n  - {alert: Always, expr: 'sum(increase(traces_spanmetrics_calls_total[1d]))'}"))
		l.calls(tenant.Single, 0, 5, 1, failed)
		_, stop := l.start(nil)
		l.wantFiring(2, "Always Errors")
		stop()
		l.wantFiring(15, "Always Errors")
		l.wantFiring(60, "")
		l.spans.lacking = true // as while the log is read
		l.start(nil)
		l.wantFiring(62, "")
		l.spans.do(func() { l.spans.lacking = false })
		l.wantFiring(63, "Always")
	})
}

func TestLongIntervalResolvesOnChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		const rule = "groups: [{name: g, interval: 1h, rules: [{alert: A, expr: vector(1) > %d}]}]"
		l.write("a.yaml", fmt.Sprintf(rule, 0))
		l.start(nil)
		l.wantFiring(40, "A")
		l.write("a.yaml", fmt.Sprintf(rule, 1))
		l.wantFiring(41, "")
	})
}

func TestTakeover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		l.write("a.yaml", errorsRule("for: 3m"))
		l.calls(tenant.Single, 0, 8, 1, failed)
		var second atomic.Bool
		l.start(nil) // never learns that it is replaced
		other, _ := l.start(func(tenant.ID) bool { return second.Load() })
		l.until(2)
		var seen struct{ Alerts []alertJSON }
		if ask(l.single(), t, other, "/api/v1/alerts", &seen); len(seen.Alerts) != 1 || seen.Alerts[0].State != "pending" {
			t.Fatalf("a process that does not evaluate shows %+v", seen)
		}
		second.Store(true)
		l.wantFiring(3, "")
		for m := 4; m < 9; m++ {
			l.wantFiring(m, "Errors")
		}
		l.wantFiring(9, "")
	})
}

func TestIncompleteAnswersChangeNoAlert(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		l.write("a.yaml", errorsRule(`
  - record: shop:calls
    expr: '{ } | count_over_time() > 0'
  - alert: Quiet
    expr: absent(shop:calls)
objectives:
- {service: shop, target: 99%, window: 1h}`))
		l.calls(tenant.Single, -1, 3, 1, failed)
		l.calls(tenant.Single, 3, 40, 1, good)
		l.until(0)
		r, _ := l.start(nil)
		const before = "ErrorBudgetBurningFast Errors"
		l.wantFiring(2, before)
		l.spans.do(func() { l.spans.lacking = true })
		if a := l.wantFiring(7, before); !strings.Contains(a[1].Annotations["not_evaluated"], "block 7 (timeout)") {
			t.Errorf("the alert does not say why it stays: %v", a[1].Annotations)
		}
		if _, body := ask(l.single(), t, r, "/api/v1/rules", nil); strings.Count(body, `"health":"err","lastError":"the answer is incomplete: block 7 (timeout) could not be read"`) != 4 {
			t.Errorf("the API does not say it: %s", body)
		}
		l.wantFiring(9, strings.Repeat(notEvaluated+" ", 4)+before)
		l.wantFiring(30, strings.Repeat(notEvaluated+" ", 4)+before)
		l.spans.do(func() { l.spans.lacking = false })
		l.wantFiring(31, "")
		if got, want := l.samplesOf("shop:calls"), "5m0s 1, 6m0s 1, 7m0s 1"; !strings.Contains(got, want) || strings.Contains(got, "stale") {
			t.Errorf("the minutes with incomplete answers were recorded as %s, want %s", got, want)
		}
	})
}

func TestAlertmanagerAndStoreAway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		var storeAway atomic.Bool
		l.store.Around = func(_, _ string, do func() error) error {
			if storeAway.Load() {
				return errors.New("timeout")
			}
			return do()
		}
		l.write("a.yaml", errorsRule(""))
		l.calls(tenant.Single, 1, 5, 1, failed)
		l.start(nil)
		l.until(0)
		storeAway.Store(true)
		l.receiver.setAway(true)
		l.wantFiring(3, "")
		l.receiver.setAway(false)
		l.wantFiring(4, "Errors")
		l.receiver.setAway(true)
		l.wantFiring(8, "Errors")
		l.receiver.setAway(false)
		l.wantFiring(9, "")
	})
}

func TestDamagedState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		must(t, duty.NewState(l.store, tenant.Single, dutyName).Save(t.Context(), stateVersion, []byte("no CBOR")))
		l.write("a.yaml", errorsRule(""))
		l.calls(tenant.Single, 0, 1, 1, failed)
		l.start(nil)
		l.wantFiring(1, "Errors")
	})
}

func TestLimitsOfAlerts(t *testing.T) {
	for more, want := range map[string]string{
		"\n  limit: 1":                                 "it has 2 series, and the limit of its group is 1",
		"labels: {service: same}":                      "two of its series are the same",
		`annotations: {a: '{{ printf "%40000d" 1 }}'}`: "ruler.max_alert_bytes",
	} {
		synctest.Test(t, func(t *testing.T) {
			l := newLab(t)
			l.cfg.MaxAlertBytes = 64 << 10
			l.write("a.yaml", errorsRule(more))
			other := failed
			other.service = "bank"
			l.calls(tenant.Single, 0, 3, 1, failed)
			l.calls(tenant.Single, 1, 3, 1, other)
			r, _ := l.start(nil)
			l.wantFiring(2, "Errors")
			if _, body := ask(l.single(), t, r, "/api/v1/rules", nil); !strings.Contains(body, want) {
				t.Errorf("want %q in %.400s", want, body)
			}
		})
	}
}

func TestFilesChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		l.many = true
		l.write("a/rules.yaml", errorsRule("for: 2m\n    labels: {tenant: b}"))
		l.calls("a", 0, 60, 1, failed)
		l.calls("b", 5, 60, 1, failed)
		l.start(nil)
		first := l.wantFiring(3, "Errors")[0]
		if first.Labels["tenant"] != "a" {
			t.Errorf("a rule chooses its tenant: %v", first.Labels)
		}
		l.write("a/rules.yaml", "groups: [")
		l.write("b/rules.yaml", errorsRule(""))
		l.wantFiring(5, "Errors")
		l.wantFiring(6, "Errors Errors") // the mistake of one tenant does not hold up another

		must(t, os.Remove(filepath.Join(l.cfg.Path, "a/rules.yaml")))
		l.write("a/moved.yml", errorsRule("for: 2m\n    labels: {tenant: b}\n    annotations: {new: text}"))
		if a := l.wantFiring(8, "Errors Errors")[0]; !a.StartsAt.Equal(first.StartsAt) || a.Annotations["new"] != "text" {
			t.Errorf("was %+v, is %+v", first, a)
		}
		l.write("a/moved.yml", strings.Replace(errorsRule(""), "Errors", "Renamed", 1))
		l.wantFiring(9, "Errors Renamed")
		must(t, os.RemoveAll(filepath.Join(l.cfg.Path, "b")))
		l.wantFiring(10, "Renamed")
		l.wantFiring(30, "Renamed")
	})
}
