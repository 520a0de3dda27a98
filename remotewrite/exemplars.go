package remotewrite

import (
	"context"
	"encoding/hex"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/clewtrace/clew/engine/minutes"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace"
)

const (
	// maxExemplars is of how many operations a round has one.
	maxExemplars = 1000
	// maxBy is by how many fields a metrics query may count, unless querier.max_by says more.
	maxBy = 5
	// searchedTraces and searchedSpans of each bound the search that stands in for one with more.
	searchedTraces, searchedSpans = 200, 50
)

// exemplarFinder finds a span of a minute for each operation.
type exemplarFinder struct {
	*counter
	source Source
	minute minutes.Minute
	// by are the fields of a minutes.Key, in TraceQL; unscoped the same as searches name them.
	by, unscoped []string
	found        map[*entry]*exemplar
}

func (c *counter) exemplars(ctx context.Context, source Source, m minutes.Minute) (map[*entry]*exemplar, error) {
	x := &exemplarFinder{c, source, m, []string{"resource.service.name", "name", "kind", "status"}, []string{"service.name", "name", "kind", "status"}, map[*entry]*exemplar{}}
	for _, f := range c.fields {
		field := traceql.Field{Scope: traceql.ScopeSpan, Name: f.Key}
		if f.Of == storage.OfResource {
			field.Scope = traceql.ScopeResource
		}
		x.by, x.unscoped = append(x.by, field.String()), append(x.unscoped, f.Key)
	}
	stage, find := "max_over_time(duration) by ", x.count
	if len(x.by) > maxBy {
		stage, find = "select", x.search
	}
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	q, err := traceql.Parse("{} | " + stage + "(" + strings.Join(slices.Compact(slices.Sorted(slices.Values(x.by))), ", ") + ")")
	if err == nil {
		err = find(ctx, q)
	}
	if err != nil {
		return nil, fmt.Errorf("look for exemplars: %w", err)
	}
	return x.found, nil
}

// count takes the exemplars of a metrics query, which looks at all spans.
func (x *exemplarFinder) count(ctx context.Context, q *traceql.Query) error {
	// A query has two points at least, each for the spans before it.
	const half = uint64(time.Minute / 2)
	end := uint64((x.minute + 1).Time().UnixNano())
	a, err := x.source.QueryMetrics(ctx, x.tenant, &traceql.MetricsRequest{Query: q, Start: end - half, End: end, Step: half, Exemplars: 2 * maxExemplars, MaxSeries: maxExemplars, Partial: true})
	if err != nil {
		return err
	}
	for _, s := range a.Series {
		for _, e := range s.Exemplars {
			x.note(keyOf(x.by, s.Labels), e.Trace, e.Value, e.Time)
		}
	}
	return nil
}

// search takes spans of the newest traces.
func (x *exemplarFinder) search(ctx context.Context, q *traceql.Query) error {
	a, err := x.source.SearchTraceQL(ctx, x.tenant, &traceql.SearchRequest{Query: q, Start: uint64(x.minute.Time().UnixNano()), End: uint64((x.minute + 1).Time().UnixNano()), Limit: searchedTraces, SpansPerSpanset: searchedSpans})
	if err != nil {
		return err
	}
	for _, t := range a.Traces {
		for _, set := range t.Spansets {
			for _, s := range set.Spans {
				k := keyOf(x.unscoped, s.Attributes)
				k.Name = s.Name
				x.note(k, t.ID, time.Duration(max(int64(s.End-s.Start), 0)).Seconds(), int64(s.Start/1e6))
			}
		}
	}
	return nil
}

// note keeps the longest span of an operation.
func (x *exemplarFinder) note(k *minutes.Key, id trace.ID, seconds float64, at int64) {
	e := x.byID[idOf(minutes.Operations, x.labelsOf(minutes.Operations, k))]
	if has := x.found[e]; e != nil && minutes.Of(time.UnixMilli(at)) == x.minute && (has == nil || has.value < seconds) {
		x.found[e] = &exemplar{labels: []label{{"trace_id", hex.EncodeToString(id[:])}}, value: seconds, at: at}
	}
}

// keyOf returns the operation of a series.
func keyOf(by []string, labels []traceql.Attribute) *minutes.Key {
	values, texts := make([]traceql.Value, len(by)), make([]string, len(by))
	for i, name := range by {
		if at := slices.IndexFunc(labels, func(a traceql.Attribute) bool { return a.Name == name }); at >= 0 {
			values[i], texts[i] = labels[at].Value, textOf(labels[at].Value)
		}
	}
	return &minutes.Key{Service: texts[0], Name: texts[1], Kind: int32(values[2].N), Status: int32(values[3].N), Attributes: minutes.JoinAttributes(texts[4:]...)}
}

func textOf(v traceql.Value) string {
	switch v.Type {
	case traceql.Int:
		return strconv.FormatInt(v.N, 10)
	case traceql.Bool:
		return strconv.FormatBool(v.N != 0)
	case traceql.Float:
		return strconv.FormatFloat(v.F, 'g', -1, 64)
	}
	return v.S
}
