package ruler

import (
	"cmp"
	"context"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/clewtrace/clew/frontend/ruler/objective"
	"github.com/clewtrace/clew/frontend/ruler/propose"
	"github.com/clewtrace/clew/frontend/ruler/rulefile"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

func (e *evaluator) replayObjective(ctx context.Context, id tenant.ID, o *rulefile.Objective, spansFrom, start, end time.Time) (*replay, error) {
	from, to := rollups.Of(later(spansFrom, start.Add(-objective.LongestBurn))), rollups.Of(end)
	calls, weighted := objective.NewReplay(from, to), e.ruler.o.Limits.Of(id).Metrics.Weighted
	var lacks string
	unread, err := e.backwards(ctx, id, int(to-from), time.Minute, func(ctx context.Context, a, b int) error {
		missing, err := calls.Read(ctx, e.callsOf(id, &o.Indicator), &o.Indicator, from+rollups.Minute(a), from+rollups.Minute(b), weighted)
		lacks = cmp.Or(lacks, missing)
		return err
	})
	if err != nil {
		return nil, err
	}
	readFrom := (from + rollups.Minute(unread)).Time()
	p := newReplay(start, start, end, time.Minute)
	p.known = max(0, int(readFrom.Sub(start)/time.Minute))
	p.noteGaps(unread > 0, lacks)
	for i := p.known; i < len(p.values); i++ {
		if c := calls.Count(rollups.Of(p.timeOf(i)), 5*time.Minute); c.Calls > 0 {
			p.values[i] = float64(c.Bad() / c.Calls)
		}
	}
	p.calls = calls
	if unread > 0 {
		p.readFrom = readFrom
	}
	return p, nil
}

// burning reports for each known evaluation whether an alert of an SLO fires.
func (p *replay) burning(b burnRule) []bool {
	holds := make([]bool, len(p.values)-p.known)
	for _, burn := range b.Burns(b.fast) {
		for i := range holds {
			at := rollups.Of(p.timeOf(p.known + i))
			long := p.calls.Count(at, burn.Long)
			if long.From.Before(p.readFrom) {
				continue
			}
			if burning, sure := b.Burning(burn, long, p.calls.Count(at, burn.Short)); burning {
				holds[i] = true
			} else if !sure {
				p.warn("calls within 2.2 %% of %s count as good here, and could make the alerts fire more often: a round threshold gives an exact preview", b.FasterThan)
			}
		}
	}
	return holds
}

// total returns the calls of an SLO in the known evaluations.
func (p *replay) total() objective.Count {
	end := p.timeOf(len(p.values) - 1)
	return p.calls.Count(rollups.Of(end), end.Sub(p.timeOf(p.known))+time.Minute)
}

func (p *replay) previewObjective(o *rulefile.Objective) *previewJSON {
	for _, b := range burnRules(o) {
		series := p.seriesOf(labels.FromStrings(model.AlertNameLabel, b.name(), "severity", b.labels().Get("severity")))
		for i, holds := range p.burning(b) {
			if holds {
				series.holds.SetBit(&series.holds, p.known+i, 1)
			}
		}
	}
	out := p.summary(0)
	total := p.total()
	out.Calls = &total.Calls
	out.BadCalls = new(total.Bad())
	if total.Calls == 0 {
		out.Warnings = append(out.Warnings, "the SLO has no calls in this time range: "+checkObjective)
	}
	return out
}

// proposeTarget returns nothing for an SLO without calls in calm times.
func (p *replay) proposeTarget(o *rulefile.Objective, incidents []propose.Period) (out proposalJSON) {
	open := propose.Objective{Past: p.past(5*time.Minute, incidents), MinCalls: o.MinCalls}
	for i, troubled := range open.Troubled() {
		if c := p.calls.Count(rollups.Of(p.timeOf(p.known+i)), time.Minute); !troubled {
			open.Calls += float64(c.Calls)
			open.BadCalls += float64(c.Bad())
		}
	}
	if open.Calls == 0 {
		return out
	}
	open.HourlyCalls = float64(p.total().Stored) * 60 / float64(max(open.Count, 60))
	open.Firing = func(target float64, minCalls uint64) (firing [][]bool) {
		tried := *o
		tried.Target = target
		tried.MinCalls = minCalls
		for _, b := range burnRules(&tried) {
			firing = append(firing, p.burning(b))
		}
		return firing
	}
	out = proposalJSON{Calls: open.Calls, BadCalls: open.BadCalls}
	out.Target, out.MinCalls = open.Target()
	return out
}
