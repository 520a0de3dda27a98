package frontend

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/internal/engine/call"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
	"github.com/clewtrace/clew/storage/tenant/redact"
)

// Weighted reports whether the span metrics of some minutes must be asked for with weights. See
// limits.metrics.weighted.
func (f *Frontend) Weighted(ctx context.Context, q rollups.Source, id tenant.ID, from, to rollups.Minute) bool {
	l := f.opts.Limits.Of(id)
	return l.Metrics.Weighted && !weightsAreNeedless(ctx, q, id, l, &rollups.Request{From: from, To: to})
}

// weightsAreNeedless reports whether the user is restricted to namespaces, and no span of a request's minutes and
// services is sampled. Weights would then change no number, but for such a user they need a scan, which is slow and
// misses the spans that retention rules have removed.
func weightsAreNeedless(ctx context.Context, q rollups.Source, id tenant.ID, l *limits.Limits, r *rollups.Request) bool {
	var defaults *derived.Rules
	if redact.FromContext(ctx) == nil || l.Derived().WeightsID() != defaults.WeightsID() || r.To <= r.From {
		return false
	}
	// Only an unrestricted answer says what is sampled. Nothing of it reaches the user.
	a, err := q.Rollups(redact.NewContext(ctx, nil), id, &rollups.Request{From: r.From, To: r.To, Step: uint32(r.To - r.From), Services: r.Services})
	return err == nil && a.Completeness.Complete() && !slices.ContainsFunc(a.Series, func(s rollups.Series) bool { return s.Total().Sampled > 0 })
}

// withoutNeedlessWeights returns a request that rollups can answer, if only needless weights prevent that.
func (l *limitedQuerier) withoutNeedlessWeights(ctx context.Context, id tenant.ID, r *rollups.Request) *rollups.Request {
	if !r.Weighted || r.Subject != rollups.Operations || len(r.Attributes) > 0 || r.ScansSpans() {
		return r
	}
	plain := *r
	plain.Weighted = false
	if v := plain.View(); v.UsesAttributes() || !weightsAreNeedless(ctx, call.Methods{Runner: l.next}, id, l.opts.Limits.Of(id), r) {
		return r
	}
	return &plain
}
