package frontend_test

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/clewtrace/clew/frontend"
	ft "github.com/clewtrace/clew/frontend/frontendtest"
	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

func limitsOf(t *testing.T, change func(*limits.Config)) *limits.Source {
	t.Helper()
	c := limits.DefaultConfig()
	change(&c)
	s, err := limits.New(c, limits.Options{})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

type both struct {
	frontend.Querier
	frontend.Counter
}

// TestExemplarsOfWeeks checks that exemplars are dropped only if the rollups can then answer the query.
func TestExemplarsOfWeeks(t *testing.T) {
	ql := &ft.TraceQL{}
	l := frontend.WithLimits(both{&ft.Querier{}, ql}, frontend.Options{Limits: limitsOf(t, func(*limits.Config) {}), MaxMetricsRange: 24 * time.Hour})
	for _, c := range []struct {
		query            string
		hours, exemplars int
	}{{`{ } | rate() by (name)`, 24, 100}, {`{ } | rate() by (name)`, 336, 0}, {`{ } | rate() by (span.a)`, 336, 100}} {
		query, err := traceql.Parse(c.query)
		if err != nil {
			t.Fatal(err)
		}
		const hour = uint64(time.Hour)
		_, err = l.QueryMetrics(t.Context(), tenant.Single, &traceql.MetricsRequest{Query: query, Start: hour, End: hour + uint64(c.hours)*hour, Step: hour, Exemplars: 100})
		if err != nil || ql.Metrics.Exemplars != c.exemplars {
			t.Errorf("%+v: %v, %d exemplars", c, err, ql.Metrics.Exemplars)
		}
	}
}

// TestLimited exceeds a tenant's query limits.
func TestLimited(t *testing.T) {
	of := limitsOf(t, func(c *limits.Config) { c.Query = limits.Query{MaxRange: time.Hour, MaxResults: 10} })
	jaeger, ql := &ft.Querier{}, &ft.TraceQL{}
	var log strings.Builder
	reg := prometheus.NewRegistry()
	l := frontend.WithLimits(both{jaeger, ql}, frontend.Options{Limits: of, Metrics: frontend.NewMetrics(reg), Logger: slog.New(slog.NewTextHandler(&log, nil))})
	const hour = uint64(time.Hour)
	for _, c := range []struct {
		start, end uint64
		limit      int
		want       string // in the error; empty: there is none
	}{
		{5 * hour, 6 * hour, 10, ""}, {5 * hour, 6*hour + 1, 10, "limits.query.max_range"}, {5 * hour, 0, 10, "limits.query.max_range"},
		{0, 6 * hour, 10, ""}, {0, 0, 10, ""}, {5 * hour, 6 * hour, 11, "limits.query.max_results"},
	} {
		_, err := l.SearchTraceQL(t.Context(), tenant.Single, &traceql.SearchRequest{Start: c.start, End: c.end, Limit: c.limit})
		var own interface{ HTTPStatus() int }
		if (err == nil) != (c.want == "") || err != nil && (!strings.Contains(err.Error(), c.want) || !errors.As(err, &own) || own.HTTPStatus() != 400) {
			t.Errorf("%+v: %v", c, err)
		}
		most := hour
		if c.end == 0 { // what lies ahead of now is there too
			most += uint64(storage.Ahead)
		}
		if got := ql.Search; err == nil && (got.End-got.Start != most || c.end != 0 && got.End != c.end) {
			t.Errorf("%+v: asked for %d to %d", c, got.Start, got.End)
		}
	}
	query := storage.Query{Start: 5 * hour, End: 6 * hour}
	if _, _, err := l.Search(t.Context(), tenant.Single, &query, 1500); err != nil || jaeger.LastLimit != 10 {
		t.Errorf("Jaeger's search: %v, limit %d, want 10", err, jaeger.LastLimit)
	}
	if _, err := l.TagNames(t.Context(), tenant.Single, &traceql.TagNamesRequest{Start: 1, End: 6 * hour}); err == nil {
		t.Error("names of more time than allowed")
	}
	if _, err := l.TagValues(t.Context(), tenant.Single, &traceql.TagValuesRequest{Start: 1, End: 6 * hour}); err == nil {
		t.Error("values of more time than allowed")
	}
	if n := strings.Count(log.String(), "reason=range"); n != 1 { // of four
		t.Errorf("%d lines in the log: %s", n, log.String())
	}
	want := `
# HELP clew_frontend_queries_refused_total Queries refused because of a tenant limit, by reason (range, results, concurrency).
# TYPE clew_frontend_queries_refused_total counter
clew_frontend_queries_refused_total{reason="range",tenant="single-tenant"} 4
clew_frontend_queries_refused_total{reason="results",tenant="single-tenant"} 1
`
	if err := testutil.GatherAndCompare(reg, strings.NewReader(want), "clew_frontend_queries_refused_total"); err != nil {
		t.Error(err)
	}
}

// TestConcurrency has queries of one tenant wait for each other, and refuses one that waits
// too long.
func TestConcurrency(t *testing.T) {
	cfg := frontend.DefaultConfig()
	cfg.QueryTimeout = 2 * time.Second
	of := limitsOf(t, func(c *limits.Config) { c.Query.Concurrency = 1 })
	f := frontend.New(cfg, frontend.Options{Limits: of, Multitenancy: true})
	release, running := make(chan struct{}), make(chan struct{}, 9)
	var there atomic.Bool
	h := f.Wrap("test", f.Route("/x", func(w http.ResponseWriter, r *http.Request) {
		running <- struct{}{}
		if there.CompareAndSwap(false, true) {
			<-release // the first query frees its slot only when it is told to, however late that is
			return
		}
		select {
		case <-release:
		case <-r.Context().Done():
		}
	}))
	ask := func(ctx context.Context, id string) *httptest.ResponseRecorder {
		r := httptest.NewRequestWithContext(ctx, http.MethodGet, "/x", nil)
		r.Header.Set(tenant.Header, id)
		w := httptest.NewRecorder()
		h.ServeHTTP(w, r)
		return w
	}
	var wg sync.WaitGroup
	wg.Go(func() { ask(t.Context(), "a") })
	<-running
	if w := ask(t.Context(), "a"); w.Code != http.StatusTooManyRequests || w.Header().Get("Retry-After") == "" || !strings.Contains(w.Body.String(), "limits.query.concurrency") {
		t.Errorf("one too many: %d %s", w.Code, w.Body)
	}
	gone, leave := context.WithCancel(t.Context())
	leave()
	if w := ask(gone, "a"); w.Code != frontend.StatusClientGone {
		t.Errorf("a client that is gone: %d %s", w.Code, w.Body)
	}
	wg.Go(func() { ask(t.Context(), "b") })
	<-running // another tenant does not wait
	close(release)
	wg.Wait()
	if w := ask(t.Context(), "a"); w.Code != 200 {
		t.Errorf("when there is room again: %d %s", w.Code, w.Body)
	}
}

func TestLargeTraceIsMarked(t *testing.T) {
	tr := ft.Shop()
	for most, want := range map[setting.Bytes]bool{0: false, 10: true, 1 << 20: false} {
		f := frontend.New(frontend.DefaultConfig(), frontend.Options{Limits: limitsOf(t, func(c *limits.Config) { c.Ingest.MaxTraceBytes = most })})
		h := http.Header{}
		if note := f.LargeTraceWarning(h, tenant.Single, tr); (note != "") != want || (h.Get(frontend.LargeTraceHeader) != "") != want {
			t.Errorf("limit %d: %q, %v", most, note, h)
		}
	}
}
