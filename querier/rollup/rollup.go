package rollup

import (
	"cmp"
	"context"
	"sync"

	"github.com/clewtrace/clew/internal/engine/plan"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/querier/exec"
	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/querier/split"
	"github.com/clewtrace/clew/querier/view"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/cache"
	"github.com/clewtrace/clew/storage/crossblock/corrections"
	"github.com/clewtrace/clew/storage/rollups"
)

// Needs describes a request to the planner.
func Needs(req *rollups.Request) plan.Needs {
	switch {
	case req.ScansSpans():
		return plan.Needs{}
	case req.Subject == rollups.Edges:
		// Edges need some twenty columns, so they are counted where the spans are. Operations need
		// six, which cost less to send than their series.
		return plan.Needs{Rollups: plan.Edges, Pushdown: true}
	}
	needs := plan.Needs{Rollups: plan.Operations}
	if v := req.View(); v.UsesAttributes() {
		needs.Rollups |= plan.Derived
	}
	if len(req.Attributes) > 0 {
		needs.Rollups, needs.SomeSpans = needs.Rollups|plan.Resources, true
	}
	return needs
}

func costOf(req *rollups.Request) plan.Cost {
	switch {
	case req.ScansSpans():
		return plan.RollupScanCost
	case req.Subject == rollups.Edges:
		return plan.EdgesCost
	}
	return plan.OperationsCost
}

// Answer answers a request that has passed its Check.
func Answer(ctx context.Context, s *view.Set, req *rollups.Request) (*rollups.Answer, error) {
	if req.Subject == rollups.Edges {
		s.OpenLiveWhole()
		if s.SavesRoundTrips() {
			s.Split.Prefetch(ctx) // for the corrections
		}
		leadEdges(ctx, s, req)
		if s.ByBlock() && s.Split.Scoped(ctx) {
			s.AgreeOn("split traces by block") // see split.Share
		}
	}
	sources, err := s.WithSpansIn(ctx, req.Within(), snapshot.Encloses)
	if err != nil {
		return nil, err
	}
	q, out := newQuery(s, req), &rollups.Answer{Rules: s.Derived.ID()}
	if err := q.findDays(ctx, sources); err != nil {
		return nil, err
	}
	if err := s.Divide(req.Within(), costOf(req)); err != nil {
		return nil, err
	}
	if req.Exemplars > 0 {
		out.Exemplars, err = q.exemplars(ctx, sources)
	} else {
		err = q.countInto(ctx, sources, out)
	}
	out.Plan = s.Steps()
	return out, err
}

// countInto sets the series of an answer, or the total if it is that of a shard.
func (q *query) countInto(ctx context.Context, sources []int32, out *rollups.Answer) error {
	if err := q.count(ctx, sources); err != nil {
		return err
	}
	if q.set.HidesSampling(Needs(q.req).Rollups) {
		q.total.HideSampling()
	}
	if q.set.SendsTotals() {
		out.Total = q.total.PackTotal()
	} else {
		out.Series = q.total.Series()
	}
	return nil
}

// query is a request while it is answered.
type query struct {
	set    *view.Set
	req    *rollups.Request
	within storage.TimeRange
	plan   plan.Plan
	partials
	days   []*view.Day                  // whose summaries stand for their blocks
	parts  []*snapshot.Part             // of all sources, for corrections
	ahead  *snapshot.Lookahead          // for the corrections that are computed
	share  *split.Share                 // what is being corrected; nil: everything
	blocks []int32                      // if not nil, only these are corrected; see Precompute
	notes  corrections.Sink             // if not nil, it gets the corrections and nothing is added up
	wanted func(term cache.Digest) bool // if not nil, it selects the corrections; see SumEdges
	// estimates is true if the request needs what the rollups of removed spans lack. The traces that were
	// kept then count by their weights.
	estimates bool

	mu      sync.Mutex
	total   *rollups.Table
	charged int64
}

func newQuery(s *view.Set, req *rollups.Request) *query {
	p := plan.Build(Needs(req), nil, s.Rules)
	return &query{set: s, req: req, within: req.Within(), plan: p, partials: newPartials(s, req, p.Store)}
}

// count sets total.
func (q *query) count(ctx context.Context, sources []int32) error {
	j := q.job(sources)
	asked := plan.Counts{ByRollupFields: len(q.req.Attributes) == 0, Subject: q.req.Subject, View: q.req.View()}
	q.estimates = !q.set.PlanRemoved(asked, q.within)
	if !q.estimates {
		j.First = q.addRemoved
	}
	if q.plan.Store {
		j.PartialKey = func(inputs cache.Digest) cache.Key { return q.key(&q.fine, inputs) }
	}
	if q.req.Subject == rollups.Edges && len(sources) > 0 {
		// Duplicates make split traces, so the corrections take them away.
		j.Unit, j.AfterPass = view.Fragments, q.correct
	}
	return j.Run(ctx)
}

