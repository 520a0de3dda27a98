package promeval

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/prometheus/promql"

	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

// randomModified returns a query with anchored or smoothed.
func randomModified(r *rand.Rand) string {
	selector := pick(r, `traces_spanmetrics_calls_total{service="a"}`, `traces_spanmetrics_latency_sum{service="b"}`, `traces_service_graph_request_total`)
	over := pick(r, "[1m]", "[3m]", "[20s]", "[90s]", "[17m]")
	shift := pick(r, "", "", " @ end()", fmt.Sprint(" @ ", noon.Unix()+1825)) + pick(r, "", "", " offset 3m", " offset 45s", " offset -2m")
	query := pick(r,
		pick(r, "delta", "rate", "increase", "changes", "resets")+"("+selector+over+" anchored"+shift+")",
		pick(r, "delta", "rate", "increase")+"("+selector+over+" smoothed"+shift+")",
		selector+" smoothed"+shift)
	query = fmt.Sprintf(pick(r, "%s", "%s", "sum(%s)", "count by (service) (%s)", "absent(%s)"), query)
	return fmt.Sprintf(pick(r, "%s", "%s", "max_over_time((%s)[7m:])", "sum_over_time((%s)[4m:50s] offset 1m)"), query)
}

// TestModifierOracle holds anchored and smoothed against the plain engine, at any times. The calls are few, so
// that series begin, end and pause.
func TestModifierOracle(t *testing.T) {
	r := rand.New(rand.NewPCG(testseed.New(t), 0))
	reference := promql.NewEngine(promql.EngineOpts{MaxSamples: 1e8, Timeout: time.Hour, EnableAtModifier: true, EnableNegativeOffset: true, NoStepSubqueryIntervalFn: func(int64) int64 { return 60_000 }})
	src, now := &source{calls: randomCalls(r, 60)}, noon.Add(time.Duration(50*60+r.IntN(90*60))*time.Second)
	counters := scrape(src.calls, false)
	for i := range counters {
		counters[i].Floats = slices.DeleteFunc(counters[i].Floats, func(p promql.FPoint) bool { return p.T > now.UnixMilli() })
	}
	e := New(DefaultConfig(), Options{Source: src, Now: func() time.Time { return now }})
	for compared := 0; compared < 3000; {
		text := randomModified(r)
		start := now.Add(-time.Duration(r.IntN(140*60)) * time.Second).Truncate(pick(r, time.Second, time.Minute))
		step := pick(r, 15*time.Second, time.Minute, 11*time.Minute)
		end := start.Add(time.Duration(r.IntN(4)) * step)
		got, err := e.Range(t.Context(), tenant.Single, text, start, end, step)
		q, refErr := reference.NewRangeQuery(t.Context(), counters, nil, text, start, end, step)
		if start.Equal(end) {
			got, err = e.Instant(t.Context(), tenant.Single, text, start)
			q, refErr = reference.NewInstantQuery(t.Context(), counters, nil, text, start)
		}
		if err != nil || refErr != nil {
			t.Fatalf("%s: %v, %v", text, err, refErr)
		}
		res := q.Exec(t.Context())
		have, want := values(got.Value), values(res.Value)
		if res.Err != nil || len(have) != len(want) {
			t.Fatalf("%s from %s to %s every %s: %v, want %v, %v", text, start, end, step, have, want, res.Err)
		}
		for key, w := range want {
			if h, ok := have[key]; !ok || math.Abs(h-w) > 1e-9*max(1, w) {
				t.Fatalf("%s from %s to %s every %s: %s is %v (there: %v), want %v", text, start, end, step, key, h, ok, w)
			}
			compared++
		}
	}
}

func TestLimitsOfRanges(t *testing.T) {
	const calls = "traces_spanmetrics_calls_total"
	limited := withLimits(t, func(c *limits.Config) { c.Query.MaxRange = time.Hour })
	for _, c := range []struct {
		query  string
		limits *limits.Source
		says   string
	}{
		{"delta(" + calls + "[1h] smoothed)", limited, "<nil>"}, // the samples around the range do not count
		{"delta(" + calls + "[2h] smoothed)", limited, "limits.query.max_range"},
		{"irate(" + calls + "[5m] anchored)", nil, "can only be used with"},
		{"max_over_time(" + calls + "[2y])", nil, "steps"}, // its newest samples must not be cut off
	} {
		e := New(DefaultConfig(), Options{Source: new(source), Limits: c.limits})
		if _, err := e.Instant(t.Context(), tenant.Single, c.query, noon); !strings.Contains(fmt.Sprint(err), c.says) {
			t.Errorf("%s: %v, want %s", c.query, err, c.says)
		}
	}
}
