package archived

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/internal/engine/call"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// Run implements call.Runner. An archived trace has the spans of its copy and those that are still in blocks or
// live, each of them once.
func (s *Service) Run(ctx context.Context, c call.Call) (any, error) {
	if c.Kind != call.Traces || s.o.Store == nil {
		return s.blocks.Run(ctx, c)
	}
	for _, one := range c.Tenant.Each() {
		s.o.Store.Prefetch(one)
	}
	// Late spans are copied to the archive before their block expires, so the archive is asked after the blocks.
	// It then reads its index again if that has become too old, or if this process has changed it.
	answer, err := s.blocks.Run(ctx, c)
	if err != nil {
		return answer, err
	}
	ids, found := c.Request.(*call.Lookup).IDs, answer.(*call.List[*trace.Trace])
	for _, one := range c.Tenant.Each() {
		err := s.addCopies(ctx, one, ids, found.List, &found.Completeness)
		if ctx.Err() != nil || errors.As(err, new(*memory.FullError)) {
			found.List = nil
			return found, cmp.Or(ctx.Err(), err)
		}
		if err != nil {
			reportFailure(ctx, &found.Completeness, err)
		}
	}
	return found, nil
}

// addCopies merges a tenant's archived copies into the traces in out. It continues after an error, and
// returns the last one.
func (s *Service) addCopies(ctx context.Context, t tenant.ID, ids []trace.ID, out []*trace.Trace, c *storage.Completeness) error {
	// Only the archive can say whether a missing trace exists. Waiting for it gains nothing if the answer is
	// incomplete already, or if every trace was found.
	missing := slices.Contains(out, nil)
	has, failed := s.o.Store.Has(ctx, t, ids, missing && c.Complete())
	if !missing {
		failed = nil
	} else if failed != nil {
		s.count("read", failed)
	}
	for i := range ids {
		if !has[i] {
			continue
		}
		c.NoRecords = false // the companion may have only an archive, which queriers do not know
		if !t.IsLogs() {
			s.o.Store.Prefetch(t.Logs())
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
	failed := storage.FailedSource{Name: "the archive", Reason: "ask the operator of Clew", Kind: storage.FailureOther}
	if !frontend.Restricted(ctx) {
		failed.Reason = err.Error()
		c.SourcesPlanned++
	}
	c.Failed = append(slices.Clip(c.Failed), failed)
}
