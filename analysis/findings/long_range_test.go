package findings

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

// shortRanges refuses rollups of more than ten days, as a querier does whose memory they exceed.
type shortRanges struct{ *querier.Querier }

func (q shortRanges) Rollups(ctx context.Context, id tenant.ID, r *rollups.Request) (*rollups.Answer, error) {
	if r.To-r.From > 10*minutesPerDay {
		return nil, &storage.RequestError{Field: "query", Reason: "has too many points"}
	}
	return q.Querier.Rollups(ctx, id, r)
}

// If a range is too long to analyze, the answer has the recent findings, and says what to narrow.
func TestRangeThatIsTooLong(t *testing.T) {
	w := newWorld(t).run(40, 20, func(m, i int) *step { return server("shop", 10).failing(m >= -10 && i%2 == 0, "down") })
	a, err := Find(t.Context(), shortRanges{w.querier}, tenant.Single, Request{Start: now.Add(-14 * 24 * time.Hour), End: now})
	if err != nil || len(a.Findings) != 1 || len(a.Lacks) != 1 || !strings.Contains(a.Lacks[0], "choose a shorter time range") {
		t.Errorf("%+v, %v", a, err)
	}
}

// slowHours has no time for rollups by the hour.
type slowHours struct{ *querier.Querier }

func (q slowHours) Rollups(ctx context.Context, id tenant.ID, r *rollups.Request) (*rollups.Answer, error) {
	if r.To-r.From > minutesPerDay {
		return nil, context.DeadlineExceeded
	}
	return q.Querier.Rollups(ctx, id, r)
}

func TestStepOutOfTimeSaysWhatToDo(t *testing.T) {
	w := newWorld(t).run(10, 5, func(int, int) *step { return server("shop", 10) })
	a, err := Find(t.Context(), slowHours{w.querier}, tenant.Single, Request{Start: now.Add(-time.Hour), End: now})
	if err != nil || len(a.Lacks) != 1 || !strings.Contains(a.Lacks[0], "frontend.query_timeout") {
		t.Errorf("%+v, %v", a, err)
	}
}

// pointLimit refuses answers with more points than a few hours of a large fleet have.
type pointLimit struct{ flows }

func (q pointLimit) Rollups(ctx context.Context, id tenant.ID, r *rollups.Request) (*rollups.Answer, error) {
	if r.Step%60 != 0 && r.To-r.From > 8*60 {
		return nil, &storage.RequestError{Field: "query", Reason: "has too many points"}
	}
	return q.flows.Rollups(ctx, id, r)
}

// A large fleet is screened by the hour, and what stands out is measured by the minute.
func TestDaysOfLargeFleet(t *testing.T) {
	q := pointLimit{flows{minutes: 2 * minutesPerDay, list: []flow{{Key: operation("pay", "charge"), at: change(-607, -592, 1, 10)}}}}
	for i := range 800 { // these have calls in one hour
		q.list = append(q.list, flow{Key: operation("shop", fmt.Sprint("GET /", i)), at: func(m int) (int, float64, float64) { return pick(m == -2000, 1, 0), 0, 10 }})
	}
	a, err := Find(t.Context(), q, tenant.Single, Request{Start: now.Add(-48 * time.Hour), End: now})
	if err != nil || outline(a.Findings) != "errors pay -607..-592" || a.Findings[0].Now != 1 || !strings.Contains(fmt.Sprint(a.Lacks), "in steps of 60 minutes") {
		t.Errorf("%s, %q, %v", outline(a.Findings), a.Lacks, err)
	}
}
