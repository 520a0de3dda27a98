package statements

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/trace"
)

// Stage is an operation with which one service prepares its calls to the node. Its figures come from rollups, and
// count spans. The stages of a connection enclose each other, so there is no sum of them.
type Stage struct {
	Service          string   `json:"service"`
	ServiceNamespace *string  `json:"serviceNamespace,omitempty"`
	Stage            string   `json:"stage" enum:"pool,dns,connect,tls,part"`
	Operation        string   `json:"operation"`
	Now              Figures  `json:"now"`
	Before           *Figures `json:"before,omitempty"`
	// Query is the TraceQL for exactly these spans.
	Query string `json:"query"`
	// Examples has a slow span and a failed one. Only the first maxStagesWithExamples stages have any.
	Examples []Example `json:"examples"`
}

const (
	// maxStageCallers limits the services whose operations are read with percentiles, and maxStages the answer.
	maxStageCallers, maxStages = 50, 100
	// Each example takes a search.
	maxStagesWithExamples = 12
)

// StageCallers returns the names of the services whose operations Request.Stages needs. services is grouped by
// traffic.ByService and traffic.StageFields.
func (r *Request) StageCallers(services []rollups.Series) (names []string) {
	sums := map[string]*rollups.Point{}
	for i := range services {
		s := &services[i]
		if !r.hasStage(&s.Key) {
			continue
		}
		if sums[s.Service] == nil {
			sums[s.Service] = new(rollups.Point)
			names = append(names, s.Service)
		}
		sums[s.Service].Add(new(s.Total()))
	}
	slices.SortStableFunc(names, func(a, b string) int {
		return cmp.Or(cmp.Compare(sums[b].Errors, sums[a].Errors), cmp.Compare(sums[b].Durations.Seconds(), sums[a].Durations.Seconds()))
	})
	r.omitsStageCallers = len(names) > maxStageCallers
	return names[:min(len(names), maxStageCallers)]
}

// hasStage reports whether an operation is a stage of the calls to the node.
func (r *Request) hasStage(k *rollups.Key) bool { return r.StagePeers[traffic.SourceOf(k)] == r.Node }

// stageRow identifies a Stage.
type stageRow struct {
	service   traffic.Service
	stage     derived.Stage
	operation string
}

func (f *finder) rowOf(k *rollups.Key) stageRow {
	return stageRow{f.Namespaces.Service(k.Service, k.Namespace), k.Stage, k.Operation}
}

// listStages sets the stages of the answer: those that fail first, and then by total time.
func (f *finder) listStages(ctx context.Context) error {
	var rows []stageRow
	sums := map[stageRow]*[2]rollups.Point{}
	for period, list := range f.Stages {
		for i := range list {
			if !f.hasStage(&list[i].Key) {
				continue
			}
			row := f.rowOf(&list[i].Key)
			if sums[row] == nil {
				sums[row] = new([2]rollups.Point)
				rows = append(rows, row)
			}
			sums[row][period].Add(new(list[i].Total()))
		}
	}
	rows = slices.DeleteFunc(rows, func(row stageRow) bool { return sums[row][0].Calls == 0 })
	slices.SortStableFunc(rows, func(a, b stageRow) int {
		x, y := &sums[a][0], &sums[b][0]
		return cmp.Or(cmp.Compare(min(y.Errors, 1), min(x.Errors, 1)), cmp.Compare(y.Durations.Seconds(), x.Durations.Seconds()))
	})
	if len(rows) > maxStages || f.omitsStageCallers {
		f.report("Only the waits for a connection with the most failures and time are listed: at most %d, of %d services.", maxStages, maxStageCallers)
	}
	keys := f.Namespaces.KeysByService(f.Stages[0])
	for _, row := range rows[:min(len(rows), maxStages)] {
		condition := traffic.StageCondition(keys[row.service], func(k *rollups.Key) bool { return f.rowOf(k) == row && f.hasStage(k) })
		s := &Stage{Service: row.service.Name, ServiceNamespace: row.service.Qualifier(), Stage: row.stage.String(), Operation: row.operation,
			Now: figuresOfPoint(&sums[row][0], f.stageSeconds[0]), Query: "{ " + row.service.Condition() + " && " + condition + " }", Examples: []Example{}}
		if before := &sums[row][1]; before.Calls > 0 {
			s.Before = new(figuresOfPoint(before, f.stageSeconds[1]))
		}
		f.out.Stages = append(f.out.Stages, s)
	}
	return f.findStageExamples(ctx)
}

func figuresOfPoint(p *rollups.Point, seconds float64) Figures {
	h := &p.Durations
	f := Figures{Calls: whole(p.Calls), Errors: whole(p.Errors), Rate: rounded(p.Calls / seconds), Total: rounded(h.Seconds()), Mean: rounded(h.Seconds() / p.Calls),
		P50: rounded(h.Quantile(.5)), P95: rounded(h.Quantile(.95)), P99: rounded(h.Quantile(.99)), Max: rounded(h.Quantile(1))}
	if p.Extrapolated > 0 {
		stored, _ := p.Stored()
		f.EstimatedFrom = int(stored)
	}
	return f
}

// findStageExamples takes the newest spans that fit, so that its searches end early.
func (f *finder) findStageExamples(ctx context.Context) error {
	for _, s := range f.out.Stages[:min(len(f.out.Stages), maxStagesWithExamples)] {
		wanted := [][2]string{{"slow", fmt.Sprintf("duration >= %.0fns", s.Now.P99*0.97e9)}} // percentiles are within 2 %
		if s.Now.Errors > 0 {
			wanted = append(wanted, [2]string{"failed", f.Overrules.Outcome(derived.OutcomeFailed)})
		}
		for _, w := range wanted {
			take := func(page []traceql.TraceMatch) bool {
				if len(page) > 0 && len(page[0].Spansets) > 0 && len(page[0].Spansets[0].Spans) > 0 {
					m := &page[0].Spansets[0].Spans[0]
					c := call{trace: page[0].ID, span: m.ID, start: m.Start, duration: uint64(trace.Duration(m.Start, m.End))}
					s.Examples = append(s.Examples, c.example(w[0]))
				}
				return false
			}
			query := func() string { return s.Query + " | { " + w[1] + " }" }
			stopped, err := f.run(ctx, search{query: query, within: f.Current, page: 1, visit: take})
			if stopped != "" {
				f.report("Some waits for a connection have no examples: %s.", stopped)
			}
			if err != nil || stopped != "" {
				return err
			}
		}
	}
	return nil
}
