package dispatch

import (
	"context"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/clewtrace/clew/internal/engine/call"
	"github.com/clewtrace/clew/internal/engine/plan"
)

// ledRound offers the query to the tenant's querier, its lead. As soon as the lead hands the blocks over, it runs
// their shards. The first result is that of the lead, and is the whole answer if there is no other.
func (r *taskRun) ledRound(ctx context.Context) ([]reported, error) {
	began, task := time.Now(), r.task
	handed := make(chan *plan.Handover, 1)
	task.HandOver = func(h *plan.Handover) {
		select {
		case handed <- h:
		default: // the reports show whether a lead that was asked again has divided the work alike
		}
	}
	// Until it hands over, the lead is hedged like any whole query, and then like a shard.
	to, behind := routeOf(r.id), make(chan struct{})
	to.behind = behind
	late := time.AfterFunc(r.d.cfg.HedgeAfter, sync.OnceFunc(func() { close(behind) }))
	defer late.Stop()

	var lead reported
	var shards []reported
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() (err error) {
		defer task.HandOver(nil)
		lead, err = runJob(ctx, r.d, r.id, to, func(ctx context.Context, q call.Runner, try *attempt) (reported, error) {
			return r.ask(ctx, q, part{attempt: try}, task)
		})
		return err
	})
	g.Go(func() (err error) {
		if h := <-handed; h != nil {
			late.Stop()
			shards, err = r.runHandedOver(ctx, h)
			late.Reset((behindFactor - 1) * time.Since(began))
		}
		return err
	})
	if err := g.Wait(); err != nil {
		return nil, err
	}
	if !lead.Leads {
		shards = nil
	}
	return append([]reported{lead}, shards...), nil
}

// runHandedOver runs the shards for the blocks of a lead.
func (r *taskRun) runHandedOver(ctx context.Context, h *plan.Handover) ([]reported, error) {
	r.work = max(r.work, h.Work)
	shards := r.d.shardsFor(r.work, minAggregateShards)
	task := plan.Task{Handover: h, RowGroupRows: r.task.RowGroupRows, Refresh: r.task.Refresh, Without: r.task.Without}
	if h.TraceShards > 0 {
		shards = shardsOf(min(len(shards), h.TraceShards))
	} else {
		task.Seeds = r.seeds(len(shards))
	}
	if len(shards) < 2 || h.TraceShards == 0 && task.Seeds == nil { // a querier has just gone
		return nil, errNoAgreement
	}
	return r.runShards(ctx, shards, task)
}
