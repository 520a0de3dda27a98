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

// longReads counts the requests for more than ten days.
type longReads struct {
	flows
	n *int
}

func (q longReads) Rollups(ctx context.Context, id tenant.ID, r *rollups.Request) (*rollups.Answer, error) {
	if r.To-r.From > 10*minutesPerDay {
		*q.n++
	}
	return q.flows.Rollups(ctx, id, r)
}

// A long range is read again, to compare it with earlier days, only if it has an incident that is not recent.
func TestRecentIncidentInLongRange(t *testing.T) {
	for began, again := range map[int]bool{-30: false, -600: true} {
		q := longReads{flows{list: []flow{{Key: operation("shop", "GET /"), at: change(began, began+30, 0.5, 10)}}, minutes: 3 * minutesPerDay}, new(int)}
		a, err := Find(t.Context(), q, tenant.Single, Request{Start: now.Add(-14 * 24 * time.Hour), End: now})
		if err != nil || len(a.Findings) != 1 || len(a.Lacks) > 0 || (*q.n > 2) != again {
			t.Errorf("an incident from minute %d: %d long reads, %+v, %v", began, *q.n, a, err)
		}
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

// minuteReads records the longest request that needs rollups by the minute.
type minuteReads struct {
	flows
	longest *rollups.Minute
}

func (q minuteReads) Rollups(ctx context.Context, id tenant.ID, r *rollups.Request) (*rollups.Answer, error) {
	if r.Step%60 != 0 {
		*q.longest = max(*q.longest, r.To-r.From)
	}
	return q.flows.Rollups(ctx, id, r)
}

func TestDayOfLargeFleetIsReadByTheHour(t *testing.T) {
	for operations, byMinute := range map[int]bool{10: true, largeFleet + 1: false} {
		q := minuteReads{flows{minutes: 2}, new(rollups.Minute)}
		for i := range operations {
			q.list = append(q.list, flow{Key: operation(fmt.Sprint("shop", i%100), fmt.Sprint("GET /", i)), at: func(int) (int, float64, float64) { return 1, 0, 10 }})
		}
		if _, err := Find(t.Context(), q, tenant.Single, Request{Start: now.Add(-24 * time.Hour), End: now}); err != nil || (*q.longest >= minutesPerDay) != byMinute {
			t.Errorf("%d operations: reads %d minutes by the minute: %v", operations, *q.longest, err)
		}
	}
}
