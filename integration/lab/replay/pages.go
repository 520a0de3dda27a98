package replay

import (
	"cmp"
	"net/url"
	"time"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/analysis/breakdown"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/frontend/incidents"
	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

// page is what the page of an incident showed at one time.
type page struct {
	incidents.Incident
	breakdown *breakdown.Answer
	// stages has what a reader knows from the name of a span, such as that it waits for a pool.
	stages map[operation]derived.Stage
}

type operation struct{ service, name string }

// open adds the page of an incident to those whose titles are checked.
func (p *process) open(in *Incident) {
	if p.skipTitles || !isAboutDelay(in.Finding) || in.Retracted {
		return
	}
	ctx, err := frontend.SelectEnvironment(p.t.Context(), url.Values{frontend.EnvironmentParam: {in.Finding.Environment}})
	p.must(err)
	request := p.breakdownRequest(in)
	pg := &page{Incident: in.Incident, stages: map[operation]derived.Stage{}}
	pg.breakdown, err = breakdown.Compute(ctx, p.querier, tenant.Single, request)
	p.must(err)

	from := rollups.Of(request.Selection.Start)
	to := rollups.Of(request.Selection.End) + 1
	operations, err := p.querier.Rollups(ctx, tenant.Single, traffic.Request(rollups.Request{
		From: from, To: to, Step: uint32(to - from), By: traffic.ByOperation | traffic.ByStages,
	}))
	p.must(err)
	for _, s := range operations.Series {
		if s.Stage != derived.NoStage {
			pg.stages[operation{s.Service, s.Operation}] = s.Stage
		}
	}
	p.pages = append(p.pages, pg)
}

// breakdownRequest must ask what useDifference does, in frontend/ui/src/pages/incident/difference.tsx.
func (p *process) breakdownRequest(in *Incident) breakdown.Request {
	f := in.Finding
	query, err := traceql.Parse(f.Query)
	p.must(err)
	end := max(cmp.Or(f.Until, in.Seen), f.Since+time.Minute.Milliseconds())
	before := breakdown.Selection{Spans: query.Pipeline, Start: timeOf(f.Since - (end - f.Since)), End: timeOf(f.Since)}
	if f.Baseline != nil {
		before.Start = timeOf(f.Baseline.Start)
		before.End = timeOf(f.Baseline.End)
	}
	return breakdown.Request{
		Selection:       breakdown.Selection{Spans: query.Pipeline, Start: timeOf(f.Since), End: timeOf(end)},
		Baseline:        &before,
		WholeTraces:     f.Dependency != "" || f.Peer != "" && f.Origin == findings.Own,
		Limits:          breakdown.Limits(frontend.DefaultConfig().Breakdown),
		Margin:          breakdown.DefaultMargin,
		Rules:           p.rules,
		AllEnvironments: frontend.AllEnvironments,
	}
}
