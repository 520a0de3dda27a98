package dispatch

import (
	"context"

	"github.com/clewtrace/clew/internal/engine/call"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace"
)

// Run implements call.Runner.
func (d *Dispatcher) Run(ctx context.Context, c call.Call) (any, error) {
	split, err := c.Kind.SplitOf(c.Request, call.Limits{Metrics: d.opts.Metrics, MaxMemoryBytes: d.opts.MaxMemoryBytes})
	if err != nil {
		return nil, err
	}
	switch split.By {
	case call.Whole:
		return d.runWhole(ctx, c, routeOf(c.Tenant))
	case call.ByID:
		return d.lookUp(ctx, c, split.IDs)
	}
	for {
		answer, err := d.runSplit(ctx, c, split)
		if err != nil || split.Next == nil {
			return answer, err
		}
		var hasNext bool
		if split, hasNext, err = split.Next(); err != nil || !hasNext {
			return answer, err
		}
		c.Progress = nil
	}
}

// runWhole runs a call on a single querier, without interim answers.
func (d *Dispatcher) runWhole(ctx context.Context, c call.Call, to route) (any, error) {
	c.Progress = nil
	return runJob(ctx, d, c.Tenant, to, func(ctx context.Context, q call.Runner, _ *attempt) (any, error) { return q.Run(ctx, c) })
}

// lookupShards is the number of ID ranges that trace lookups are routed by.
const lookupShards = 64

// lookUp runs a call on the querier of its first trace ID. If the memory budget is exhausted, it retries when
// memory is available.
func (d *Dispatcher) lookUp(ctx context.Context, c call.Call, ids []trace.ID) (answer any, err error) {
	shard := storage.Shard{Of: lookupShards}
	for len(ids) > 0 && !shard.Has(&ids[0]) {
		shard.N++
	}
	err = d.turns.Do(ctx, string(c.Tenant), func(ctx context.Context) (err error) {
		answer, err = d.runWhole(ctx, c, lookupRoute(c.Tenant, shard))
		return err
	})
	return answer, err
}

// splitCall is a call that queriers may share.
type splitCall struct {
	call.Split
	each  call.Call       // what a querier is asked, before it gets its shard
	soFar *interimAnswers // nil if the caller wants none
}

// runSplit runs a call in shards if it is large, and merges their answers.
func (d *Dispatcher) runSplit(ctx context.Context, c call.Call, split call.Split) (_ any, err error) {
	s := &splitCall{Split: split, each: call.Call{Kind: c.Kind, Tenant: c.Tenant, Request: c.Request}}
	if s.PartKind != nil {
		s.each.Kind, s.each.Request = s.PartKind, s.PartRequest
	}
	ctx, done := memory.Step(ctx) // for the parts; the caller charges for the answer
	defer done()
	r, shards := &taskRun{d: d, id: c.Tenant, do: s.runPart}, shardsOf(1)
	if s.By == call.ByScan {
		if r.work, err = d.workOfScan(ctx, c.Tenant, split); err != nil {
			return nil, err
		}
		atLeast := minAggregateShards
		if s.StopsEarly {
			atLeast = 0
		}
		shards = d.shardsFor(r.work, atLeast)
	}
	if c.Progress != nil {
		s.soFar = s.stream(ctx, len(shards), c.Progress)
		defer s.soFar.end()
	}
	var parts []any
	if s.By == call.ByScan { // the shards of a lead may have to run again, so they cannot stream
		parts, err = r.runScan(ctx, shards, s.MayLead && c.Progress == nil)
	} else {
		parts, err = r.runTasks(ctx, s.By)
	}
	if err != nil {
		return nil, err
	}
	if len(parts) == 1 && !s.MergesOne {
		return parts[0], nil
	}
	return s.Merge(ctx, parts, s.completenessOf(parts, r.isLed()))
}

// stream returns what merges the interim answers of some shards, and passes the result to progress.
func (s *splitCall) stream(ctx context.Context, shards int, progress func(any)) *interimAnswers {
	merge := s.Merge
	if s.Interim != nil {
		merge = s.Interim(shards)
	}
	return &interimAnswers{of: map[int]any{}, notify: func(parts []any) {
		answer, err := merge(ctx, parts, s.completenessOf(parts, false))
		if err == nil { // the final merge reports any error
			progress(answer)
		}
	}}
}

// runPart runs one shard on a querier.
func (s *splitCall) runPart(ctx context.Context, q call.Runner, p part) (any, error) {
	own := s.each
	if !p.task {
		own.Request = own.Kind.Copy(own.Request)
		*own.Kind.FieldsOf(own.Request).Shard = p.shard
	}
	// The shard of a task reports no progress, because it may have to run again on other blocks.
	streams := s.soFar != nil && (!p.task || p.shard.All())
	if streams && p.first { // otherwise another querier may be reporting too
		own.Progress = func(a any) { s.soFar.update(p.n, a) }
	}
	answer, err := q.Run(ctx, own)
	if err != nil {
		return nil, err
	}
	p.accept = func() error {
		if s.Keep != nil {
			if err := s.Keep(ctx, answer); err != nil {
				return err
			}
		}
		if streams && s.Interim != nil {
			s.soFar.record(p.n, answer)
		}
		return nil
	}
	return answer, nil
}
