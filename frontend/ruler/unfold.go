package ruler

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/clewtrace/clew/frontend/ruler/objective"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

// unfolding is a source that counts each operation apart, even if its service has too many for rollups. A rare one may be
// what a rule is for.
type unfolding struct{ rollups.Source }

// Rollups implements rollups.Source. An answer stays folded if it would be too large otherwise.
func (s unfolding) Rollups(ctx context.Context, id tenant.ID, req *rollups.Request) (*rollups.Answer, error) {
	a, err := s.Source.Rollups(ctx, id, req)
	if err != nil || req.By&(rollups.ByOperation|rollups.ByName) != rollups.ByOperation {
		return a, err
	}
	services := map[string]bool{}
	for i := range a.Series {
		if k := &a.Series[i].Key; k.Operation == rollups.OtherOperations {
			services[k.Service] = true
		}
	}
	bounded := *req
	bounded.MaxBytes = objective.MaxUnfoldedBytes
	var refused *storage.RequestError
	if err := splitBySpanName(ctx, s.Source, id, &bounded, a, services); err != nil && !errors.As(err, &refused) {
		return nil, err
	}
	return a, nil
}

// splitBySpanName replaces the series of some services in an answer with one for each span name, of which none is folded.
// The empty service stands for all.
func splitBySpanName(ctx context.Context, source rollups.Source, id tenant.ID, req *rollups.Request, a *rollups.Answer, services map[string]bool) error {
	if len(services) == 0 {
		return nil
	}
	named := *req
	named.By |= rollups.ByName
	if !services[""] {
		named.Services = slices.Sorted(maps.Keys(services))
	}
	more, err := source.Rollups(ctx, id, &named)
	if err != nil {
		return err
	}
	isReplaced := func(s rollups.Series) bool { return services[s.Service] || services[""] }
	a.Series = slices.DeleteFunc(a.Series, isReplaced)
	for _, s := range more.Series {
		if isReplaced(s) { // the name of a sidecar also selects its application
			a.Series = append(a.Series, s)
		}
	}
	a.Completeness.Replaying = a.Completeness.Replaying || more.Completeness.Replaying
	a.Completeness.AddFailed(more.Completeness.Failed)
	return nil
}
