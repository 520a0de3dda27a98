package frontend_test

import (
	"context"
	"testing"
	"time"

	"github.com/clewtrace/clew/frontend"
	ft "github.com/clewtrace/clew/frontend/frontendtest"
	"github.com/clewtrace/clew/storage/derived/derivedtest"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/rollups/rollupstest"
	"github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
	"github.com/clewtrace/clew/storage/tenant/redact"
)

// lastAsked counts by brute force, and remembers its last request.
type lastAsked struct {
	frontend.TraceQL
	traces               rollupstest.Traces
	weighted, restricted bool
}

func (s *lastAsked) Rollups(ctx context.Context, id tenant.ID, r *rollups.Request) (*rollups.Answer, error) {
	s.weighted, s.restricted = r.Weighted, redact.FromContext(ctx) != nil
	return s.traces.Rollups(ctx, id, r)
}

// Weights make a restricted user's query scan spans, so it has them only where some are sampled.
func TestWeightsOfARestrictedUser(t *testing.T) {
	at, b := time.Unix(1_700_000_040, 0), spans.New()
	b.Add(spans.Span{Trace: spans.TraceID(1), ID: spans.ID(1), Service: "plain", Namespace: "own", Start: at})
	b.Add(spans.Span{Trace: spans.TraceID(2), ID: spans.ID(1), Service: "sampled", Namespace: "own", Start: at, TraceState: "ot=th:c"})
	source := &lastAsked{traces: b.Assemble()}
	q := frontend.WithLimits(both{&ft.Querier{}, source}, frontend.Options{Limits: limitsOf(t, func(*limits.Config) {})})
	ctx := redact.NewContext(derivedtest.Context(t), redact.Parse("own"))
	for service, want := range map[string]float64{"plain": 1, "sampled": 4} {
		a, err := q.Rollups(ctx, tenant.Single, &rollups.Request{From: rollups.Of(at), To: rollups.Of(at) + 1, Step: 1, Services: []string{service}, Weighted: true})
		if err != nil || a.Series[0].Total().Calls != want || source.weighted != (want > 1) || !source.restricted {
			t.Errorf("%s: %+v, %v; weighted: %v, restricted: %v", service, a, err, source.weighted, source.restricted)
		}
	}
}
