package remotewrite

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/exp/api/remote"

	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

const (
	// settling is the time in which the latest span is found.
	settling = 17 * time.Minute
	// settlingOfEdges is that of a late call whose span has another minute, as all of world.traffic.
	settlingOfEdges = 62 * time.Minute
)

func withRoutes() *limits.Limits {
	return &limits.Limits{Metrics: limits.Metrics{Attributes: []string{"span.http.route"}}}
}

// inBothVersions runs a test in a bubble, with a receiver that knows one version of the protocol.
func inBothVersions(t *testing.T, keys string, test func(*world, *rand.Rand)) {
	for name, version := range map[string]remote.WriteMessageType{"1": v1, "2": v2} {
		t.Run(name, func(t *testing.T) {
			rng := rand.New(rand.NewPCG(testseed.New(t), uint64(name[0])))
			synctest.Test(t, func(t *testing.T) { test(newWorld(t, keys, version), rng) })
		})
	}
}

func inBubble(t *testing.T, keys string, test func(*world)) {
	synctest.Test(t, func(t *testing.T) { test(newWorld(t, keys, v2)) })
}

// TestEverySpanCountsOnce has processes die before and after they save, and work beside each other,
// while the store, the queriers and the receiver fail and lose their answers.
func TestEverySpanCountsOnce(t *testing.T) {
	inBothVersions(t, "", func(w *world, rng *rand.Rand) {
		routes := rng.IntN(2) == 0
		if routes {
			w.limits.Store(withRoutes())
		}
		var fault atomic.Int32
		store := func(p *process, op string, do func() error) error {
			f := fault.Load()
			if op != "Swap" || f > 3 || !fault.CompareAndSwap(f, 99) {
				return do()
			}
			if f < 2 {
				p.kill()
			}
			if f%2 == 0 {
				_ = do()
			}
			return errors.New("timeout")
		}
		w.to.setAround(func(_ *http.Request, do func() *http.Response) (*http.Response, error) {
			switch {
			case fault.CompareAndSwap(4, 99):
				do().Body.Close()
				return nil, errors.New("timeout")
			case fault.Load() == 5:
				return answer(http.StatusServiceUnavailable), nil
			}
			return do(), nil
		})
		fault.Store(99)
		p, began := w.start(store), time.Now()
		for range 30 {
			f := rng.Int32N(9)
			fault.Store(f)
			w.change(func() {
				w.down = f == 6
				if w.hidden = nil; f == 7 {
					w.hidden = func(c *call) bool { return c.duration%2 == 0 }
				}
			})
			w.traffic(rng, 2, 1+rng.IntN(12), began)
			if f < 2 || f == 8 {
				old := p
				p = w.start(store)
				w.traffic(rng, 2, 2, began)
				old.kill()
			}
			if f < 2 && fault.Swap(99) == 99 { // it may have hit either
				p.kill()
				p = w.start(store)
			}
		}
		fault.Store(99)
		w.change(func() { w.down, w.hidden = false, nil })
		time.Sleep(settlingOfEdges)
		w.exact(routes)
	})
}

func TestReceiverAway(t *testing.T) {
	for _, gone := range []int{55, 62, 100} {
		t.Run(fmt.Sprint(gone, " minutes"), func(t *testing.T) {
			inBothVersions(t, "", func(w *world, rng *rand.Rand) {
				w.cfg.MaxBacklog = 80 * time.Minute
				p := w.start(nil)
				traffic := func(minutes, names int) {
					for range minutes {
						w.add(randomCall(rng, names, time.Now()), span("always", time.Now()))
						time.Sleep(time.Minute)
					}
				}
				traffic(5, 1)
				w.to.setAround(away)
				traffic(2, 1)
				w.add(span("once, while it was away", time.Now()))
				traffic(gone/2-2, 2)
				if behind := float64(time.Now().Unix()) - p.metric("reached_timestamp_seconds"); behind < float64(gone/2-2)*60 || p.metric("retries_total") == 0 {
					w.Errorf("metrics say that it is %v s behind", behind)
				}
				p.kill() // nothing waits in memory
				w.start(nil)
				traffic(gone-gone/2, 2)
				w.to.setAround(nil)
				traffic(2, 2)
				time.Sleep(time.Minute)
				w.exact(false)
				w.wantLogged(2, "is unavailable")
				w.wantLogged(1, "is available again")
				// What the receiver can still take has each minute as it was.
				points := w.to.find(calls, `"always"`)[0].points
				if len(points) < min(gone, 58)+7 || gone < 60 && w.to.refused > 0 {
					w.Errorf("%d samples, and %d were refused", len(points), w.to.refused)
				}
				for _, p := range points {
					if want := float64(p.at-points[0].at) / 60e3; p.value != want {
						w.Fatalf("%v at minute %v", p.value, want)
					}
				}
			})
		})
	}
}