func (q *query) job(sources []int32) *exec.Job[*counts] {
	return &exec.Job[*counts]{Set: q.set, Needs: Needs(q.req), Unit: view.Spans, Sources: sources, Empty: &counts{q: q},
		Observe: observe, Rollup: fromRollup, RollupNeeds: q.rollupNeeds, Partials: q, Views: q.views, Days: q.days, AddDay: q.addDay, AddMerged: q.addMerged,
		BeforePass: func() { q.total = rollups.NewTotal(q.req) }}
}

// views returns the parts of some sources that may have spans in the range of the request.
func (q *query) views(ctx context.Context, sources []int32) (out []view.View, err error) {
	parts, err := q.set.Parts(ctx, sources)
	for _, p := range parts {
		if q.set.HasSpansIn(p, q.within) {
			out = append(out, q.set.ViewOf(p))
		}
	}
	return out, err
}

// correct adds the corrections of the edges.
func (q *query) correct(ctx context.Context) error {
	s := q.set
	return s.Split.EachShare(ctx, q.within, q.blocks, func(share *split.Share) (err error) {
		if q.share = share; share != nil {
			s.AddAround(share.Sources, rollups.LinkBefore, rollups.ClaimAfter) // as rollups.LinkReach
		}
		if q.parts, err = s.AllParts(ctx); err != nil {
			return err
		}
		q.ahead = s.NewLookahead(ctx)
		defer q.ahead.Stop()
		failures := s.Failures()
		waitForLinks := q.startLinks(ctx) // so that both kinds are read in one round trip
		splitErr := q.addSplitEdges(ctx)
		links, err := waitForLinks()
		// After a failure the digests of the links are out of date, and the caller starts again.
		if err := cmp.Or(splitErr, err); err != nil || failures != s.Failures() {
			return err
		}
		return q.addLinks(ctx, links)
	})
}

// add adds the points of a partial aggregate that are in the range of the request. It is safe for
// concurrent use.
func (q *query) add(ctx context.Context, p partial) error { return q.addTimes(ctx, p, 1) }

func (q *query) addTimes(ctx context.Context, p partial, n uint32) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.total.AddTimes(p.series, n, func(m rollups.Minute) (rollups.Minute, bool) {
		m += p.offset
		return m, m >= q.req.From && m < q.req.To
	})
	if err := cmp.Or(q.req.CheckSize(q.total.Bytes()), q.checkSize(q.total.Bytes())); err != nil {
		return err
	}
	if more := q.total.Bytes() - q.charged; more > 0 {
		if err := memory.Of(ctx).Query().Charge(more); err != nil {
			return err
		}
		q.charged += more
	}
	return nil
}

// checkSize refuses a query that holds too much.
func (q *query) checkSize(bytes int64) error {
	if bytes <= int64(q.set.MaxMemoryBytes) {
		return nil
	}
	return q.set.OverMemoryLimit("query", rollups.TooLarge)
}

// each is view.View.Each for a query that collects something in grows, which is charged to ctx.
// read gets the rows that count.
func (q *query) each(ctx context.Context, v view.View, step string, fields []storage.Field, grows interface{ Bytes() int64 },
	read func(ctx context.Context, n int, b storage.Batch, rows storage.Bitmap) error) error {
	held, charged := memory.Of(ctx), grows.Bytes()
	return v.Each(ctx, step, fields, func(ctx context.Context, n int, b *view.Batch) error {
		rows, err := b.Rows(ctx)
		if err == nil {
			err = read(ctx, n, b.Spans, rows)
		}
		if err == nil {
			err = q.checkSize(grows.Bytes())
		}
		if err != nil {
			return err
		}
		more := grows.Bytes() - charged
		charged += more
		return held.Charge(more)
	})
}

// exemplars finds the longest span of each operation. That needs no corrections, and duplicates do
// not change it.
func (q *query) exemplars(ctx context.Context, sources []int32) ([]rollups.Exemplar, error) {
	views, err := q.views(ctx, q.set.Owned(sources))
	found := rollups.NewExemplars(q.req)
	for k := 0; k < len(views) && err == nil; k++ {
		err = q.set.ReadOne(ctx, views[k].Source, func(ctx context.Context, _ storage.Source) error {
			return q.each(ctx, views[k], "find exemplars", rollups.OperationFields(q.set.Derived, q.req.View(), q.req.Attributes), found,
				func(ctx context.Context, _ int, b storage.Batch, rows storage.Bitmap) error {
					return found.Find(ctx, b, rows)
				})
		})
	}
	if err != nil {
		return nil, err
	}
	q.set.Completeness.SourcesRead = len(q.set.Working(sources))
	return found.List(), ctx.Err()
}
