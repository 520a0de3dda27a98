package remotewrite

import (
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/rollups/promnames"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

const latency = `"` + promnames.MetricLatency + `"`

func weighted() *limits.Limits { return &limits.Limits{Metrics: limits.Metrics{Weighted: true}} }

func (w *world) useKeys(keys string) {
	w.configure("{name: main, endpoint: 'http://receiver.example/write', " + keys + "}")
}

func (w *world) wantAbout(want float64, texts ...string) {
	w.Helper()
	if got := w.to.increase(texts...); !near(want, got) {
		w.Errorf("%v have grown by %v, want %v", texts, got, want)
	}
}

// wantNative compares the sum of a metric's native histograms with the durations of a subject, times a factor.
func (w *world) wantNative(metric string, s rollups.Subject, factor time.Duration) {
	w.Helper()
	const zero, sum = math.MinInt32, math.MaxInt32
	want, got := map[int32]float64{}, map[int32]float64{}
	for _, c := range w.calls {
		if c.subject != s {
			continue
		}
		seconds, index := (c.duration * factor).Seconds(), int32(zero)
		if seconds > 0 {
			index = int32(math.Ceil(32 * math.Log2(seconds)))
		}
		want[index] += max(c.weight, 1)
		want[sum] += max(c.weight, 1) * seconds
	}
	for _, series := range w.to.find(`"` + metric + `"`) {
		h := series.native
		if h.Schema != 5 || series.points[0].value != 0 || series.kind != "histogram seconds" {
			w.Errorf("%s has schema %d, starts with %v, and is a %s", series.labels, h.Schema, series.points[0], series.kind)
		}
		got[sum], got[zero] = got[sum]+h.Sum, got[zero]+h.ZeroCount
		for it := h.PositiveBucketIterator(); it.Next(); {
			got[it.At().Index] += it.At().Count
		}
	}
	maps.DeleteFunc(got, func(_ int32, n float64) bool { return n == 0 })
	if !maps.EqualFunc(want, got, near) || w.to.resets > 0 {
		w.Errorf("%s has %d resets and\n%v, want\n%v", metric, w.to.resets, got, want)
	}
}

// TestNativeHistograms has late spans, restarts, and two owners at once. Some operations overflow.
func TestNativeHistograms(t *testing.T) {
	for _, weights := range []bool{false, true} {
		inBothVersions(t, "histograms: native, max_series: 20", func(w *world, rng *rand.Rand) {
			if weights {
				w.limits.Store(weighted())
			}
			p, began := w.start(nil), time.Now()
			w.add(&call{key: span("instant", began).key, start: began})
			for minute := range 130 {
				for range 3 {
					late := []time.Duration{1, time.Minute, time.Since(began)}[rng.IntN(3)]
					c := randomCall(rng, 12, time.Now().Add(-time.Duration(rng.Int64N(int64(min(late, time.Since(began))+1)))))
					if weights {
						c.weight = []float64{0, 4, 10.0 / 3, 1234.567}[rng.IntN(4)]
					}
					w.add(c)
				}
				if minute%20 == 19 {
					time.AfterFunc(time.Duration(rng.IntN(2))*2*time.Minute, p.kill)
					p = w.start(nil)
				}
				time.Sleep(time.Minute)
			}
			time.Sleep(settlingOfEdges)
			w.wantNative(promnames.MetricLatency, rollups.Operations, 1)
			w.wantNative(promnames.MetricServerSeconds, rollups.Edges, 1)
			w.wantNative(promnames.MetricClientSeconds, rollups.Edges, 2)
			w.wantAbout(w.spans(), calls)
			w.wantAbout(w.spans(), latency)
			if len(w.to.find("_bucket")) > 0 || len(w.to.find(latency, overflowed)) == 0 || p.metric("dropped_samples_total") > 0 {
				t.Errorf("%d classic buckets, %d overflows, %v dropped samples", len(w.to.find("_bucket")), len(w.to.find(latency, overflowed)), p.metric("dropped_samples_total"))
			}
		})
	}
}

func TestSwitchHistograms(t *testing.T) {
	inBothVersions(t, "", func(w *world, _ *rand.Rand) {
		w.start(nil)
		spans, natives := 0.0, 0.0
		for _, step := range []struct {
			histograms string
			series     int
			isNative   bool
		}{{"classic", 24, false}, {"both", 25, true}, {"native", 2, true}, {"Both", 25, true}, {"classic", 24, false}} {
			w.useKeys("name_label: span_name, histograms: " + step.histograms)
			time.Sleep(3 * time.Minute)
			for range 3 {
				w.add(span("op", time.Now()))
				time.Sleep(time.Minute)
			}
			time.Sleep(2 * time.Minute)
			if spans += 3; step.isNative {
				natives += 3
			}
			w.wantIncrease(spans, calls)
			w.wantIncrease(natives, latency)
			w.wantLive(step.series)
		}
		w.wantIncrease(spans, `le="+Inf"`)
		if got := w.to.find(latency)[0].exemplars; len(got) != 9 || w.to.refused > 0 {
			t.Errorf("the native histogram has the exemplars %q, and %d samples were refused", got, w.to.refused)
		}
	})
}

// TestWeights switches weights on, to another attribute, and off. Each minute counts once, by the settings of its time.
func TestWeights(t *testing.T) {
	inBubble(t, "", func(w *world) {
		p, want := w.start(nil), 0.0
		traffic := func(weight, counts float64) {
			time.Sleep(2 * time.Minute)
			for range 10 {
				c, e := span("op", time.Now()), edgeOf("web", "shop")
				c.weight, e.weight = weight, weight
				w.add(c, e)
				want += counts
				time.Sleep(time.Minute)
			}
			time.Sleep(settling)
			w.wantAbout(want, calls)
			w.wantAbout(want, promnames.MetricRequests)
			w.wantAbout(want, `latency_count`)
		}
		traffic(10.0/3, 1)

		w.limits.Store(weighted())
		traffic(10.0/3, 10.0/3)
		// Only the querier knows of the new attribute, by which all stored spans weigh more.
		p.kill()
		w.change(func() {
			w.rules = "1/2"
			for _, c := range w.calls {
				c.weight = 100.1
			}
		})
		w.start(nil)
		traffic(100.1, 100.1)
		// Rounding is no new call: the series end.
		time.Sleep(idleAfter)
		w.wantLive(0)

		w.limits.Store(&limits.Limits{})
		traffic(100.1, 1)
	})
}

// TestUpgradeToWeights begins with the ledger that release 0.6.0 stores by default. No earlier call gets its weight
// afterwards, and a tenant that does not sample loses no late span.
func TestUpgradeToWeights(t *testing.T) {
	for _, c := range []struct{ weight, want float64 }{{1, 130 + 1 + 2}, {8, 130 + 8}} {
		inBubble(t, "name_label: span_name", func(w *world) {
			p, began := w.start(nil), time.Now()
			add := func(start time.Time) {
				s := span("op", start)
				s.weight = c.weight
				w.add(s)
			}
			for range 130 {
				add(time.Now())
				time.Sleep(time.Minute)
			}
			time.Sleep(time.Minute)
			p.kill()
			w.useKeys("")
			w.limits.Store(weighted())
			w.start(nil)
			add(time.Now())
			time.Sleep(2 * time.Minute)
			add(began)
			add(began.Add(2 * time.Hour))
			time.Sleep(settlingOfEdges)
			w.wantAbout(c.want, calls)
			w.wantLogged(0, "restart at 0")
		})
	}
}

func TestOptionalLabels(t *testing.T) {
	for keys, want := range map[string][2]string{
		"labels: {operation: own}":   {`operation="own", service="shop", span_kind="SPAN_KIND_SERVER", span_name="GET /{id}"`, `client="web", operation="own", server="shop"`},
		"labels: {environment: own}": {`environment="own", service="shop"`, `client="web", environment="own", server="shop"`},
		"environment_label: true":    {`environment="prod", service="shop"`, `client="web", environment="test", server="shop"`},
		"name_label: span_name":      {`service="shop", span_kind="SPAN_KIND_SERVER", span_name="GET /7"`, `client="web", server="shop"`},
		"name_label: operation":      {`operation="GET /{id}", service="shop", span_kind="SPAN_KIND_SERVER", status_code`, `client="web", server="shop"`},
		"name_label: both, namespace_labels: true": {`operation="GET /{id}", service="shop", service_namespace="eu", span_kind="SPAN_KIND_SERVER", span_name="GET /7"`,
			`client="web", client_service_namespace="us", server="shop", server_service_namespace="eu"`},
	} {
		inBubble(t, keys, func(w *world) {
			w.start(nil)
			c, e := span("GET /7", time.Now()), edgeOf("web", "shop")
			c.key.Operation, c.key.Namespace, e.key.Client.Namespace, e.key.Server.Namespace = "GET /{id}", "eu", "us", "eu"
			c.key.Environment, e.key.Environment = "prod", "test"
			w.add(c, e)
			time.Sleep(2 * time.Minute)
			w.wantIncrease(1, calls+", "+want[0])
			w.wantIncrease(1, promnames.MetricRequests+`", `+want[1]+"}")
		})
	}
}

// TestOperationsThatMove: other patterns, and folding, put calls that were already counted under other operations.
func TestOperationsThatMove(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	inBubble(t, "name_label: operation", func(w *world) {
		w.mostOperations = 6
		p, began := w.start(nil), time.Now()
		for minute := range 140 {
			for _, start := range []time.Time{time.Now(), time.Now().Add(-time.Duration(rng.Int64N(int64(time.Since(began)) + 1)))} {
				c := span("any", start)
				c.key.Operation = fmt.Sprint("op", rng.IntN(12))
				w.add(c)
			}
			time.Sleep(time.Minute)
			if minute == 70 {
				p.kill()
				p = w.start(nil)
			}
		}
		time.Sleep(settling)
		w.wantIncrease(280, calls)
		w.wantIncrease(0, rollups.OtherOperations)
		w.change(func() {
			w.rules, w.mostOperations = "2/1", 0
			for _, c := range w.calls {
				c.key.Operation = strings.ToUpper(c.key.Operation)
			}
		})
		w.add(span("new", time.Now()))
		time.Sleep(settlingOfEdges)
		w.wantIncrease(281, calls)
	})
}

// TestEnvironmentsThatMove: merges and thinning of blocks, and another attribute, put calls that were already
// counted into other environments.
func TestEnvironmentsThatMove(t *testing.T) {
	inBubble(t, "environment_label: true", func(w *world) {
		w.rules = "2/1/1"
		w.start(nil)
		want := 0.0
		for _, step := range []struct{ rules, movedTo string }{{"2/1/1", derived.OtherEnvironments}, {"2/1/1", derived.UnknownEnvironment}, {"2/1/1-other", "eu"}} {
			for range 10 {
				c, e := span("op", time.Now()), edgeOf("web", "shop")
				c.key.Environment, e.key.Environment = "pr-7", "pr-7"
				w.add(c, e)
				time.Sleep(time.Minute)
			}
			time.Sleep(3 * time.Minute)
			w.change(func() {
				w.rules = step.rules
				for _, c := range w.calls {
					c.key.Environment = step.movedTo
				}
			})
			time.Sleep(3 * time.Minute)
			w.add(span("op", time.Now())) // the tenant is not idle
			time.Sleep(settlingOfEdges)
			want += 10
			w.wantIncrease(want, calls, `environment="pr-7"`)
			w.wantIncrease(want+want/10, calls)
			w.wantIncrease(want, promnames.MetricRequests)
		}
		w.useKeys("name_label: span_name")
		w.add(span("op", time.Now().Add(2*time.Minute)))
		time.Sleep(5 * time.Minute)
	})
}

// TestNewRulesOfTheGraph gives the queriers another table of dialects. They now find half as
// many calls on one edge, and the others on a new edge.
func TestNewRulesOfTheGraph(t *testing.T) {
	for _, c := range []struct{ restart, noWatermark bool }{{false, false}, {true, false}, {true, true}} {
		inBubble(t, "", func(w *world) {
			p := w.start(nil)
			for range 130 {
				w.add(edgeOf("web", "shop"), edgeOf("web", "shop"), span("op", time.Now()))
				time.Sleep(time.Minute)
			}
			time.Sleep(2 * time.Minute)
			if c.restart {
				p.kill()
			}
			if c.noWatermark {
				w.restore(string(tenant.Single)+"/"+WatermarkFolder, nil) // as bf2859b0 leaves it
			}
			w.change(func() {
				w.rules = "4.70000/1/1"
				for i := 0; i < len(w.calls); i += 3 {
					w.calls[i].key.Server.Name = "queue"
				}
			})
			if c.restart {
				w.start(nil)
			}
			for range 70 {
				w.add(edgeOf("web", "shop"), edgeOf("web", "queue"), span("op", time.Now()))
				time.Sleep(time.Minute)
			}
			time.Sleep(2 * time.Minute)
			w.wantIncrease(260+70, promnames.MetricRequests, `"shop"`)
			w.wantIncrease(70, promnames.MetricRequests, `"queue"`)
		})
	}
}

// TestOutdatedEdges lets the compactor count the blocks again long after an upgrade. Half of their calls then move to a new edge.
func TestOutdatedEdges(t *testing.T) {
	t.Run("alone", func(t *testing.T) { recountEdges(t, 0) })
	t.Run("with late calls", func(t *testing.T) { recountEdges(t, 3) })
}

func recountEdges(t *testing.T, lateCalls int) {
	t.Helper()
	inBubble(t, "name_label: span_name", func(w *world) { // other rules for operations would make all minutes final
		w.start(nil)
		send := func(minutes int, second string) {
			for range minutes {
				w.add(edgeOf("web", "shop"), edgeOf("web", second), span("op", time.Now()))
				time.Sleep(time.Minute)
			}
			time.Sleep(2 * time.Minute)
		}
		send(130, "shop")
		w.change(func() {
			w.rules = "2/1/1"
			w.outdatedUntil = rollups.Of(time.Now())
		})
		send(70, "queue")
		w.change(func() {
			w.outdatedUntil = 0
			for i := 0; i < 3*130; i += 3 {
				w.calls[i].key.Server.Name = "queue"
			}
			for range lateCalls {
				w.calls = append(w.calls, w.calls[3*100])
			}
		})
		send(70, "queue")
		w.wantIncrease(260+140, promnames.MetricRequests, `"shop"`)
		w.wantIncrease(float64(140+lateCalls), promnames.MetricRequests, `"queue"`)
	})
}

// An ingester that has just started writes the oldest format, so blocks can be outdated at any time.
func TestLateCallsBesideOutdatedEdges(t *testing.T) {
	inBubble(t, "", func(w *world) {
		w.start(nil)
		w.change(func() { w.outdatedUntil = rollups.Of(time.Now().Add(time.Hour)) })
		for range 20 {
			call := edgeOf("web", "shop")
			w.add(call, span("op", time.Now()))
			time.Sleep(time.Minute)
		}
		late := edgeOf("web", "shop")
		late.start = time.Now().Add(-10 * time.Minute)
		w.add(late, span("op", late.start))
		time.Sleep(20 * time.Minute)
		w.wantIncrease(21, promnames.MetricRequests, `"shop"`)
	})
}
