package promeval

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/rollups/promnames"
	"github.com/clewtrace/clew/storage/tenant"
)

// The metrics of language models have no rollups, so each query reads their spans. A selector therefore gets
// them only if it spells out their names. Their series are presented to the tables as rollups: a Key has the
// model in Name, the provider in Namespace and the measure in Operation, and a Point has the value in Calls.

// Models supplies the usage of language models.
type Models interface {
	// Exists reports whether a span of a language model starts in a time range.
	Exists(ctx context.Context, id tenant.ID, start, end time.Time) (bool, error)
	// Usage sums the spans of a request. The result is sorted by minute, service, model, provider and
	// environment. sampled reports whether a span has a weight above 1.
	Usage(ctx context.Context, id tenant.ID, r *ModelRequest) (usage []ModelUsage, sampled bool, err error)
}

// ModelRequest asks for the usage in some time ranges, which do not overlap.
type ModelRequest struct {
	Ranges []storage.TimeRange
	// Weighted counts sampled spans by their weights.
	Weighted bool
	// ByEnvironment asks for ModelUsage.Environment.
	ByEnvironment bool
	// MaxSpans is Config.MaxLLMSpans. SpansRead counts against it, over all requests of a query.
	MaxSpans  int
	SpansRead *int
	// Charge accounts for the memory of the result.
	Charge func(bytes int64) error
	// OnRead gets the completeness of each query.
	OnRead func(*storage.Completeness)
}

// ModelUsage is the usage of one model by one service in one minute. Each token is in one field.
type ModelUsage struct {
	Service, Model, Provider string
	Environment              string
	Minute                   rollups.Minute

	Calls, Errors                                   float64
	Input, CacheRead, CacheWrite, Output, Reasoning float64
	Cost                                            float64
	// SomeUnpriced and AllUnpriced say how many of the tokens Cost leaves out.
	SomeUnpriced, AllUnpriced bool
	// SomeUncounted says that the calls may have used more tokens than these.
	SomeUncounted bool
}

// measure is one number of a ModelUsage. Its name is the labels type and detail, with a slash between them.
type measure struct {
	name string
	of   func(*ModelUsage) float64
}

var modelLabels = []promnames.Label{
	{Name: "service", Value: func(k *rollups.Key) string { return k.Service }},
	{Name: "model", Value: func(k *rollups.Key) string { return k.Name }},
	{Name: "provider", Value: func(k *rollups.Key) string { return k.Namespace }},
}

var tokenLabels = append(slices.Clip(modelLabels),
	promnames.Label{Name: "type", Value: func(k *rollups.Key) string { typ, _, _ := strings.Cut(k.Operation, "/"); return typ }},
	promnames.Label{Name: "detail", Value: func(k *rollups.Key) string { _, detail, _ := strings.Cut(k.Operation, "/"); return detail }})

const metricModelTokens, metricModelCost = "traces_llm_tokens_total", "traces_llm_cost_total"

var modelFamilies = []Family{
	{"traces_llm_calls_total", "counter", "", "Calls of language models."},
	{"traces_llm_calls_failed_total", "counter", "", "Calls of language models that failed."},
	{metricModelTokens, "counter", "", "Tokens of language models. Each token is in one series."},
	{metricModelCost, "counter", "", "The cost of language models, in the currency of limits.prices_file."},
}

func modelMetric(family int, fields []promnames.Label, measures ...measure) *metric {
	return &metric{name: modelFamilies[family].Name, subject: rollups.Operations, fields: fields, value: countCalls, measures: measures}
}

var modelMetrics = []*metric{
	modelMetric(0, modelLabels, measure{"", func(u *ModelUsage) float64 { return u.Calls }}),
	modelMetric(1, modelLabels, measure{"", func(u *ModelUsage) float64 { return u.Errors }}),
	modelMetric(2, tokenLabels,
		measure{"input", func(u *ModelUsage) float64 { return u.Input }},
		measure{"input/cache_read", func(u *ModelUsage) float64 { return u.CacheRead }},
		measure{"input/cache_write", func(u *ModelUsage) float64 { return u.CacheWrite }},
		measure{"output", func(u *ModelUsage) float64 { return u.Output }},
		measure{"output/reasoning", func(u *ModelUsage) float64 { return u.Reasoning }}),
	modelMetric(3, modelLabels, measure{"", func(u *ModelUsage) float64 { return u.Cost }}),
}

func (m *metric) isOfModels() bool { return m.measures != nil }

