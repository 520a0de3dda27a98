package promeval

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/clewtrace/clew/engine/genai"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

// The metrics of language models have no rollups, so each query reads their spans. A selector therefore gets
// them only if it spells out their names. Their series are presented to the tables as rollups: a Key has the
// model in Name, the provider in Namespace and the measure in Operation, and a Point has the value in Calls.

// measure is one number of a genai.Usage. Its name is the labels type and detail, with a slash between them.
type measure struct {
	name string
	of   func(*genai.Usage) float64
}

var modelLabels = []rollups.Label{
	{Name: "service", Value: func(k *rollups.Key) string { return k.Service }},
	{Name: "model", Value: func(k *rollups.Key) string { return k.Name }},
	{Name: "provider", Value: func(k *rollups.Key) string { return k.Namespace }},
}

var tokenLabels = append(slices.Clip(modelLabels),
	rollups.Label{Name: "type", Value: func(k *rollups.Key) string { typ, _, _ := strings.Cut(k.Operation, "/"); return typ }},
	rollups.Label{Name: "detail", Value: func(k *rollups.Key) string { _, detail, _ := strings.Cut(k.Operation, "/"); return detail }})

const metricModelCost = "traces_llm_cost_total"

var modelFamilies = []Family{
	{"traces_llm_calls_total", "counter", "", "Calls of language models."},
	{"traces_llm_calls_failed_total", "counter", "", "Calls of language models that failed."},
	{"traces_llm_tokens_total", "counter", "", "Tokens of language models. Each token is in one series."},
	{metricModelCost, "counter", "", "The cost of language models, in the currency of limits.prices_file."},
}

func modelMetric(family int, fields []rollups.Label, measures ...measure) *metric {
	return &metric{name: modelFamilies[family].Name, subject: rollups.Operations, fields: fields, value: countCalls, measures: measures}
}

var modelMetrics = []*metric{
	modelMetric(0, modelLabels, measure{"", func(u *genai.Usage) float64 { return u.Calls }}),
	modelMetric(1, modelLabels, measure{"", func(u *genai.Usage) float64 { return u.Errors }}),
	modelMetric(2, tokenLabels,
		measure{"input", func(u *genai.Usage) float64 { return u.Tokens.UncachedInput() }},
		measure{"input/cache_read", func(u *genai.Usage) float64 { return u.Tokens.CacheRead }},
		measure{"input/cache_write", func(u *genai.Usage) float64 { return u.Tokens.CacheWrite }},
		measure{"output", func(u *genai.Usage) float64 { return u.Tokens.Output - u.Tokens.Reasoning }},
		measure{"output/reasoning", func(u *genai.Usage) float64 { return u.Tokens.Reasoning }}),
	modelMetric(3, modelLabels, measure{"", func(u *genai.Usage) float64 { return u.Cost }}),
}

func (m *metric) isOfModels() bool { return m.measures != nil }

// modelReader returns nil if the Source cannot search spans.
func (e *Engine) modelReader(id tenant.ID) *genai.Reader {
	spans, ok := e.opts.Source.(genai.Querier)
	if !ok {
		return nil
	}
	return &genai.Reader{Querier: spans, Tenant: id, MaxTraces: e.opts.Limits.Of(id).Query.MaxResults, MaxSpans: e.cfg.MaxLLMSpans}
}

// ModelFamilies returns the metrics of language models if the tenant has such spans in the day before a time.
// They are an addition to lists of names, so a failed search only leaves them out.
func (e *Engine) ModelFamilies(ctx context.Context, id tenant.ID, end time.Time) []Family {
	r := e.modelReader(id)
	if r == nil {
		return nil
	}
	back := min(24*time.Hour, cmp.Or(e.opts.Limits.Of(id).Query.MaxRange, math.MaxInt64))
	if found, _ := r.Exists(ctx, end.Add(-back), end); !found {
		return nil
	}
	return modelFamilies
}

// modelMinute identifies the usage of one model by one service in one minute.
type modelMinute struct {
	service, model, provider string
	minute                   rollups.Minute
}

