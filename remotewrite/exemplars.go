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
)

// maxExemplars is how many a round has at most.
const maxExemplars = 1000

// exemplars returns a span of a minute for each operation.
func (c *counter) exemplars(ctx context.Context, source Source, m minutes.Minute) (map[*entry]*exemplar, error) {
	by := []string{"resource.service.name", "name", "kind", "status"}
	for _, f := range c.fields {
		field := traceql.Field{Scope: traceql.ScopeSpan, Name: f.Key}
		if f.Of == storage.OfResource {
			field.Scope = traceql.ScopeResource
		}
		by = append(by, field.String())
	}
	q, err := traceql.Parse("{} | max_over_time(duration) by (" + strings.Join(slices.Compact(slices.Sorted(slices.Values(by))), ", ") + ")")
	if err != nil {
		return nil, fmt.Errorf("look for exemplars: %w", err)
	}
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	// A query has two points at least, each for the spans before it.
	const half = uint64(time.Minute / 2)
	end := uint64((m + 1).Time().UnixNano())
	a, err := source.QueryMetrics(ctx, c.tenant, &traceql.MetricsRequest{Query: q, Start: end - half, End: end, Step: half, Exemplars: 2 * maxExemplars, MaxSeries: maxExemplars, Partial: true})
	if err != nil {
		return nil, fmt.Errorf("look for exemplars: %w", err)
	}
	out := map[*entry]*exemplar{}
	for _, s := range a.Series {
		e := c.byID[idOf(minutes.Operations, c.labelsOf(minutes.Operations, keyOf(by, s.Labels)))]
		for _, x := range s.Exemplars {
			if e != nil && minutes.Of(time.UnixMilli(x.Time)) == m {
				out[e] = &exemplar{labels: []label{{"trace_id", hex.EncodeToString(x.Trace[:])}}, value: x.Value, at: x.Time}
			}
		}
	}
	return out, nil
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
