package ruler

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	stack "github.com/clewtrace/clew/integration/lab"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	kit "github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/tenant"
)

const oracleMinutes = 40

const oracleRules = `
objectives:
- {service: a, target: 98%, faster_than: 3m, window: 1h}
groups:
- name: g
  rules:
  - {alert: Failures, expr: '{ status = error } | count_over_time() by (resource.service.name) > 2'}
  - {alert: Hangs, expr: '{ duration > 3m } | count_over_time() by (resource.service.name) > 1', range: 3m}
  - {record: failed:3m, expr: 'sum by (service) (increase(traces_spanmetrics_calls_total{status_code="STATUS_CODE_ERROR"}[3m]))'}
  - {alert: Lasting, expr: 'failed:3m > 4.5', for: 3m}
`

// sentSpan has its times in seconds since the beginning. No span starts on a minute.
type sentSpan struct {
	service     string
	start, took int
	arrivals    []int
	failed      bool
	weight      float64
}

// randomSpans has a few calls a minute, and some minutes with trouble.
func randomSpans(rng *rand.Rand) (all []sentSpan) {
	for _, service := range []string{"a", "b"} {
		troubled, slow, delay := false, false, 0
		for minute := range oracleMinutes {
			if rng.IntN(4) == 0 {
				troubled, slow, delay = rng.IntN(3) == 0, rng.IntN(2) == 0, max(0, rng.IntN(1800)-900)
			}
			for range rng.IntN(6) {
				s := sentSpan{service: service, start: 60*minute + 1 + rng.IntN(59), took: 1, weight: 1, failed: troubled && rng.IntN(4) > 0}
				if troubled && slow {
					s.took += rng.IntN(900)
				}
				if rng.IntN(4) == 0 {
					s.weight = 4
				}
				s.arrivals = []int{(s.start+s.took+delay*rng.IntN(2))/10*10 + 15}
				if rng.IntN(5) == 0 {
					s.arrivals = append(s.arrivals, s.arrivals[0]+10*rng.IntN(60))
				}
				all = append(all, s)
			}
		}
	}
	return all
}

// world is the spans of one service.
type world []sentSpan

// count returns the weights of some spans that start in the minutes before one, and have arrived by the evaluation of
// another.
func (w world) count(at, minutes, known int, selects func(*sentSpan) bool) (n float64) {
	for i := range w {
		if s := &w[i]; s.start >= 60*(at-minutes) && s.start < 60*at && s.arrivals[0] < 60*known+30 && selects(s) {
			n += s.weight
		}
	}
	return n
}

func anySpan(*sentSpan) bool       { return true }
func failedSpan(s *sentSpan) bool  { return s.failed }
func hangingSpan(s *sentSpan) bool { return s.took > 180 }
func slowSpan(s *sentSpan) bool    { return !s.failed && s.took >= 180 }

func (w world) burns(at, minutes, known int) bool {
	bad := w.count(at, minutes, known, failedSpan) + w.count(at, minutes, known, slowSpan)
	return bad*1000 > 288*w.count(at, minutes, known, anySpan) // 14.4 times 2 %
}

// oracleAlert is an alert of oracleRules.
type oracleAlert struct {
	name string
	// window and wait are in minutes, and so is lingers, the longest time for which it fires after a late span.
	window, wait, lingers int
	holds                 func(w world, at, known int) bool
}

var oracleAlerts = []oracleAlert{
	{"Failures", 1, 0, 3, func(w world, at, known int) bool { return w.count(at, 1, known, failedSpan) > 2 }},
	{"Hangs", 3, 0, 5, func(w world, at, known int) bool { return w.count(at, 3, known, hangingSpan) > 1 }},
	{"Lasting", 3, 3, 7, func(w world, at, known int) bool { return w.count(at, 3, known, failedSpan) > 4.5 }},
	{"ErrorBudgetBurningFast", 60, 0, 12, func(w world, at, known int) bool { return w.burns(at, 60, known) && w.burns(at, 5, known) }},
}

// lasts reports whether an evaluation is among enough consecutive ones that hold, up to the last.
func (a *oracleAlert) lasts(w world, at, last, known int) bool {
	from, to := at, at
	for a.holds(w, from-1, known) {
		from--
	}
	for to < last && a.holds(w, to+1, known) {
		to++
	}
	return a.holds(w, at, known) && to-from >= a.wait
}

// must returns whether the alert has to fire after an evaluation: on time, or for what has just arrived.
func (a *oracleAlert) must(w world, now int) (onTime, late bool) {
	onTime = true
	for at := now - a.wait; at <= now; at++ {
		onTime = onTime && a.holds(w, at, at)
	}
	for at := 1; at < now; at++ {
		late = late || !a.holds(w, at, now-1) && a.lasts(w, at, now-1, now)
	}
	return onTime, late || a.lasts(w, now, now, now)
}