// bytesPerModelMinute estimates the memory of a modelMinute, its usage and its points, without its strings.
const bytesPerModelMinute = 1024

// fillModels reads the spans of language models once, and adds them to the tables of all parts.
func (q *query) fillModels(ctx context.Context, parts []*part) error {
	runs := parts[0].runs(0)
	if q.models == nil {
		q.models = q.modelReader(q.id)
	}
	if q.models == nil || len(runs) == 0 {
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

type modelUsage struct {
	modelMinute
	genai.Usage
}

// readModels returns the usage in the minutes of some runs, in time order.
func (q *query) readModels(ctx context.Context, parts []*part, runs []run) (usage []modelUsage, sampled bool, err error) {
	index, prices := map[modelMinute]int{}, q.opts.Limits.Prices()
	add := func(s *genai.Span) error {
		key := modelMinute{s.Service, s.Model(), s.Provider, rollups.OfNanos(s.Start)}
		i, ok := index[key]
		if !ok {
			if err := q.charge(bytesPerModelMinute + int64(len(key.service)+len(key.model)+len(key.provider))); err != nil {
				return err
			}
			i, index[key], usage = len(usage), len(usage), append(usage, modelUsage{modelMinute: key})
		}
		one, weight := s.Usage(prices), 1.0
		if sampled = sampled || s.Weight > 1; q.weighted {
			weight = s.Weight
		}
		usage[i].Add(&one, weight)
		return nil
	}
	q.models.OnRead = q.addCompleteness
	for _, whole := range merged(runs) {
		// A counter reaches back to 1970, and a search may cover only limits.query.max_range.
		pieces, err := q.split(ctx, parts, whole, uint32(q.maxRange/time.Minute))
		for _, r := range pieces {
			if err == nil {
				err = q.models.Scan(ctx, storage.TimeRange{Start: nanosOf(r.from), End: nanosOf(r.to)}, false, add)
			}
		}
		if errors.Is(err, genai.ErrTooManySpans) {
			return nil, false, errorf(http.StatusUnprocessableEntity, "the query reads more than %d spans of language models (frontend.promql.max_llm_spans): use a shorter time range, and rate or increase instead of the counter itself", q.cfg.MaxLLMSpans)
		} else if errors.As(err, new(*genai.TruncatedError)) {
			return nil, false, &Error{http.StatusUnprocessableEntity, fmt.Errorf("the query cannot read all spans of language models: %w", err)}
		} else if err != nil {
			return nil, false, err
		}
	}
	slices.SortFunc(usage, func(a, b modelUsage) int { // fully, so that sums of costs are the same each time
		return cmp.Or(cmp.Compare(a.minute, b.minute), strings.Compare(a.service, b.service), strings.Compare(a.model, b.model), strings.Compare(a.provider, b.provider))
	})
	return usage, sampled, nil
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
func (q *query) modelSeries(p *part, usage []modelUsage) (all []rollups.Series) {
	index := map[rollups.Key]int{}
	for i := range usage {
		u := &usage[i]
		if p.name == metricModelCost && u.UnpricedTokens > 0 && accepts(p.matchers, "service", u.service) && accepts(p.matchers, "model", u.model) {
			q.caveats.add(fmt.Sprintf("the cost leaves out the model %.80q, which has no price: add it to limits.prices_file", u.model))
		}
		for _, m := range p.measures {
			v := m.of(&u.Usage)
			if v == 0 && (strings.Contains(m.name, "/") || p.name == metricModelCost && u.UnpricedTokens == u.Tokens.Total()) {
				continue
			}
			key := rollups.Key{Service: u.service, Name: u.model, Namespace: u.provider, Operation: m.name}
			at, ok := index[key]
			if !ok {
				at, index[key], all = len(all), len(all), append(all, rollups.Series{Key: key})
			}
			all[at].Points = append(all[at].Points, rollups.Point{Minute: u.minute, Calls: v})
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
