package instrumentation

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/clewtrace/clew/frontend/analysis/genai"
	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/trace"
)

// checkModels finds the calls that genai.Usage counts as CallsWithoutUsage. Another service of the trace may report
// their usage, so it lists the service's spans first, and then has their traces counted.
func (c *checker) checkModels(ctx context.Context) error {
	in, ok, err := c.searchable(ctx, c.to)
	if !ok {
		return err
	}
	recently := nanos(c.Window.Now.Add(-exportDelay))
	names := map[trace.ID]map[trace.SpanID]string{}
	query := fmt.Sprintf("%s | { %s }", genai.ModelSpans, c.own)
	err = c.each(ctx, query, &in, func(t *traceql.TraceMatch, s spans.Span) {
		if t.Orphans > 0 && t.End >= recently { // an agent that is still running may report the usage
			return
		}
		if names[t.ID] == nil {
			names[t.ID] = map[trace.SpanID]string{}
		}
		names[t.ID][s.ID] = s.Name
	})
	if err != nil || len(names) == 0 {
		return err
	}
	reader := genai.Reader{
		Querier: c.q, Tenant: c.tenant, Rules: c.Rules.Derived, MaxTraces: c.MaxTraces, MaxSpans: 2 * maxReadSpans, OnRead: c.onRead,
		Only: spans.ByID(slices.Collect(maps.Keys(names))),
	}
	n := Notice{Kind: NoUsage}
	covered, err := reader.Scan(ctx, in.TimeRange, false, func(s *genai.Span) error {
		name, own := names[s.Trace][s.ID]
		if !own || !s.Call {
			return nil
		}
		n.Of++
		if s.LacksUsage() {
			n.Count++
			if n.Examples == nil {
				n.Examples = []Example{exampleOf(s.Trace, s.ID, c.Service.Name, name)}
			}
		}
		return nil
	})
	if err == nil && n.Count > 0 && !c.mayLackSpans() {
		n.Sample = covered.Stopped || covered.Truncated != ""
		c.report(n, in)
	}
	return err
}
