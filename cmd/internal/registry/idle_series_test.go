package registry

import (
	"fmt"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/clewtrace/clew/cmd/internal/buildinfo"
)

func TestSeriesOfIdleTenantsExpire(t *testing.T) {
	const tenants, active = 3 * keptTenants, keptTenants + 10
	r := New(buildinfo.Info{})
	requests := promauto.With(r).NewCounterVec(prometheus.CounterOpts{Name: "clew_storage_s3_requests_total"}, []string{"operation", "tenant"})
	version := promauto.With(r).NewGaugeVec(prometheus.GaugeOpts{Name: "clew_storage_manifest_version"}, []string{"tenant"})
	billed := promauto.With(r).NewCounterVec(prometheus.CounterOpts{Name: "clew_distributor_bytes_total"}, []string{"tenant"})
	requests.WithLabelValues("get", "").Inc()
	for i := range tenants {
		requests.WithLabelValues("get", fmt.Sprint(i)).Inc()
		version.WithLabelValues(fmt.Sprint(i)).Set(1)
		billed.WithLabelValues(fmt.Sprint(i)).Inc()
	}
	s, now := r.idleSeries(), time.Now()
	after := func(d time.Duration, busy, want int) {
		t.Helper()
		for end := now.Add(d); now.Before(end); now = now.Add(seriesCheckInterval) {
			for i := range busy {
				requests.WithLabelValues("get", fmt.Sprint(i)).Inc()
			}
			s.expire(now)
		}
		families, err := r.Gather()
		if err != nil {
			t.Fatal(err)
		}
		series := map[string]int{}
		for _, f := range families {
			series[f.GetName()] = len(f.Metric)
		}
		got := [3]int{series["clew_storage_s3_requests_total"], series["clew_storage_manifest_version"], series["clew_distributor_bytes_total"]}
		if got != [3]int{want + 1, want, tenants} {
			t.Errorf("with %d active tenants, the metrics have %v series; want those of storage for %d tenants", busy, got, want)
		}
	}
	after(seriesIdleAfter, active, tenants)
	after(seriesCheckInterval, active, active)
	after(time.Hour, 1, keptTenants)
}
