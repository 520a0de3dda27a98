package querier

import (
	"context"
	"fmt"
	"sync"

	"github.com/clewtrace/clew/engine/minutes"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/corrections"
	"github.com/clewtrace/clew/storage/memory"
	"github.com/clewtrace/clew/storage/reasons"
	"github.com/clewtrace/clew/storage/tenant"
)

// Minutes implements minutes.Source. An answer is a sum of pieces, each of which depends on a few
// sources alone and is remembered for as long as these are there (minutes_pieces.go):
//
//	operations = what each source counts − its copies of earlier ones             minutes_sources.go, minutes_copies.go
//	edges      = what each source counts
//	           + traces in several sources as a whole − their fragments           minutes_split.go
//	           + calls that only links tell of                                    minutes_links.go
func (q *Querier) Minutes(ctx context.Context, id tenant.ID, req *minutes.Request) (*minutes.Answer, error) {
	if err := req.Check(); err != nil {
		return nil, err
	}
	out := new(minutes.Answer)
	if req.From == req.To {
		return out, nil
	}
	if len(req.Attributes) > 0 || req.Exemplars > 0 { // then all spans are read
		if err := q.checkRange(id, req.Within(), false); err != nil {
			return nil, err
		}
	}
	var err error
	out.Completeness, err = q.withPlan(ctx, id, "minutes", func(ctx context.Context, p *plan) (err error) {
		order, err := p.withSpansIn(ctx, req.Within(), mayLack)
		if err != nil {
			return err
		}
		c := newMinuteCount(p, req, order)
		if req.Exemplars > 0 {
			out.Exemplars, err = c.exemplars(ctx)
		} else if err = c.run(ctx); err == nil {
			out.Series = c.total.Series()
		}
		out.Plan = c.scan.steps.list
		return err
	})
	if err != nil {
		return nil, err
	}
	return out, nil
}

// minuteCount is a request for minutes while it is answered.
type minuteCount struct {
	plan  *plan
	scan  *columnScan
	req   *minutes.Request
	order []int32 // the sources with spans of its time
	pieces
	notes corrections.Notes // if not nil, they get the corrections, and nothing is added up

	mu      sync.Mutex
	total   *minutes.Table
	charged int64 // memory that was charged for it
}

func newMinuteCount(p *plan, req *minutes.Request, order []int32) *minuteCount {
	return &minuteCount{plan: p, scan: newColumnScan(p, req.Explain), req: req, order: order, pieces: newPieces(p, req)}
}

// run counts. Corrections take away what a source has counted, so they must go by the same sources: if one
// fails while they are made, all is added up again without it.
func (c *minuteCount) run(ctx context.Context) error {
	for {
		c.total = minutes.NewTable(minutes.Finest)
		if err := c.prepare(ctx); err != nil {
			return err
		}
		if err := c.addSources(ctx); err != nil {
			return err
		}
		failed := c.plan.failures
		if err := c.correct(ctx); err != nil {
			return err
		}
		if failed == c.plan.failures {
			break
		}
	}
	c.noteSourcesRead()
	return ctx.Err()
}

func (c *minuteCount) noteSourcesRead() {
	for _, i := range c.order {
		if !c.plan.sources[i].failed {
			c.plan.completeness.SourcesRead++
		}
	}
}

// prepare lists the sets of the sources, once, and for edges finds out which traces they share.
func (c *minuteCount) prepare(ctx context.Context) error {
	if c.scan.spanSets != nil || len(c.order) == 0 {
		return nil
	}
	if c.req.Subject == minutes.Operations {
		return c.scan.findSpanSets(ctx, c.order)
	}
	return c.prepareHomes(ctx)
}

// prepareHomes does what findHomes needs.
func (c *minuteCount) prepareHomes(ctx context.Context) error {
	if err := c.scan.markSplitTraces(ctx, nil); err != nil { // which makes all blocks sources
		return err
	}
	all := make([]int32, len(c.plan.sources))
	for i := range all {
		all[i] = int32(i)
	}
	return c.scan.findSpanSets(ctx, all)
}

func (c *minuteCount) correct(ctx context.Context) error {
	switch {
	case len(c.order) == 0:
		return nil
	case c.req.Subject == minutes.Operations:
		return c.subtractCopies(ctx)
	}
	if err := c.addSplitTraces(ctx); err != nil {
		return err
	}
	return c.addLinks(ctx)
}

// add adds to the answer what pieces have of its time. It is safe for concurrent use.
func (c *minuteCount) add(ctx context.Context, list ...viewed) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, v := range list {
		c.total.AddMoved(v.series, func(m minutes.Minute) (minutes.Minute, bool) {
			m += v.at
			return m, m >= c.req.From && m < c.req.To
		})
	}
	if err := c.checkSize(c.total.Bytes()); err != nil {
		return err
	}
	if more := c.total.Bytes() - c.charged; more > 0 {
		if err := memory.Of(ctx).Query().Charge(more); err != nil {
			return err
		}
		c.charged += more
	}
	return nil
}

// checkSize refuses a query that holds too much.
func (c *minuteCount) checkSize(bytes int64) error {
	most := c.plan.querier.cfg.MaxMemoryBytes
	if bytes <= int64(most) {
		return nil
	}
	c.plan.querier.report.overLimit(c.plan.tenant, reasons.QueryMemory, "querier.max_memory_bytes")
	return &traceql.RequestError{Field: "query", Reason: fmt.Sprintf("counts more series and points than fit into %s (querier.max_memory_bytes): ask for less time, longer steps or fewer labels", most)}
}
