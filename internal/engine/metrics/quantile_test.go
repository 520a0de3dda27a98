package metrics

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/clewtrace/clew/internal/engine/enginetest"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/derived/derivedtest"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

// TestQuantilesAreClose compares quantiles with the sorted durations, for spans, for rollups by minute and by
// hour, and for counts that another process has sent.
func TestQuantilesAreClose(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	for name, draw := range map[string]func() float64{
		"constant":     func() float64 { return 152e6 },
		"narrow":       func() float64 { return 1.1e9 * math.Exp(0.02*rng.NormFloat64()) },
		"bimodal":      func() float64 { return pickOf(rng, 3e6, 3e6, 3e6, 2e9) * math.Exp(0.1*rng.NormFloat64()) },
		"heavy-tailed": func() float64 { return 1e4 / math.Pow(1-rng.Float64(), 2) },
	} {
		traces, durations := make([][]enginetest.Span, 100), []time.Duration{}
		for i := range traces {
			for n := range 20 {
				durations = append(durations, time.Duration(draw()))
				traces[i] = append(traces[i], enginetest.Span{ID: byte(n + 1), Takes: durations[len(durations)-1], At: enginetest.At(time.Duration(1 + rng.Int64N(20*60e9)))})
			}
		}
		slices.Sort(durations)
		set := columns.New("test", columns.DefaultOptions())
		if _, err := set.Append(enginetest.WireOf(t, traces...), 0); err != nil {
			t.Fatal(err)
		}
		part := enginetest.PartsOf(t, set, block.WriteOptions{})[0]
		for _, percent := range []int{0, 50, 95, 99, 100} {
			for _, minutes := range []uint64{30, 60} {
				m := metricsOf(t, fmt.Sprintf("{ } | quantile_over_time(duration, %v)", float64(percent)/100), func(r *traceql.MetricsRequest) {
					r.Start, r.End, r.Instant, r.Step = enginetest.Hour, enginetest.Hour+minutes*60e9, true, 0
					r.Groups = new(allGroups)
				})
				scanned, fromRollup, sent := m.Fork(), m.Fork(), m.Fork()
				answerOf(t, scanned, enginetest.BatchesOf(t, part)...)
				stored, ok, err := part.(rollups.Block).Rollup(derivedtest.Context(t), rollups.Operations, m.RollupView())
				if ok {
					ok, err = fromRollup.ObserveRollup(derivedtest.Context(t), stored)
				}
				if !ok || (m.RollupView().Step == 60) != (minutes == 60) {
					t.Fatalf("%d minutes: view %+v, %v", minutes, m.RollupView(), err)
				}
				err = send(derivedtest.Context(t), scanned, sent)
				if err != nil || sent.counts[0].MemoryUsed() != scanned.counts[0].MemoryUsed() {
					t.Fatalf("%s: the sent counts have another size, or %v", name, err)
				}
				want := durations[max(percent*len(durations)/100, 1)-1].Seconds()
				for i, from := range []*Aggregator{scanned, fromRollup, sent} {
					if a := answerOf(t, from); math.Abs(a[0].Points[0].Value/want-1) > 0.011 {
						t.Errorf("%s, p%d, way %d: %+v, want %v", name, percent, i, a, want)
					}
				}
			}
		}
	}
}
