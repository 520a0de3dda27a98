package remotewrite

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/clewtrace/clew/internal/cluster/duty"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/rollups/promnames"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
)

const overflowed = `metric_overflow="true"`

func spanOf(service, name string) *call {
	c := span(name, time.Now())
	c.key.Service = service
	return c
}

func failedSpanOf(service, name string) *call {
	c := spanOf(service, name)
	c.key.Status = 2
	return c
}

func edgeOf(client, server string) *call {
	c := &call{subject: rollups.Edges, start: time.Now(), duration: time.Millisecond, key: rollups.Key{Client: rollups.Node{Name: client}, Server: rollups.Node{Name: server}}}
	if client == userNode {
		c.key.Connection = rollups.VirtualNode
	}
	return c
}

func (w *world) addMany(n int, each func(i int) *call) {
	for i := range n {
		w.add(each(i))
	}
}

// wantTotals checks the sums over all series, and that no counter has fallen.
func (w *world) wantTotals() {
	w.Helper()
	want, got := map[string]float64{}, map[string]float64{}
	keyOf := func(labels string) string {
		_, name, _ := strings.Cut(labels, `__name__="`)
		_, le, _ := strings.Cut(labels, ` le="`)
		name, _, _ = strings.Cut(name, `"`)
		le, _, _ = strings.Cut(le, `"`)
		return name + " " + le
	}
	for labels, v := range w.truth(time.Now(), false) {
		want[keyOf(labels)] += v
	}
	for _, s := range w.to.find() {
		got[keyOf(s.labels.String())] += w.to.increaseOf(&s)
	}
	for key, v := range want {
		if !near(v, got[key]) {
			w.Fatalf("%s has grown by %v, want %v", key, got[key], v)
		}
	}
}

// wantLive checks how many series the receiver has without a stale marker, besides the shared overflows.
func (w *world) wantLive(most int) {
	w.Helper()
	w.to.mu.Lock()
	defer w.to.mu.Unlock()
	n := 0
	for _, s := range w.to.series {
		named := s.labels.Has("service") || s.labels.Has("client") || s.labels.Has("server")
		if named && !math.IsNaN(s.points[len(s.points)-1].value) {
			n++
		}
	}
	if n > most {
		w.Fatalf("%d series are live, want at most %d", n, most)
	}
}

// TestQuietServicesKeepTheirSeries fills the limit in different ways. Then a known service has its first error,
// and a new one appears, with and without a restart before.
func TestQuietServicesKeepTheirSeries(t *testing.T) {
	for name, test := range map[string]struct {
		noise func(i int) *call
		named map[string]float64 // calls that must be found by a label, of every 120
	}{
		"span names": {func(i int) *call { return spanOf("noisy", fmt.Sprint("GET /", i)) }, map[string]float64{`service="noisy"`: 120}},
		"attributes": {func(i int) *call {
			c := spanOf("noisy", "GET")
			c.route = fmt.Sprint("/", i)
			return c
		}, map[string]float64{`service="noisy"`: 120}},
		"errors": {func(i int) *call {
			c := spanOf("noisy", fmt.Sprint("GET /", i))
			c.key.Status = int32(i % 3)
			return c
		}, map[string]float64{`service="noisy"`: 120, "STATUS_CODE_OK": 40}},
		"several services":                 {func(i int) *call { return spanOf(fmt.Sprint("noisy", i%5), fmt.Sprint("GET /", i)) }, map[string]float64{`service="noisy0"`: 24, `service="noisy4"`: 24}},
		"edges":                            {func(i int) *call { return edgeOf("noisy", fmt.Sprint("peer", i)) }, nil},
		"callers":                          {func(i int) *call { return edgeOf(fmt.Sprint("queue", i), "noisy") }, nil},
		"service names":                    {func(i int) *call { return spanOf(fmt.Sprint("pod", i), "GET") }, nil},
		"services with several operations": {func(i int) *call { return spanOf(fmt.Sprint("pod", i/4), fmt.Sprint("op", i%4)) }, nil},
		"services that users call":         {func(i int) *call { return edgeOf(userNode, fmt.Sprint("pod", i)) }, nil},
	} {
		for _, restart := range []bool{false, true} {
			t.Run(fmt.Sprint(name, " ", restart), func(t *testing.T) {
				inBubble(t, "max_series: 1200", func(w *world) {
					w.limits.Store(withRoutes())
					p := w.start(nil)
					steady := func(minutes int) {
						for range minutes {
							w.addMany(12, func(i int) *call { return spanOf("billing", fmt.Sprint("op", i%6)) })
							time.Sleep(time.Minute)
							w.wantLive(1200)
						}
					}
					steady(2)
					w.addMany(120, test.noise)
					steady(4)
					if restart {
						p.kill()
						w.start(nil)
					}
					w.add(failedSpanOf("billing", "op0"), edgeOf("billing", "bank"))
					hello := 1
					if test.named == nil {
						hello = clearly // one call does not tell a new service from one name of a flood
					}
					w.addMany(hello, func(int) *call { return spanOf("new", "hello") })
					steady(2)
					time.Sleep(2 * time.Minute)
					w.wantIncrease(1, calls, `"billing"`, `"op0"`, "STATUS_CODE_ERROR")
					w.wantIncrease(8*12+1, calls, `"billing"`, "span_name")
					w.wantIncrease(float64(hello), calls, `service="new"`, `"hello"`)
					w.wantIncrease(1, promnames.MetricRequests, `server="bank"`)
					for label, want := range test.named {
						if got := w.to.increase(calls, label) + w.to.increase(promnames.MetricRequests, label); got != want {
							w.Errorf("%v calls have %s, want %v", got, label, want)
						}
					}
					w.wantTotals()
					w.wantLogged(1, "raise max_series")
				})
			})
		}
	}
}

