package findings

import (
	"context"
	"encoding/hex"
	"time"

	"github.com/clewtrace/clew/querier/traceql"
)

// examples finds an affected call among those that match the condition calls, and a typical call from
// before the finding.
func (f *finder) examples(ctx context.Context, found *Finding, calls string, during period) (err error) {
	g := found.group
	lead := g.lead()
	bad := lead.badCalls()
	// Prefer an example that is clearly slow.
	if typical := lead.during.quantile(1-lead.during.share(lead.test)/2) * 0.9; found.Kind == Slow {
		found.Example, err = f.example(ctx, spansOf(lead.service, calls+" && "+bad+" && duration > "+durationText(typical)), during)
	}
	if found.Example == nil && err == nil {
		found.Example, err = f.example(ctx, spansOf(lead.service, calls+" && "+bad), during)
	}
	if err != nil {
		return err
	}
	normal := " && !(" + lead.failedCalls() + ") && duration >= " + durationText(lead.usual.quantile(0.25)/1.5) + " && duration <= " + durationText(lead.usual.quantile(0.75)*1.2)
	baselineEnd := g.line.time(lead.baselineSteps[len(lead.baselineSteps)-1] + 1)
	found.Normal, err = f.example(ctx, spansOf(lead.service, lead.calls()+normal), periodOf(baselineEnd.Add(-comparedMinutes*time.Minute), baselineEnd))
	return err
}

// example returns a matching span of the newest matching trace, or nil.
func (f *finder) example(ctx context.Context, spans string, p period) (*Example, error) {
	q, err := traceql.Parse(spans)
	if err != nil {
		return nil, err
	}
	a, err := f.source.SearchTraceQL(ctx, f.tenant, &traceql.SearchRequest{Query: q, Start: p.from, End: p.to, Limit: 1, SpansPerSpanset: 1})
	if err != nil {
		return nil, err
	}
	f.addCompleteness(&a.Completeness.Completeness)
	if len(a.Traces) == 0 || len(a.Traces[0].Spansets) == 0 || len(a.Traces[0].Spansets[0].Spans) == 0 {
		return nil, nil
	}
	t := &a.Traces[0]
	return &Example{hex.EncodeToString(t.ID[:]), hex.EncodeToString(t.Spansets[0].Spans[0].ID[:])}, nil
}
