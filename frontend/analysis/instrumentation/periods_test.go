package instrumentation

import (
	"context"
	"testing"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/servicemap"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

// minuteCounter counts the single minutes that are read of a service.
type minuteCounter struct {
	Querier
	minutes rollups.Minute
}

func (q *minuteCounter) Rollups(ctx context.Context, id tenant.ID, r *rollups.Request) (*rollups.Answer, error) {
	if r.Step == 1 && len(r.Services) > 0 {
		q.minutes += r.To - r.From
	}
	return q.Querier.Rollups(ctx, id, r)
}

func TestMinutesOfADayAreReadOnlyIfNeeded(t *testing.T) {
	s := newSite(t)
	now := s.req.Window.Now
	s.req.Window = servicemap.NewWindow(now.Add(-12*time.Hour), now, now)
	for range 3 {
		for _, service := range []string{"healthy", "upgraded"} {
			s.span(nil, service, server, -8*time.Hour, ms)
			s.span(nil, service, server, 50*time.Minute, ms)
		}
		s.span(nil, "upgraded", server, -5*time.Hour, ms, "service.version")
		s.span(s.unsent(nil, -5*time.Hour), "stopped", internal, 0, ms)
	}
	s.Push(tenant.Single, true)
	for service, want := range map[string]string{"healthy": "", "upgraded": "no-version 3/9", "stopped": "missing-parent 3"} {
		q := &minuteCounter{Querier: s.Querier}
		s.q = q
		got := s.check(service)
		if summary(got) != want || want != "" && len(got[0].Examples) == 0 || want == "" && q.minutes > 180 {
			t.Errorf("%s: %+v from %d minutes", service, got, q.minutes)
		}
	}
}

// searchCounter counts the searches that read all row groups.
type searchCounter struct {
	Querier
	whole int
}

func (q *searchCounter) SearchTraceQL(ctx context.Context, id tenant.ID, r *traceql.SearchRequest) (*traceql.SearchAnswer, error) {
	if r.Only == nil {
		q.whole++
	}
	return q.Querier.SearchTraceQL(ctx, id, r)
}

func TestBusyServiceIsScreened(t *testing.T) {
	s := newSite(t)
	s.req.maxSpans = 7500
	s.times(4000, 10*time.Minute, func(at time.Duration) { s.span(s.span(nil, "web", client, at, ms), "pay", server, 0, ms) })
	for range 10 {
		s.span(s.unsent(nil, 19*time.Minute), "pay", internal, 0, ms)
	}
	s.Push(tenant.Single, true)
	q := &searchCounter{Querier: s.Querier}
	s.q = q
	// Only the orphans and the calls of models need such a search.
	if got := summary(s.check("pay")); got != "missing-parent 10 sample" || q.whole != 2 {
		t.Errorf("%q from %d searches", got, q.whole)
	}
	for most, want := range map[float64]bool{7500: true, 1e6: false} {
		s.req.maxSpans = most
		got, err := Check(s.ctx, q, tenant.Single, s.req)
		if err != nil || got.Screened != want {
			t.Errorf("with up to %v spans: %+v, %v", most, got, err)
		}
	}
}
