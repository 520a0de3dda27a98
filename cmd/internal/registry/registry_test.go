package registry

import (
	"strconv"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

// TestScrapeWhileTenantsCome adds series under a lock that a gauge also takes, as the block lists do.
// There are more series than a scrape buffers.
func TestScrapeWhileTenantsCome(t *testing.T) {
	const series = 3000
	r := &Registry{Registry: prometheus.NewRegistry()}
	var mu sync.Mutex
	byTenant := promauto.With(r).NewGaugeVec(prometheus.GaugeOpts{Name: "by_tenant"}, []string{"tenant"})
	promauto.With(r).NewGaugeFunc(prometheus.GaugeOpts{Name: "all"}, func() float64 {
		mu.Lock()
		defer mu.Unlock()
		return 7
	})
	for i := range series {
		byTenant.WithLabelValues(strconv.Itoa(i))
	}
	var done atomic.Bool
	defer done.Store(true)
	go func() {
		for !done.Load() {
			mu.Lock()
			byTenant.WithLabelValues("new")
			byTenant.DeleteLabelValues("new")
			mu.Unlock()
		}
	}()
	go func() {
		defer done.Store(true)
		for range 40 {
			got, err := r.Gather()
			if err != nil || len(got) != 2 || got[0].GetMetric()[0].GetGauge().GetValue() != 7 || len(got[1].GetMetric()) < series {
				t.Errorf("%v: %.200v", err, got)
			}
		}
	}()
	testwait.Until(t, "the scrapes end", done.Load)
}