// TestLargeServiceIsNotTakenForNoisy has one with more series than the noisy one can get.
func TestLargeServiceIsNotTakenForNoisy(t *testing.T) {
	inBubble(t, "max_series: 1200", func(w *world) {
		w.start(nil)
		for minute := range 6 {
			w.addMany(64, func(i int) *call { return spanOf("large", fmt.Sprint("op", i%32)) })
			if minute > 0 {
				w.addMany(40, func(i int) *call { return spanOf("noisy", fmt.Sprint(minute, "/", i)) })
			}
			if minute > 2 {
				w.add(spanOf(fmt.Sprint("new", minute), "hello"))
			}
			time.Sleep(time.Minute)
		}
		time.Sleep(2 * time.Minute)
		w.wantIncrease(6*64, calls, `"large"`, "span_name")
		w.wantIncrease(3, calls, `"hello"`)
		w.wantTotals()
	})
}

// TestLongNamesLeaveRoom has a service that uses up the bytes of labels, and not the series.
func TestLongNamesLeaveRoom(t *testing.T) {
	l := newLedger(100)
	l.maxSeries = defaultMaxSeries
	admit := func(service string, n int) (own int) {
		claims := make([]claim, n)
		for i := range claims {
			claims[i] = claim{labels: []label{{"service", service}, {"span_name", fmt.Sprintf("%02000d", i)}}, calls: 1}
		}
		l.admit(slices.Clone(claims))
		for _, c := range claims {
			if e := l.entryOf(c.subject, c.labels); e.level == ownSeries {
				own++
			} else if valueOf(e.labels, "service") != service {
				t.Fatalf("a call of %s is counted in %v", service, e.labels)
			}
		}
		return own
	}
	if noisy, quiet := admit("noisy", 2000), admit("quiet", 20); noisy == 2000 || quiet != 20 || l.bytes > maxIDBytes {
		t.Errorf("%d and %d operations have series, with %d bytes", noisy, quiet, l.bytes)
	}
}

// TestEvictedSeriesDoesNotRestart has room again for evicted operations that still have calls.
func TestEvictedSeriesDoesNotRestart(t *testing.T) {
	inBubble(t, "max_series: 240", func(w *world) {
		w.cfg.MaxLateness = time.Hour
		p := w.start(nil)
		for minute := range 12 {
			w.addMany(10, func(i int) *call { return spanOf("large", fmt.Sprint("op", i)) })
			switch minute {
			case 4:
				w.wantIncrease(0, overflowed)
				w.add(spanOf("new", "hello"))
			case 8:
				p.kill()
				w.configure("{name: main, endpoint: 'http://receiver.example/write', max_series: 1000}")
				w.start(nil)
			}
			time.Sleep(time.Minute)
		}
		time.Sleep(2 * time.Minute)
		w.wantIncrease(1, calls, `"hello"`)
		w.wantIncrease(120, calls, `"large"`)
		w.wantTotals()
		before := w.to.increase(calls, overflowed)
		w.addMany(10, func(i int) *call { return spanOf("large", fmt.Sprint("op", i)) })
		time.Sleep(2 * time.Minute)
		if after := w.to.increase(calls, overflowed); before == 0 || after != before {
			t.Errorf("%v calls had overflowed, and %v when there was room again", before, after)
		}
	})
}

