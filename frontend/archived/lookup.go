package archived

import (
	"context"
	"errors"
	"slices"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// Trace implements frontend.Querier.
func (s *Service) Trace(ctx context.Context, t tenant.ID, id trace.ID, within storage.TimeRange) (*trace.Trace, storage.Completeness, error) {
	found, c, err := s.Traces(ctx, t, []trace.ID{id}, within)
	if err != nil {
		return nil, c, err
	}
	return found[0], c, nil
}

// Traces implements frontend.Querier. An archived trace has the spans of its copy and those that are still
// in blocks or live, each of them once.
func (s *Service) Traces(ctx context.Context, t tenant.ID, ids []trace.ID, within storage.TimeRange) ([]*trace.Trace, storage.Completeness, error) {
	if s.o.Store == nil {
		return s.FullQuerier.Traces(ctx, t, ids, within)
	}
	// The blocks are read first. Late spans are copied to the archive before their block expires, so in
	// this order no span can be missed.
	out, c, err := s.FullQuerier.Traces(ctx, t, ids, within)
	if err != nil {
		return nil, c, err
	}
	for _, one := range t.Each() {
		if err := s.addCopies(ctx, one, ids, out, c.Complete()); ctx.Err() != nil {
			return nil, c, ctx.Err()
		} else if errors.As(err, new(*memory.FullError)) {
			return nil, c, err
		} else if err != nil {
			reportFailure(ctx, &c, err)
		}
	}
	return out, c, nil
}

// addCopies merges a tenant's archived copies into the traces in out. It continues after an error, and
// returns the last one.
func (s *Service) addCopies(ctx context.Context, t tenant.ID, ids []trace.ID, out []*trace.Trace, complete bool) error {
	// Only the archive can say whether a missing trace exists. Waiting for it gains nothing if the answer is
	// incomplete already, or if every trace was found.
	missing := slices.Contains(out, nil)
	has, failed := s.o.Store.Has(ctx, t, ids, missing && complete)
	if !missing {
		failed = nil
	} else if failed != nil {
		s.count("read", failed)
	}
	for i := range ids {
		if !has[i] {
			continue
		}
		whole, err := s.o.Store.WithCopy(ctx, t, ids[i], out[i])
		if s.count("read", err); err != nil {
			failed = err
		} else {
			out[i] = whole
		}
	}
	return failed
}

// reportFailure marks a result as incomplete. Namespace-restricted users get neither counts nor causes.
func reportFailure(ctx context.Context, c *storage.Completeness, err error) {
	failed := storage.FailedSource{Name: "the archive", Reason: "ask the operator of Clew"}
	if !frontend.Restricted(ctx) {
		failed.Reason = err.Error()
		c.SourcesPlanned++
	}
	c.Failed = append(slices.Clip(c.Failed), failed)
}
