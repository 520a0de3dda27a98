package findings

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/spans"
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
	if err != nil || len(a.Findings) != 1 || len(a.Lacks) != 1 || !strings.Contains(a.Lacks[0].Text, "choose a shorter time range") {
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
	if err != nil || len(a.Lacks) != 1 || !strings.Contains(a.Lacks[0].Text, "frontend.query_timeout") {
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

// A large fleet is screened in long steps, and what stands out is measured by the minute.
func TestDaysOfLargeFleet(t *testing.T) {
	for step, operations := range map[int]int{5: 100, 60: 800} {
		source := flows{minutes: 2 * minutesPerDay, list: []flow{
			{Key: operation("pay", "charge"), at: change(-607, -592, 1, 10)},
			{Key: operation("cart", "add"), at: func(m int) (int, float64, float64) { return 10, 0, pick(m >= -1443 && m < -1401, 500.0, 10) }},
		}}
		for i := range operations { // these have calls in one hour
			source.list = append(source.list, flow{Key: operation("shop", fmt.Sprint("GET /", i)), at: func(m int) (int, float64, float64) { return pick(m == -2000, 1, 0), 0, 10 }})
		}
		a, err := Find(t.Context(), pick[spans.Counter](step == 60, pointLimit{source}, source), tenant.Single, Request{Start: now.Add(-48 * time.Hour), End: now})
		if err != nil {
			t.Fatal(err)
		}
		if outline(a.Findings) != "errors pay -607..-592; slow cart -1443..-1401" || a.Findings[0].Now != 1 || a.Findings[1].Series.Step != 60e3 {
			t.Errorf("steps of %d minutes: %s", step, outline(a.Findings))
		}
		want := fmt.Sprintf("the time from 2023-11-13 00:00 UTC to 2023-11-14 23:00 UTC was screened in steps of %d minutes", step)
		if !strings.Contains(a.Lacks.String(), want) {
			t.Errorf("lacks %q", a.Lacks)
		}
	}
}

// hugeFleet has too many operations to return those of all services for more than some hours.
type hugeFleet struct{ pointLimit }

func (q hugeFleet) Rollups(ctx context.Context, id tenant.ID, r *rollups.Request) (*rollups.Answer, error) {
	switch {
	case r.By == rollups.ByService|rollups.ByOperation:
		return &rollups.Answer{Series: make([]rollups.Series, largeFleet+1)}, nil
	case r.By&^rollups.ByService != 0 && len(r.Services) == 0 && r.To-r.From > 8*60:
		return nil, &storage.RequestError{Field: "query", Reason: "has too many points"}
	}
	return q.pointLimit.Rollups(ctx, id, r)
}

func TestDaysOfHugeFleetAreScreenedByService(t *testing.T) {
	source := flows{minutes: 2 * minutesPerDay, list: []flow{{Key: operation("pay", "charge"), at: change(-607, -592, 1, 10)}}}
	for i := range 4 {
		source.list = append(source.list, flow{Key: operation(fmt.Sprint("calm-", i), "get"), at: func(int) (int, float64, float64) { return 2, 0, 10 }})
	}
	a, err := Find(t.Context(), hugeFleet{pointLimit{source}}, tenant.Single, Request{Start: now.Add(-48 * time.Hour), End: now, SkipHourly: true})
	if err != nil {
		t.Fatal(err)
	}
	if outline(a.Findings) != "errors pay -607..-592" || len(a.Lacks) != 2 || !strings.Contains(a.Lacks[1].Text, "by all their calls together") {
		t.Errorf("%s, %q", outline(a.Findings), a.Lacks)
	}
}

func TestTimeThatWasNotExaminedIsNamed(t *testing.T) {
	source := lastDay{flows{minutes: 2 * minutesPerDay, list: []flow{{Key: operation("pay", "charge"), at: change(-607, -592, 1, 10)}}}}
	a, err := Find(t.Context(), source, tenant.Single, Request{Start: now.Add(-48 * time.Hour), End: now})
	if err != nil {
		t.Fatal(err)
	}
	if outline(a.Findings) != "errors pay -607..-592" || !strings.Contains(a.Lacks.String(), "from 2023-11-13 00:00 UTC to 2023-11-14 05:00 UTC was not examined") {
		t.Errorf("%s, %q", outline(a.Findings), a.Lacks)
	}
}

// lastDay refuses minutes that are older than a day.
type lastDay struct{ flows }

func (q lastDay) Rollups(ctx context.Context, id tenant.ID, r *rollups.Request) (*rollups.Answer, error) {
	if r.Step == 1 && r.From < rollups.Of(now)-minutesPerDay {
		return nil, context.DeadlineExceeded
	}
	return q.flows.Rollups(ctx, id, r)
}

// silentFleet has too many operations to return those of a week.
type silentFleet struct{ flows }

func (q silentFleet) Rollups(ctx context.Context, id tenant.ID, r *rollups.Request) (*rollups.Answer, error) {
	switch {
	case r.By == rollups.ByService|rollups.ByOperation:
		return &rollups.Answer{Series: make([]rollups.Series, largeFleet+1)}, nil
	case r.By&rollups.ByOperation != 0 && r.To-r.From > 2*minutesPerDay:
		return nil, &storage.RequestError{Field: "query", Reason: "has too many points"}
	}
	a, err := q.flows.Rollups(ctx, id, r)
	if err == nil { // as a querier does
		a.Series = slices.DeleteFunc(a.Series, func(s rollups.Series) bool { return len(s.Points) == 0 })
	}
	return a, err
}

func TestHoursOfLargeFleetWithoutRecentSpans(t *testing.T) {
	untilSixHoursAgo := func(m int) (int, float64, float64) { return pick(m < -6*60, 5, 0), 0, 10 }
	source := flows{minutes: minutesPerDay, list: []flow{{Key: operation("pay", "charge"), at: untilSixHoursAgo}}}
	a, err := Find(t.Context(), withoutMatches{silentFleet{source}}, tenant.Single, Request{Start: now.Add(-time.Hour), End: now})
	if err != nil || len(a.Lacks) > 0 {
		t.Errorf("%+v, %v", a, err)
	}
}
