package promapi

import (
	"cmp"
	"context"
	"encoding/hex"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/jsonenc"
	"github.com/clewtrace/clew/internal/engine/promeval"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
)

const (
	// maxExemplars limits the exemplars per selector and metric. They are spread over exemplarPoints time
	// intervals.
	maxExemplars, exemplarPoints = 100, 50
	// maxExemplarQueries limits the TraceQL queries for one request.
	maxExemplarQueries = 10
)

// exemplarSeries is a series with its exemplars.
type exemplarSeries struct {
	labels    labels.Labels
	exemplars []traceql.Exemplar
}

func (a *api) exemplars(ctx context.Context, r *request) (*answer, error) {
	if err := promeval.CheckSize(queryParam(r)); err != nil {
		return nil, err
	}
	expr, err := promeval.Parser.ParseExpr(queryParam(r))
	if err != nil {
		return nil, frontend.BadParam("query", "%v", err)
	}
	start, end, err := exemplarRange(r)
	if err != nil {
		return nil, err
	}
	return frontend.Farthest(ctx, a.fe.Reach(a.ql, r.tenant, start, end), func(ctx context.Context, most time.Duration) (*answer, *storage.Completeness, error) {
		var notes promeval.Notes
		from := start
		for _, most := range []time.Duration{most, a.limits.Of(r.tenant).Query.MaxRange} {
			if most > 0 && end.Sub(from) > most {
				from, notes.Infos = end.Add(-most), []string{fmt.Sprintf("exemplars are those of the last %s of the time: spans are read for them", most)}
			}
		}
		list, err := a.findExemplars(ctx, r, expr, from, end, &notes)
		return listOf(list, 0, notes, writeExemplars), &notes.Completeness, err
	})
}

// findExemplars returns the exemplars of all selectors of an expression, by series.
func (a *api) findExemplars(ctx context.Context, r *request, expr parser.Expr, start, end time.Time, notes *promeval.Notes) (_ []*exemplarSeries, err error) {
	found, answers := map[string]*exemplarSeries{}, map[string]*traceql.MetricsAnswer{}
	metrics := &a.limits.Of(r.tenant).Metrics
	builtIn := promeval.LabelsOf(expr, metrics)
	for _, matchers := range parser.ExtractSelectors(expr) {
		for _, s := range spansOf(matchers, metrics, builtIn) {
			got := answers[s.query]
			if got == nil {
				if len(answers) == maxExemplarQueries {
					return nil, frontend.BadParam("query", "has more than %d selectors with exemplars: ask for fewer at once", maxExemplarQueries)
				}
				if got, err = a.askExemplars(ctx, r, s.query, start, end); err != nil {
					return nil, err
				}
				answers[s.query] = got
				notes.Completeness = storage.MergeCompleteness(&notes.Completeness, &got.Completeness.Completeness)
			}
			s.collect(found, got.Series, matchers, start, end)
		}
	}
	return slices.SortedFunc(maps.Values(found), func(a, b *exemplarSeries) int { return labels.Compare(a.labels, b.labels) }), nil
}

// exemplarRange returns the time range of a request for exemplars.
func exemplarRange(r *request) (start, end time.Time, err error) {
	if start, end, err = boundsParams(r.params); err != nil {
		return start, end, err
	}
	if end.IsZero() {
		end = r.now
	}
	if start.IsZero() {
		start = end.Add(-time.Hour)
	}
	return start, end, nil
}

func (a *api) askExemplars(ctx context.Context, r *request, text string, start, end time.Time) (*traceql.MetricsAnswer, error) {
	from, to := max(start.UnixNano(), 1), end.UnixNano()
	if to <= from {
		return &traceql.MetricsAnswer{}, nil
	}
	query, err := traceql.Parse(text)
	if err != nil {
		return nil, frontend.BadParam("query", "spans cannot be searched by this selector: %v", err)
	}
	step := max(time.Second, (time.Duration(to-from) / exemplarPoints).Truncate(time.Second))
	return a.ql.QueryMetrics(ctx, r.tenant, &traceql.MetricsRequest{Query: query, Start: uint64(from), End: uint64(to), Step: uint64(step), Exemplars: maxExemplars, Partial: true})
}

// collect adds the exemplars in list to their series in to, if the series satisfy the matchers.
func (s *spans) collect(to map[string]*exemplarSeries, list []traceql.Series, matchers []*labels.Matcher, start, end time.Time) {
	for _, one := range list {
		for _, x := range one.Exemplars {
			if x.Time < start.UnixMilli() || x.Time > end.UnixMilli() { // the first step may start before the range
				continue
			}
			b := labels.NewBuilder(labels.EmptyLabels()).Set(nameLabel, s.metric)
			for label, field := range s.labels {
				if i := slices.IndexFunc(x.Labels, func(a traceql.Attribute) bool { return a.Name == field }); i >= 0 {
					b.Set(label, labelValue(x.Labels[i].Value))
				}
			}
			if s.buckets != nil {
				le, ok := s.buckets.Of(int64(math.Round(min(x.Value, 9e9) * 1e9)))
				if !ok {
					continue
				}
				b.Set("le", le)
			}
			if s.isHistogram {
				x.Value *= 1e9 / s.naming.Nanos
			} else {
				x.Value = 1 // what the span adds to a counter
			}
			set := b.Labels()
			if slices.ContainsFunc(matchers, func(m *labels.Matcher) bool { return !promeval.Matches(m, set.Get(m.Name)) }) {
				continue
			}
			key := set.String()
			if to[key] == nil {
				to[key] = &exemplarSeries{labels: set}
			}
			if !slices.ContainsFunc(to[key].exemplars, func(o traceql.Exemplar) bool { return o.Trace == x.Trace && o.Span == x.Span }) {
				to[key].exemplars = append(to[key].exemplars, x)
			}
		}
	}
}

func writeExemplars(e *jsonenc.Encoder, s *exemplarSeries) {
	slices.SortStableFunc(s.exemplars, func(a, b traceql.Exemplar) int { return cmp.Compare(a.Time, b.Time) })
	e.Object()
	e.Key("seriesLabels")
	writeLabels(e, s.labels)
	e.Key("exemplars")
	writeList(e, s.exemplars, func(e *jsonenc.Encoder, x traceql.Exemplar) {
		e.Object()
		e.Key("labels")
		writeTexts(e, "span_id", hex.EncodeToString(x.Span[:]), "trace_id", hex.EncodeToString(x.Trace[:]))
		e.Key("value")
		e.Str(string(appendValue(nil, x.Value)))
		e.Key("timestamp")
		e.Raw(appendTime(nil, x.Time))
		e.EndObject()
	})
	e.EndObject()
}