// TestMoreSeriesThanAnAnswerHolds has noise that the querier refuses to count by name.
func TestMoreSeriesThanAnAnswerHolds(t *testing.T) {
	for name, test := range map[string]struct {
		noise func(id string) *call
		named float64
	}{
		"span names":    {func(id string) *call { return failedSpanOf("noisy", id) }, 8 * 50},
		"peers":         {noise: func(id string) *call { return edgeOf("noisy", id) }},
		"callers":       {noise: func(id string) *call { return edgeOf(id, "noisy") }},
		"service names": {noise: func(id string) *call { return spanOf(id, "op") }},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, "", func(w *world) {
				w.mostSeries = 30
				p := w.start(nil)
				for minute := range 30 {
					w.add(spanOf("billing", "pay"), spanOf("noisy", "health"), edgeOf("billing", "noisy"), edgeOf(userNode, "billing"))
					switch {
					case minute >= 2 && minute < 10:
						w.addMany(50, func(i int) *call { return test.noise(fmt.Sprint(minute, "/", i)) })
					case minute == 15:
						p.kill()
						p = w.start(nil)
					}
					if minute == 6 {
						w.add(failedSpanOf("billing", "pay"))
					}
					time.Sleep(time.Minute)
				}
				time.Sleep(settling)
				w.wantIncrease(31, calls, `"billing"`, `"pay"`)
				w.wantIncrease(1, calls, `"billing"`, "STATUS_CODE_ERROR")
				w.wantIncrease(30, promnames.MetricRequests, `client="billing"`)
				w.wantIncrease(30, promnames.MetricRequests, `server="billing"`)
				w.wantIncrease(test.named, calls, `"noisy"`, "STATUS_CODE_ERROR")
				w.wantTotals()
				// The noisy service has its names back, and the refused requests were not repeated each minute.
				if got := w.to.increase(calls, `"health"`); got < 15 || w.refusals == 0 || w.refusals > 40 || p.metric("failures_total") > 0 {
					t.Errorf("%v calls of the noisy service have their name, after %d refusals and %v failures", got, w.refusals, p.metric("failures_total"))
				}
			})
		})
	}
}

// TestMinuteThatCannotBeCounted has edges for which a querier lacks the memory, whatever is asked.
func TestMinuteThatCannotBeCounted(t *testing.T) {
	inBubble(t, "", func(w *world) {
		w.start(nil)
		for minute := range 20 {
			e := edgeOf("web", "shop")
			e.uncountable = minute == 3
			w.add(e, spanOf("shop", "pay"))
			time.Sleep(time.Minute)
		}
		time.Sleep(2 * time.Minute)
		w.wantIncrease(20, calls)
		w.wantIncrease(19, promnames.MetricRequests)
		w.wantLogged(1, "cannot count all spans")
	})
}

func TestNoisyServiceLeavesExemplars(t *testing.T) {
	inBubble(t, "max_series: 480", func(w *world) {
		w.start(nil)
		w.addMany(maxExemplars+1, func(i int) *call { return spanOf("noisy", fmt.Sprint(i)) })
		w.add(spanOf("billing", "pay"))
		time.Sleep(2 * time.Minute)
		if got := w.to.find(`"billing"`, `le="0.004194304"`)[0].exemplars; len(got) != 1 {
			t.Errorf("the quiet service has the exemplars %q", got)
		}
	})
}