// TestWrongPassword: what is refused for the request's sake is not lost either.
func TestWrongPassword(t *testing.T) {
	inBubble(t, "", func(w *world) {
		p := w.start(nil)
		w.add(span("old", time.Now()))
		time.Sleep(2 * time.Minute)
		w.to.setAround(func(*http.Request, func() *http.Response) (*http.Response, error) {
			return answer(http.StatusUnauthorized), nil
		})
		w.add(span("old", time.Now()), span("new", time.Now()))
		time.Sleep(idleAfter + 10*time.Minute)
		w.to.setAround(nil)
		time.Sleep(time.Minute)
		w.exact(false)
		w.wantLogged(1, "401 Unauthorized")
		if p.metric("dropped_samples_total") == 0 || p.metric("retries_total") > 0 {
			t.Error("refused samples are not counted, or were sent again")
		}
	})
}

// TestOverflow has more operations than room, which comes free and is taken by some that had none.
func TestOverflow(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	inBubble(t, "max_series: 200", func(w *world) {
		w.cfg.MaxLateness = 2 * time.Hour
		p := w.start(nil)
		for i := range 12 * 60 {
			if i == 8*60 {
				w.configure("{name: main, endpoint: 'http://receiver.example/write', max_series: 400}")
			}
			late := []int{1, 3, 110}[rng.IntN(3)]
			c := span(fmt.Sprint("op", i/40+rng.IntN(10)), time.Now().Add(-time.Duration(rng.IntN(min(late, i+1)))*time.Minute))
			if i == 0 {
				c.key.Name = strings.Repeat("x", maxValueBytes+1)
			}
			w.add(c)
			time.Sleep(time.Minute)
			if n := p.metric("series"); n > 400 || i < 8*60 && n > 200 {
				t.Fatalf("%v series", n)
			}
		}
		time.Sleep(settling)
		w.wantIncrease(w.spans(), calls)
		w.wantIncrease(w.spans(), `latency_bucket", le="+Inf"`)
		if own, over := len(w.to.find(calls, "span_name")), w.to.increase(calls, `metric_overflow="true"`); own <= 400/24 || over == 0 || len(w.to.find("xxx")) > 0 {
			t.Errorf("%d operations had series, and %v calls none", own, over)
		}
		w.wantLogged(1, "raise max_series")
	})
}

func TestSpansADayLate(t *testing.T) {
	inBubble(t, "", func(w *world) {
		w.start(nil)
		began := time.Now()
		time.Sleep(25 * time.Hour)
		w.add(span("late", began), span("before all", began.Add(-backfill-2*time.Minute)))
		time.Sleep(settling)
		w.wantIncrease(1, calls)
	})
}

// TestLateSpansSurviveAKill has a process die before it has looked for them. One started before the backfill.
func TestLateSpansSurviveAKill(t *testing.T) {
	inBubble(t, "", func(w *world) {
		p := w.start(nil)
		time.Sleep(24*time.Hour + time.Minute)
		for _, late := range []time.Duration{3 * time.Hour, 23*time.Hour + 30*time.Minute, 25 * time.Hour} {
			w.add(span("late", time.Now().Add(-late)))
		}
		time.Sleep(7 * time.Minute)
		w.wantIncrease(0, calls)
		p.kill()
		w.start(nil)
		time.Sleep(8 * time.Minute)
		w.wantIncrease(2, calls)
	})
}

