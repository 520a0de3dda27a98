package ruler

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend/ruler/objective"
	"github.com/clewtrace/clew/internal/wait"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

// slowHours is a source whose queries take some time for each hour of their range.
type slowHours struct {
	objective.Source
	each    time.Duration
	damaged rollups.Minute // a query that includes it is incomplete
	queries int
}

func (s *slowHours) Rollups(ctx context.Context, req *rollups.Request) ([]rollups.Series, string, error) {
	if req.Step == 60 {
		s.queries++
		if !wait.Sleep(ctx, time.Duration(req.To-req.From)/60*s.each) {
			return nil, "", ctx.Err()
		}
	}
	series, lacks, err := s.Source.Rollups(ctx, req)
	if req.From <= s.damaged && s.damaged < req.To {
		lacks = "block 7 could not be read"
	}
	return series, lacks, err
}

// A window that takes minutes to count is counted over many updates. No window is ever both complete and wrong.
func TestReviewInSlices(t *testing.T) {
	const window, budget = 30 * 24 * time.Hour, time.Second
	for _, weighted := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			// One call at half past each hour.
			all := &spans{of: map[tenant.ID][]span{}}
			add := func(at time.Time) {
				all.of["t"] = append(all.of["t"], span{service: "shop", kind: ptrace.SpanKindServer, start: at, threshold: "8"})
			}
			now := time.Now()
			for h := -31 * 24; h < 48; h++ {
				add(now.Add(time.Duration(h)*time.Hour + 30*time.Minute))
			}
			src, l := &slowHours{Source: spansOf{all, "t"}, each: 400 * time.Millisecond}, &objective.Ledger{}
			exact := func(w time.Duration) bool {
				c, want := l.Count(l.To, w), 0
				for _, s := range all.of["t"] {
					if !s.start.Before(c.From) && s.start.Before(now) {
						want++
					}
				}
				if weighted {
					want *= 2
				}
				return int(c.Calls) == want
			}
			// until updates once a minute, and returns the number of updates that it takes to reach a state.
			until := func(what string, strict bool, reached func() bool) (updates int) {
				for ; updates == 0 || !reached(); updates++ {
					now = now.Add(time.Minute)
					began := time.Now()
					l.Update(t.Context(), src, &objective.Indicator{Service: "shop"}, window, rollups.Of(now), weighted, budget)
					if time.Since(began) > 16*time.Second || l.Lacks(6*time.Hour) != "" || !exact(6*time.Hour) || updates > 1000 {
						t.Fatalf("%s: update %d took %s: %s", what, updates, time.Since(began), l.Lacks(6*time.Hour))
					}
					for _, w := range []time.Duration{24 * time.Hour, 72 * time.Hour, window} {
						if strict && l.Lacks(w) == "" && !exact(w) {
							t.Fatalf("%s: after update %d, %s is complete but wrong", what, updates, w)
						}
					}
					stored, err := encoding.Marshal(l)
					must(t, err)
					l = &objective.Ledger{}
					must(t, decoding.Unmarshal(stored, l))
				}
				return updates
			}
			complete := func() bool { return l.Lacks(window) == "" }
			if n := until("a day", true, func() bool { return l.Lacks(24*time.Hour) == "" }); n > 2 || complete() {
				t.Errorf("a day is counted after %d updates, and the whole window: %t", n, complete())
			}
			until("first count", true, complete)

			add(now.Add(-20 * 24 * time.Hour))
			until("late span", false, func() bool {
				if !complete() {
					t.Fatal(l.Lacks(window))
				}
				return exact(window)
			})

			now = now.Add(20 * time.Hour)
			until("after an outage", true, complete)

			src.each, src.damaged = 0, rollups.Of(now.Add(-5*24*time.Hour))
			until("damage", true, func() bool { return l.Lacks(window) == "block 7 could not be read" })
			src.damaged = 0
			until("repair", true, complete)

			src.queries = 0
			end := now.Add(30 * time.Minute)
			if until("a small tenant", true, func() bool { return now.Equal(end) }); src.queries > 12 {
				t.Errorf("three fast reviews took %d queries", src.queries)
			}

			src.each = 400 * time.Millisecond // the queriers have lost their caches
			add(now.Add(-10 * time.Hour))
			if n := until("slow again", false, func() bool { return exact(window) }); n > 20 || !complete() {
				t.Errorf("a late span is counted after %d updates: %s", n, l.Lacks(window))
			}
		})
	}
}