// TestEvictionsKeepTotals mixes all kinds of noise with late spans, restarts, queries that are split, answers
// that are too large, spans that cannot be read, and changes of the limit.
func TestEvictionsKeepTotals(t *testing.T) {
	seed := testseed.New(t)
	for round := range uint64(3) {
		rng := rand.New(rand.NewPCG(seed, round))
		synctest.Test(t, func(t *testing.T) {
			limit := 240 + 120*int(round)
			w := newWorld(t, fmt.Sprint("max_series: ", limit), v2)
			w.cfg.MaxWait, w.longest, w.mostSeries = time.Minute, []rollups.Minute{0, 1, 20}[round], []int{12, 0, 0}[round]
			p := w.start(nil)
			for minute := range 140 {
				for range rng.IntN(6) {
					service, id := fmt.Sprint("service", rng.IntN(1+minute/8)), fmt.Sprint(rng.IntN(30))
					c := []*call{spanOf(service, id), failedSpanOf(service, "op"), spanOf("pod"+id, "op"), edgeOf(service, id), edgeOf(userNode, service)}[rng.IntN(min(1+minute/5, 5))]
					c.start = c.start.Add(-time.Duration(rng.IntN(min([]int{1, 3, 130}[rng.IntN(3)], minute+1))) * time.Minute)
					c.duration = time.Duration(math.Exp2(rng.Float64() * 36))
					w.add(c)
				}
				switch rng.IntN(25) {
				case 0:
					limit += 72
					w.configure(fmt.Sprintf("{name: main, endpoint: 'http://receiver.example/write', max_series: %d}", limit))
				case 1, 2:
					p.kill()
					p = w.start(nil)
				case 3:
					w.change(func() { w.hidden = func(c *call) bool { return c.duration%2 == 0 } })
				case 4, 5, 6, 7, 8:
					w.change(func() { w.hidden = nil })
				}
				time.Sleep(time.Minute)
				w.wantLive(limit)
			}
			w.change(func() { w.hidden = nil })
			time.Sleep(settlingOfEdges)
			w.wantTotals()
		})
	}
}

// TestStateOfEarlierRelease starts from a state that one service has filled, with only the shared overflow.
func TestStateOfEarlierRelease(t *testing.T) {
	inBubble(t, "max_series: 480", func(w *world) {
		began := time.Now()
		l := newLedger(rollups.Of(began))
		c, counts := counter{ledger: l}, &table{subject: rollups.Operations, of: map[*entry]*counters{}}
		c.labels[rollups.Operations] = promnames.Labels(rollups.Operations)
		for i := range 50 {
			s := spanOf("noisy", fmt.Sprint(i))
			labels := c.labelsOf(rollups.Operations, &s.key)
			if w.add(s); i < 20 {
				l.add(newEntry(rollups.Operations, labels))
			}
			counts.countersOf(l.entryOf(rollups.Operations, labels)).addPoint(s.point(&rollups.Request{}, 0), false)
		}
		counts.serial = l.serial
		l.extend(l.edges[0]+1, counts)
		must(w, duty.NewState(&w.store, tenant.Single, "remote_write.main").Save(w.Context(), stateVersion, l.encode()))
		time.Sleep(time.Minute)
		w.start(nil)
		time.Sleep(3 * time.Minute)
		late := spanOf("noisy", "late")
		late.start = began
		w.add(late, spanOf("noisy", "more"), spanOf("new", "hello"))
		time.Sleep(settling)
		w.wantIncrease(1, calls, `"hello"`)
		w.wantTotals()
	})
}

// TestStateWithoutInheritance has a state with a service's overflow that bf2859b0 has saved again. Its recounts have
// cleared what the entries inherit.
func TestStateWithoutInheritance(t *testing.T) {
	inBubble(t, "max_series: 480, name_label: span_name", func(w *world) {
		p := w.start(nil)
		for minute := range 8 {
			w.addMany(30, func(i int) *call { return spanOf("noisy", fmt.Sprint(i)) })
			if time.Sleep(time.Minute); minute != 4 {
				continue
			}
			p.kill()
			state := duty.NewState(&w.store, tenant.Single, "remote_write.main")
			data, version, err := state.Load(w.Context(), stateVersion)
			must(t, err)
			l, err := decodeLedger(data, version)
			must(t, err)
			for _, e := range l.entries {
				e.inherits = 0
			}
			must(t, state.Save(w.Context(), stateVersion, l.encode()))
			w.start(nil)
		}
		time.Sleep(settling)
		w.wantIncrease(8*30, calls, `"noisy"`)
		w.wantTotals()
	})
}
