package querier

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/clewtrace/clew/internal/engine/call"
	"github.com/clewtrace/clew/internal/engine/scan"
	"github.com/clewtrace/clew/internal/engine/tags"
	"github.com/clewtrace/clew/querier/exec"
	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/querier/view"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/tenant"
)

// Services returns the sorted names of the stored services. See Config.NamesLookback.
func (q *Querier) Services(ctx context.Context, id tenant.ID) ([]string, storage.Completeness, error) {
	seen := map[string]bool{}
	c, err := view.Run(ctx, q.env, snapshot.Request{Tenant: id, Kind: "names"}, func(ctx context.Context, s *view.Set) error {
		return s.RecentOperations(ctx, q.cfg.NamesLookback, view.Listing{}, func(service, _ string, _ uint8) {
			if !seen[service] {
				seen[strings.Clone(service)] = true
			}
		})
	})
	out := slices.AppendSeq([]string{}, maps.Keys(seen))
	slices.Sort(out)
	return out, c, err
}

// Operations returns the span names of a service, sorted by name and kind. If they do not fit into a
// quarter of querier.max_memory_bytes, it returns the first ones, and says so.
func (q *Querier) Operations(ctx context.Context, id tenant.ID, service string) ([]storage.Operation, storage.Completeness, error) {
	out := []storage.Operation{}
	c, err := view.Run(ctx, q.env, snapshot.Request{Tenant: id, Kind: "names"}, func(ctx context.Context, s *view.Set) error {
		list := operationList{maxBytes: int64(q.cfg.MaxMemoryBytes) / 4, seen: map[storage.Operation]struct{}{}}
		err := s.RecentOperations(ctx, q.cfg.NamesLookback, view.Listing{Service: &service, Names: true}, func(_, name string, kind uint8) {
			list.add(storage.Operation{Name: name, Kind: kind})
		})
		var all bool
		if out, all = list.sorted(); !all {
			s.ReportMemoryLimit()
			s.NameMissing(storage.FailedSource{Name: "span names", Kind: storage.FailureOther,
				Reason: fmt.Sprintf("the service has more than fit into querier.max_memory_bytes, so only the first %d are listed", len(out))})
		}
		return err
	})
	return out, c, err
}

// TagValues returns the values that a field has.
func (q *Querier) TagValues(ctx context.Context, id tenant.ID, req *traceql.TagValuesRequest) (*traceql.TagValuesAnswer, error) {
	values, err := tags.NewValues(req.Field, req.Everywhere, req.Filter, storage.TimeRange{Start: req.Start, End: req.End}, req.Limit, q.cfg.forkBytes())
	if err != nil {
		return nil, err
	}
	return runKind(ctx, q, call.TagValues, snapshot.Request{Tenant: id, Kind: "tags", Shard: req.Shard}, func(ctx context.Context, s *view.Set) (*traceql.TagValuesAnswer, error) {
		s.DependsOn(scan.DerivedIn(req.Field, req.Filter))
		return exec.TagValues(ctx, s, req, values)
	})
}

// TagNames returns the names of the attributes that spans have. See exec.TagNames.
func (q *Querier) TagNames(ctx context.Context, id tenant.ID, req *traceql.TagNamesRequest) (*traceql.TagNamesAnswer, error) {
	names, err := tags.NewNames(req.Scope, req.Filter, storage.TimeRange{Start: req.Start, End: req.End})
	if err != nil {
		return nil, err
	}
	return runKind(ctx, q, call.TagNames, snapshot.Request{Tenant: id, Kind: "tags", Shard: req.Shard}, func(ctx context.Context, s *view.Set) (*traceql.TagNamesAnswer, error) {
		s.DependsOn(scan.DerivedIn(req.Filter))
		return exec.TagNames(ctx, s, req, names)
	})
}