// may reports whether the alert has a reason to fire: it holds now, or it did for spans that have arrived lately.
func (a *oracleAlert) may(w world, now int) bool {
	for known := now - a.lingers; known <= now; known++ {
		for at := 1; at < known; at++ {
			hasGrown := w.count(at, a.window, known, anySpan) > w.count(at, a.window, known-1, anySpan)
			if hasGrown && a.lasts(w, at, known-1, known) {
				return true
			}
		}
	}
	return a.lasts(w, now, now, now)
}

func (s *sentSpan) addTo(b *kit.Batch, n int, began time.Time) {
	span := kit.Span{Trace: kit.TraceID(uint64(n + 1)), ID: kit.ID(1), Service: s.service, Name: "work", Kind: ptrace.SpanKindServer,
		Start: began.Add(time.Duration(s.start) * time.Second), Duration: time.Duration(s.took) * time.Second, Status: kit.ErrorIf(s.failed)}
	if s.weight == 4 {
		span.TraceState = "ot=th:c"
	}
	b.Add(span)
}

// TestRulesOracle sends spans that are fresh, long, late, sampled and sent twice to a real ingester. It holds the states of
// alerts and the figures of an SLO against brute force, also across a restart.
func TestRulesOracle(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	var onTime, late, quiet int
	for round := 0; round < effort.Rounds(t, 1, 3, 200) || min(onTime, late, quiet) == 0; round++ {
		testwait.Bubble(t, func(t *testing.T) {
			l, store, all := newLab(t), stack.New(t), randomSpans(rng)
			l.querier = store.Querier
			l.write("rules.yaml", oracleRules)
			r, stop := l.start(nil)
			restart := rng.IntN(oracleMinutes)
			for second := 5; second < 60*oracleMinutes; second += 10 {
				time.Sleep(time.Until(l.began.Add(time.Duration(second) * time.Second)))
				if now := second / 60; second%60 == 45 {
					a, b, c := l.checkAlerts(all, now)
					onTime, late, quiet = onTime+a, late+b, quiet+c
					l.checkFigures(r, all, now)
				}
				if second == 60*restart+35 {
					stop()
					r, stop = l.start(nil)
					time.Sleep(time.Second)
				}
				for n := range all {
					if slices.Contains(all[n].arrivals, second) {
						all[n].addTo(store.Next, n, l.began)
					}
				}
				if store.Next.SpanCount() > 0 {
					store.Push(tenant.Single, rng.IntN(15) == 0)
				}
			}
		})
	}
}

func worldOf(all []sentSpan, service string) world {
	return slices.DeleteFunc(slices.Clone(all), func(s sentSpan) bool { return s.service != service })
}

// checkAlerts returns how many alerts had to fire on time, to fire late, and to be quiet.
func (l *lab) checkAlerts(all []sentSpan, now int) (onTime, late, quiet int) {
	firing := map[string]bool{}
	for _, a := range l.receiver.firing() {
		firing[a.Labels["alertname"]+" "+a.Labels["service"]+a.Labels["resource_service_name"]] = true
	}
	for _, service := range []string{"a", "b"} {
		w := worldOf(all, service)
		for _, a := range oracleAlerts {
			if a.window == 60 && service != "a" {
				continue
			}
			name := a.name + " " + service
			isOnTime, isLate := a.must(w, now)
			want := isOnTime || isLate
			switch {
			case isOnTime:
				onTime++
			case isLate:
				late++
			case a.may(w, now), a.may(w, now-1): // an alert may wait a minute to see whether its calls have vanished
				want = firing[name]
			default:
				quiet++
			}
			if firing[name] != want {
				l.Fatalf("minute %d: %s fires: %t; it must on time: %t, and late: %t", now, name, firing[name], isOnTime, isLate)
			}
			delete(firing, name)
		}
	}
	if len(firing) > 0 {
		l.Fatalf("minute %d: unknown alerts %v", now, firing)
	}
	return onTime, late, quiet
}

func (l *lab) checkFigures(r *Ruler, all []sentSpan, now int) {
	type figures struct{ Calls, Failed, Slow float64 }
	var shown struct {
		Objectives []struct {
			BudgetLeft float64
			Total      figures
			Windows    []figures
		}
	}
	_, body := ask(l.single(), l.T, r, "/api/v1/objectives", &shown)
	w, o := worldOf(all, "a"), shown.Objectives[0]
	want := func(minutes int) figures {
		return figures{w.count(now, minutes, now, anySpan), w.count(now, minutes, now, failedSpan), w.count(now, minutes, now, slowSpan)}
	}
	total, left := want(60), 1.0
	if total.Calls > 0 {
		left -= (total.Failed + total.Slow) / total.Calls / .02
	}
	if o.Total != total || !slices.Equal(o.Windows, []figures{want(5), total}) || fmt.Sprintf("%.6f", o.BudgetLeft) != fmt.Sprintf("%.6f", left) {
		l.Fatalf("minute %d: want %+v in 5m, %+v in 1h and %v left: %s", now, want(5), total, left, body)
	}
}