// TestExpiry: spans that are gone stay counted, and do not eat up those that come.
func TestExpiry(t *testing.T) {
	inBubble(t, "", func(w *world) {
		w.start(nil)
		edge := rollups.Key{Client: rollups.Node{Name: "web"}, Server: rollups.Node{Name: "shop"}}
		for i := range 200 {
			w.add(span("op", time.Now()), &call{subject: rollups.Edges, key: edge, start: time.Now()})
			if i%50 == 49 {
				w.change(func() {
					for _, c := range w.calls[:len(w.calls)-40] {
						c.gone = true
					}
				})
			}
			time.Sleep(time.Minute)
		}
		time.Sleep(settling)
		w.exact(false)
	})
}

func TestWaitsForAllSpans(t *testing.T) {
	inBubble(t, "", func(w *world) {
		p := w.start(nil)
		w.change(func() { w.hidden = func(c *call) bool { return c.key.Name == "hidden" } })
		w.add(span("hidden", time.Now()), span("seen", time.Now()))
		time.Sleep(w.cfg.MaxWait)
		w.wantIncrease(0, calls)
		time.Sleep(3 * time.Minute)
		w.wantIncrease(1, calls)
		time.Sleep(3 * time.Hour)
		w.change(func() { w.hidden = nil })
		time.Sleep(settling)
		w.exact(false)
		w.wantLogged(1, "cannot count all spans")
		if p.metric("failures_total") == 0 {
			t.Error("no failure is counted")
		}
	})
}

func TestIdleSeries(t *testing.T) {
	inBubble(t, "", func(w *world) {
		var saves atomic.Int64
		store := func(_ *process, op string, do func() error) error {
			if op == "Swap" {
				saves.Add(1)
			}
			return do()
		}
		p := w.start(store)
		w.add(span("rare", time.Now()))
		time.Sleep(idleAfter + 5*time.Minute)
		before := saves.Load()
		time.Sleep(time.Hour)
		for _, s := range w.to.series {
			if last := s.points[len(s.points)-1]; math.Float64bits(last.value) != 0x7ff0000000000002 || saves.Load() != before {
				t.Fatalf("%s ends with %v, and there were %d saves since", s.labels, last, saves.Load()-before)
			}
		}
		p.kill()
		w.start(store)
		at := time.Now()
		w.add(span("rare", at))
		time.Sleep(2 * time.Minute)
		points := w.to.find(calls)[0].points
		if want := []point{{at.UnixMilli(), 1}, {at.UnixMilli() + 60e3, 2}}; !slices.Equal(points[len(points)-2:], want) || w.to.refused > 0 {
			t.Errorf("it goes on with %v, want %v", points[len(points)-2:], want)
		}
	})
}

// TestQuerierThatRefuses has one that counts a minute at a time, as with attributes and a short
// querier.max_metrics_range.
func TestQuerierThatRefuses(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	inBubble(t, "", func(w *world) {
		w.longest = 1
		w.start(nil)
		w.traffic(rng, 1, 30, time.Now())
		time.Sleep(settlingOfEdges)
		w.exact(false)
	})
}

func TestOtherAttributes(t *testing.T) {
	inBubble(t, "", func(w *world) {
		w.cfg.Interval = 15 * time.Second
		w.start(nil)
		for i := range 20 {
			if i == 10 {
				w.limits.Store(withRoutes())
			}
			c := span("op", time.Now())
			c.route = "/a"
			w.add(c)
			time.Sleep(time.Minute)
		}
		time.Sleep(2 * time.Minute)
		w.wantIncrease(20, calls)
		w.wantIncrease(11, calls, `http_route="/a"`)
	})
}
