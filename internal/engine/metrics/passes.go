package metrics

import (
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/clewtrace/clew/internal/engine/timeseries"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/querier/traceql"
)

// Passes answers a query whose groups may not fit into memory together. Each pass counts all spans of the groups in a
// range of hashes, so a ranking sees every group with its final values. Most queries need one pass.
//
// Until Next returns nil, the caller counts that request, and calls Add, Record and Charge.
type Passes struct {
	request *traceql.MetricsRequest
	next    *traceql.MetricsRequest
	began   time.Time // the current pass
	soFar   *evaluation
	answer  *traceql.MetricsAnswer
	charged int64 // for soFar

	recorded     int // passes
	completeness traceql.Completeness
	plan         []traceql.PlanStep
}

// NewPasses begins a query.
func NewPasses(req *traceql.MetricsRequest) *Passes {
	p := &Passes{request: req, next: new(*req)}
	p.next.Groups = new(allGroups)
	return p
}

// Next begins a pass, and returns its request. It returns nil if the Answer is ready. Only the first pass has the
// callback Progress.
func (p *Passes) Next() *traceql.MetricsRequest {
	p.began = time.Now()
	return p.next
}

func (p *Passes) continueWith(groups traceql.GroupRange, exemplars int) {
	p.next = new(*p.request)
	p.next.Groups = &groups
	p.next.Exemplars = exemplars
	p.next.Progress = nil
}

// Add takes the counts of a pass. The batches of their exemplars must still be readable.
func (p *Passes) Add(ctx context.Context, m *Aggregator) (err error) {
	p.next = nil
	if p.soFar == nil {
		if m.counted().Last == math.MaxUint64 && !m.lostExemplars() {
			p.answer, err = m.Answer(ctx)
			return err
		}
		p.soFar = newEvaluation(m.query)
	}
	if len(p.soFar.steps) == 0 {
		err = p.addExemplars(ctx, m)
	} else {
		err = p.addGroups(ctx, m)
	}
	if err == nil && p.next == nil {
		p.answer, err = p.soFar.answer(ctx)
	}
	return err
}

func (p *Passes) addGroups(ctx context.Context, m *Aggregator) error {
	for t := range m.seriesCounters {
		t.dropExemplars() // their batches are closed after this pass
	}
	e := p.soFar
	counted := m.counted()
	isLast := counted.Last == math.MaxUint64
	needsMore := !isLast || len(e.steps) > 1
	switch {
	case isLast && counted.First == 0:
	case needsMore && !p.hasTime(ctx):
		share := float64(counted.Last) / math.MaxUint64
		if len(e.steps) > 1 {
			share = float64(counted.Last-counted.First) / math.MaxUint64
		}
		const format = "by() finds more series than fit into %s, and there was time to count only about %.0f%% of them"
		if err := e.cut(fmt.Sprintf(format, memoryBudget, math.Floor(100*share))); err != nil {
			return err
		}
	case needsMore:
		return p.addAndContinue(ctx, m, counted)
	}
	if err := e.endWith(ctx, m); err != nil {
		return err
	}
	p.askForExemplars(ctx)
	return nil
}

// hasTime reports whether another pass can end before the deadline.
func (p *Passes) hasTime(ctx context.Context) bool {
	deadline, isLimited := ctx.Deadline()
	return !isLimited || time.Until(deadline) > 2*time.Since(p.began)
}

func (p *Passes) addAndContinue(ctx context.Context, m *Aggregator, counted traceql.GroupRange) error {
	e := p.soFar
	if err := e.add(ctx, m); err != nil {
		return err
	}
	// Hashes are spread evenly, so this pass shows how wide a range fits, with room for unused capacity.
	fullest := int64(1)
	for t := range m.seriesCounters {
		if len(t.By) > 0 { // the others take as much in every pass
			fullest = max(fullest, t.MemoryUsed())
		}
	}
	width := (float64(counted.Last-counted.First) + 1) * 0.75 * float64(m.query.maxBytes) / float64(fullest)
	next := traceql.GroupRange{First: counted.Last + 1, Last: math.MaxUint64}
	if width < float64(next.Last-next.First) {
		next.Last = next.First + uint64(width)
	}
	p.continueWith(next, 0)
	if counted.Last == math.MaxUint64 { // the next step starts with the hash 0
		return e.endStep(ctx)
	}
	return nil
}

// askForExemplars plans a last pass for the groups whose exemplars the answer can show.
func (p *Passes) askForExemplars(ctx context.Context) {
	if !isGrouped(p.soFar.query.expr) { // they would not fit the second time either
		return
	}
	series := p.soFar.page.Series
	groups := allGroups
	for _, s := range series[:min(len(series), p.soFar.query.maxExemplars)] {
		groups.Only = append(groups.Only, s.Group)
	}
	slices.Sort(groups.Only)
	if len(groups.Only) > 0 && p.hasTime(ctx) {
		p.continueWith(groups, p.request.Exemplars)
	}
}

func (p *Passes) addExemplars(ctx context.Context, m *Aggregator) error {
	byLabels := map[uint64]*timeseries.Kept{}
	for _, s := range p.soFar.page.Series {
		byLabels[timeseries.HashLabels(s.Labels)] = s
	}
	return newEvaluation(m.query).each(ctx, m, m.query.expr, func(c *timeseries.Candidate) error {
		if s := byLabels[timeseries.HashLabels(c.Labels())]; s != nil {
			s.Exemplars = c.Exemplars()
		}
		return nil
	})
}

// Record notes what a pass has rested on. The passes read the same spans, so only their costs and failures add up.
func (p *Passes) Record(c traceql.Completeness, plan []traceql.PlanStep) {
	p.plan = append(p.plan, plan...)
	all := &p.completeness
	p.recorded++
	if p.recorded == 1 {
		*all = c
		return
	}
	if c.SourcesPlanned-c.SourcesRead > all.SourcesPlanned-all.SourcesRead {
		all.SourcesPlanned = c.SourcesPlanned
		all.SourcesRead = c.SourcesRead
	}
	all.AddFailed(c.Failed)
	all.Gets += c.Gets
	all.Bytes += c.Bytes
	all.Replaying = all.Replaying || c.Replaying
	all.Estimated = all.Estimated || c.Estimated
}

// Charge charges the series that the next pass continues with, and releases them after the last. The query of ctx must
// last for all passes.
func (p *Passes) Charge(ctx context.Context) error {
	query := memory.Of(ctx).Query()
	query.Release(p.charged)
	p.charged = 0
	if p.next == nil {
		return nil
	}
	p.charged = p.soFar.memoryUsed()
	return query.Grown(p.charged)
}

// Answer returns the result, or nil if it needs another pass.
func (p *Passes) Answer() *traceql.MetricsAnswer {
	if p.answer == nil {
		return nil
	}
	p.completeness.Truncated = p.answer.Truncated
	p.completeness.Distinct = p.answer.Distinct
	p.answer.Completeness = p.completeness
	p.answer.Plan = p.plan
	return p.answer
}
