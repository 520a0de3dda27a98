package instrumentation

import (
	"context"
	"fmt"
	"math"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/semconv"
	"github.com/clewtrace/clew/storage/trace"
)

func (c *checker) checkName(ctx context.Context) error {
	if !trace.IsUnnamed(c.Service.Name) {
		return nil
	}
	return c.reportResource(ctx, NoServiceName, "true", func(m *minute) float64 { return m.spans })
}

func (c *checker) checkVersion(ctx context.Context) error {
	if c.hasRevision {
		return nil
	}
	lacksVersion := fmt.Sprintf(`(resource.%[1]s = nil || resource.%[1]s = "")`, semconv.ServiceVersion)
	return c.reportResource(ctx, NoVersion, traffic.And(lacksVersion, c.profile.Except(derived.RoleRepeat)), func(m *minute) float64 { return m.withoutVersion })
}

// reportResource reports the spans that satisfy a condition, if there are any. affected counts them.
func (c *checker) reportResource(ctx context.Context, kind Kind, condition string, affected func(*minute) float64) error {
	end, err := c.endOfLast(ctx, func(_ rollups.Minute, m *minute) bool { return affected(m) > 0 })
	if end == 0 {
		return err
	}
	var count, all float64
	for _, m := range c.minutes {
		all += m.spans
		count += affected(m)
	}
	found, err := c.reader().First(ctx, spans.Selection{
		Query:  fmt.Sprintf("{ %s && %s }", c.own, condition),
		Within: storage.TimeRange{Start: nanos((end - 1).Time()), End: nanos(end.Time())},
		Page:   1, SpansOfTrace: 1,
	})
	if err != nil {
		return err
	}
	n := Notice{Kind: kind, Count: int(math.Round(count)), Of: int(math.Round(all)), Sample: c.estimated, Examples: []Example{}}
	for _, t := range found.Traces {
		s := t.Spansets[0].Spans[0]
		n.Examples = append(n.Examples, exampleOf(t.ID, s.ID, c.Service.Name, s.Name))
	}
	c.report(n, c.whole())
	return nil
}
