package ruler

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/clewtrace/clew/storage/tenant"
)

// samplesOf returns the times and values that were recorded for the series whose labels contain all texts.
func (l *lab) samplesOf(texts ...string) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	var out []string
next:
	for _, line := range l.recorded {
		series, sample, _ := strings.Cut(line, "} ")
		for _, text := range texts {
			if !strings.Contains(series, text) {
				continue next
			}
		}
		out = append(out, sample)
	}
	return strings.Join(out, ", ")
}

func (l *lab) wantSamples(want string, texts ...string) {
	l.Helper()
	if got := l.samplesOf(texts...); got != want {
		l.Errorf("%v:\n got %s\nwant %s", texts, got, want)
	}
}

func (l *lab) hold(on bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.holdSamples = on
}

// minuteExpr is the number of minutes since the lab began.
const minuteExpr = "vector(time() % 3600 / 60)"

func recordGroup(group, name, expr string) string {
	return fmt.Sprintf("groups: [{name: %s, rules: [{record: %q, expr: %q}]}]", group, name, expr)
}

func TestStaleMarkerWhenASeriesEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		l.write("a.yaml", recordGroup("g", "brief", minuteExpr+" != 2 != 3 < 5"))
		l.until(0)
		l.start(nil)
		l.until(7)
		l.wantSamples("0s 0, 1m0s 1, 2m0s stale, 4m0s 4, 5m0s stale", "brief")
	})
}

// TestNoRecordedSampleIsLost stops a process whose samples are saved as evaluated and not delivered, and starts
// the next one after minutes. A series ends in the meantime.
func TestNoRecordedSampleIsLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		l.write("a.yaml", `groups: [{name: g, rules: [{record: always, expr: '`+minuteExpr+`'}, {record: brief, expr: '`+minuteExpr+` < 4'},
  {record: spans, expr: '{ } | count_over_time()'}]}]
objectives: [{service: shop, target: 50%, window: 1h}]`)
		l.calls(tenant.Single, -1, 10, 2, good)
		l.until(0)
		_, stop := l.start(nil)
		l.until(1)
		l.hold(true)
		l.until(2)
		stop()
		l.hold(false)
		l.until(5)
		l.start(nil)
		l.until(6)
		l.wantSamples("0s 0, 1m0s 1, 2m0s 2, 3m0s 3, 4m0s 4, 5m0s 5, 6m0s 6", "always")
		l.wantSamples("0s 0, 1m0s 1, 2m0s 2, 3m0s 3, 4m0s stale", "brief")
		l.wantSamples("0s 2, 1m0s 2, 2m0s 2, 3m0s 2, 4m0s 2, 5m0s 2, 6m0s 2", "spans")
		l.wantSamples("0s 1, 1m0s 1, 2m0s 1, 3m0s 1, 4m0s 1, 5m0s 1, 6m0s 1", "budget_left")
	})
}

// TestStaleMarkersOfRemovedRules changes the files while a process runs, while none runs, and just before
// another process takes over.
func TestStaleMarkersOfRemovedRules(t *testing.T) {
	const objectives = "\nobjectives: [{service: shop, target: 50%, window: 1h}]"
	for name, c := range map[string]struct {
		next  string // the file; empty: the folder of the tenant is removed
		ended []string
	}{
		"rule":      {recordGroup("g", "other", "vector(1)") + objectives, []string{"first"}},
		"labels":    {`groups: [{name: g, rules: [{record: first, expr: vector(1), labels: {a: b}}]}]` + objectives, []string{"first"}},
		"expr":      {recordGroup("g", "first", `label_replace(vector(1), "a", "b", "", "")`) + objectives, []string{"first"}},
		"moved":     {recordGroup("h", "first", "vector(1)") + objectives, nil},
		"objective": {recordGroup("g", "first", "vector(1)"), []string{"budget_left"}},
		"all":       {"groups: []", []string{"first", "budget_left"}},
		"tenant":    {"", []string{"first", "budget_left"}},
	} {
		for _, when := range []string{"running", "stopped", "undelivered"} {
			t.Run(name+" "+when, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					l := newLab(t)
					l.many = true
					l.write("acme/a.yaml", recordGroup("g", "first", "vector(1)")+objectives)
					l.until(0)
					_, stop := l.start(nil)
					l.until(1)
					if l.hold(when == "undelivered"); when == "stopped" {
						stop()
					}
					if l.write("acme/a.yaml", c.next); c.next == "" {
						must(t, os.RemoveAll(filepath.Join(l.cfg.Path, "acme")))
					}
					if l.until(2); when != "running" {
						stop()
						l.hold(false)
						_, stop = l.start(nil)
					}
					l.until(4)
					stop()
					l.start(nil) // which has nothing left to end
					l.until(5)
					for _, series := range []string{"first", "budget_left"} {
						want, got := strings.Count(strings.Join(c.ended, " "), series), l.samplesOf(series)
						if strings.Count(got, "stale") != want || want > 0 && strings.Contains(l.samplesOf(series, `a="b"`), "stale") {
							t.Errorf("%s has %s, want %d markers", series, got, want)
						}
					}
				})
			})
		}
	}
}

// TestSeriesThatChangesRules has two rules with the same name, of which one has the series at a time.
func TestSeriesThatChangesRules(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		l.write("a.yaml", `groups: [{name: g, rules: [{record: x, expr: '`+minuteExpr+` != 1'}, {record: x, expr: '`+minuteExpr+` == 1'}]}]`)
		l.until(0)
		l.start(nil)
		l.until(2)
		l.wantSamples("0s 0, 59.999s stale, 1m0s 1, 2m0s 2", `"x"`)
	})
}

// TestIdleTenantIsRarelySaved counts the writes of an hour with spans, and of one without.
func TestIdleTenantIsRarelySaved(t *testing.T) {
	for objectives, most := range map[string]int64{"": 7, "\nobjectives: [{service: shop, target: 50%, window: 1h}]": 21} {
		synctest.Test(t, func(t *testing.T) {
			l := newLab(t)
			var requests atomic.Int64
			l.store.Around = func(_, _ string, do func() error) error { requests.Add(1); return do() }
			l.write("a.yaml", `groups: [{name: g, rules: [{record: x, expr: vector(1)}, {alert: Watchdog, expr: vector(1)}]}]`+objectives)
			l.calls(tenant.Single, 0, 20, 1, good)
			l.start(nil)
			l.until(30)
			if n := requests.Swap(0); n < 20 {
				t.Errorf("%d requests in 20 minutes with spans", n)
			}
			l.wantFiring(90, "Watchdog")
			if n := requests.Load(); n > most || n < 5 {
				t.Errorf("%d requests in an idle hour, want 5 to %d", n, most)
			}
			if n := strings.Count(l.samplesOf(`"x"`), ","); n < 90 {
				t.Errorf("%d samples in 90 minutes", n)
			}
		})
	}
}
