package promeval

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

// dense has calls of 50 services in every step, and makes each answer once.
type dense map[string]*rollups.Answer

func (d dense) Rollups(_ context.Context, _ tenant.ID, r *rollups.Request) (*rollups.Answer, error) {
	key := fmt.Sprint(*r)
	if d[key] != nil {
		return d[key], nil
	}
	point := rollups.Point{Calls: 12}
	for e := range 12 {
		point.Durations.Observe(1 << (18 + e))
	}
	a := &rollups.Answer{}
	for n := range 50 {
		for _, status := range []int32{0, 2}[:1+r.By&rollups.ByStatus/rollups.ByStatus] {
			s := rollups.Series{Service: fmt.Sprint("service-", n), Status: status}
			for point.Minute = r.From; point.Minute < r.To; point.Minute += rollups.Minute(r.Step) {
				s.Points = append(s.Points, point)
			}
			a.Series = append(a.Series, s)
		}
	}
	d[key] = a
	return a, nil
}

// BenchmarkGraphs is what PromQL adds to the Source's time, for 50 services.
func BenchmarkGraphs(b *testing.B) {
	for _, g := range []struct{ length, step time.Duration }{{time.Hour, time.Minute}, {time.Hour, 15 * time.Second}, {14 * 24 * time.Hour, 20 * time.Minute}} {
		for _, q := range [][2]string{
			{"rate", "sum by (service) (rate(traces_spanmetrics_calls_total[%[1]ds]))"},
			{"errors", `sum by (service) (rate(traces_spanmetrics_calls_total{status_code="STATUS_CODE_ERROR"}[%[1]ds])) / sum by (service) (rate(traces_spanmetrics_calls_total[%[1]ds]))`},
			{"p95", "histogram_quantile(.95, sum by (service, le) (rate(traces_spanmetrics_latency_bucket[%[1]ds])))"},
		} {
			b.Run(fmt.Sprintf("%s/%s/%s", g.length, g.step, q[0]), func(b *testing.B) {
				e, text := New(DefaultConfig(), Options{Source: dense{}}), fmt.Sprintf(q[1], max(60, int(g.step.Seconds())+15))
				run := func() {
					if _, err := e.Range(b.Context(), tenant.Single, text, noon, noon.Add(g.length), g.step); err != nil {
						b.Fatal(err)
					}
				}
				run()
				b.ReportAllocs()
				for b.Loop() {
					run()
				}
			})
		}
	}
}