// ModelFamilies returns the metrics of language models if the tenant has such spans in the day before a time.
// They are an addition to lists of names, so a failed search only leaves them out.
func (e *Engine) ModelFamilies(ctx context.Context, id tenant.ID, end time.Time) []Family {
	if e.opts.Models == nil {
		return nil
	}
	back := min(24*time.Hour, cmp.Or(e.opts.Limits.Of(id).Query.MaxRange, math.MaxInt64))
	if found, _ := e.opts.Models.Exists(ctx, id, end.Add(-back), end); !found {
		return nil
	}
	return modelFamilies
}

// fillModels reads the spans of language models once, and adds them to the tables of all parts.
func (q *query) fillModels(ctx context.Context, parts []*part) error {
	runs := parts[0].runs(0)
	if q.opts.Models == nil || len(runs) == 0 {
		return nil
	}
	usage, sampled, err := q.readModels(ctx, parts, runs)
	if err != nil {
		return err
	}
	for _, p := range parts {
		a := q.modelSeries(p, usage)
		for _, r := range runs {
			r.step = 1
			if err := q.take(ctx, p, r, within(a, r)); err != nil {
				return err
			}
		}
	}
	q.noteSampling(sampled)
	return nil
}

// readModels returns the usage in the minutes of some runs, in time order.
func (q *query) readModels(ctx context.Context, parts []*part, runs []run) (usage []ModelUsage, sampled bool, err error) {
	req := ModelRequest{Weighted: q.weighted, MaxSpans: q.cfg.MaxLLMSpans, SpansRead: &q.modelSpans, Charge: q.charge, OnRead: q.addCompleteness}
	req.ByEnvironment = slices.ContainsFunc(parts, func(p *part) bool { return p.by&rollups.ByEnvironment != 0 })
	for _, whole := range merged(runs) {
		// A counter reaches back to 1970, and a search may cover only limits.query.max_range.
		pieces, err := q.split(ctx, parts, whole, uint32(q.maxRange/time.Minute))
		if err != nil {
			return nil, false, err
		}
		for _, r := range pieces {
			req.Ranges = append(req.Ranges, storage.TimeRange{Start: nanosOf(r.from), End: nanosOf(r.to)})
		}
	}
	return q.opts.Models.Usage(ctx, q.id, &req)
}

func nanosOf(m rollups.Minute) uint64 { return min(uint64(m), math.MaxInt64/60_000_000_000) * 60e9 }

// merged returns the ranges that some runs cover, without overlaps.
func merged(runs []run) (all []run) {
	for _, r := range slices.SortedFunc(slices.Values(runs), func(a, b run) int { return cmp.Compare(a.from, b.from) }) {
		if last := len(all) - 1; last >= 0 && r.from <= all[last].to {
			all[last].to = max(all[last].to, r.to)
		} else {
			all = append(all, r)
		}
	}
	return all
}

// modelSeries returns the series of a part's metric. A model has a series for a detail of its tokens only if
// it has such tokens, and one for its cost only if it has a cost.
func (q *query) modelSeries(p *part, usage []ModelUsage) (all []rollups.Series) {
	index := map[rollups.Key]int{}
	for i := range usage {
		u := &usage[i]
		selected := accepts(p.matchers, "service", u.Service) && accepts(p.matchers, "model", u.Model) && accepts(p.matchers, promnames.LabelEnvironment, u.Environment)
		if selected && u.SomeUncounted && (p.name == metricModelCost || p.name == metricModelTokens) {
			q.caveats.addOmission(fmt.Sprintf("the tokens and the cost of the model %.80q may be too low, because some calls have no token counts, or some that Clew does not know: see the Models page", u.Model))
		}
		if selected && u.SomeUnpriced && p.name == metricModelCost {
			q.caveats.addOmission(fmt.Sprintf("the cost leaves out the model %.80q, which has no price: add it to limits.prices_file", u.Model))
		}
		for _, m := range p.measures {
			v := m.of(u)
			if v == 0 && (strings.Contains(m.name, "/") || p.name == metricModelCost && u.AllUnpriced) {
				continue
			}
			key := rollups.Key{Service: u.Service, Name: u.Model, Namespace: u.Provider, Operation: m.name, Environment: u.Environment}
			at, ok := index[key]
			if !ok {
				at, index[key], all = len(all), len(all), append(all, rollups.Series{Key: key})
			}
			all[at].Points = append(all[at].Points, rollups.Point{Minute: u.Minute, Calls: v})
		}
	}
	return all
}

// within returns the points of some series that lie in a run.
func within(series []rollups.Series, r run) *rollups.Answer {
	a := &rollups.Answer{}
	for _, s := range series {
		at := func(m rollups.Minute) int {
			i, _ := slices.BinarySearchFunc(s.Points, m, func(p rollups.Point, m rollups.Minute) int { return cmp.Compare(p.Minute, m) })
			return i
		}
		s.Points = s.Points[at(r.from):at(r.to)]
		a.Series = append(a.Series, s)
	}
	return a
}
