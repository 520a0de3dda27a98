package findings

import (
	"context"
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
