package tempoapi

import (
	"context"
	"math"
	"net/url"
	"time"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/tenant"
)

const (
	defaultTraces = 20
	defaultSpans  = 3
)

// searchRequest reads the parameters of a search.
func (a *api) searchRequest(who tenant.ID, v url.Values) (*traceql.SearchRequest, error) {
	q, err := searchQuery(v)
	if err != nil {
		return nil, err
	}
	r := &traceql.SearchRequest{Query: q}
	if v.Get("since") != "" {
		if r.Start, r.End, err = metricsRangeParams(v, a.now()); v.Get("end") == "" {
			r.End = frontend.OpenEnd(r.End, a.now())
		}
	} else {
		r.Start, r.End, err = rangeParams(v)
	}
	if err != nil {
		return nil, err
	}
	if r.Limit, err = countParam(v, "limit", defaultTraces, a.cfg.MaxTraceQLResults); err != nil {
		return nil, err
	}
	if r.Limit == 0 {
		return nil, frontend.BadParam("limit", "0: want at least 1")
	}
	if r.SpansPerSpanset, err = countParam(v, "spss", defaultSpans, math.MaxInt32); err != nil {
		return nil, err
	}
	if r.After, err = decodeCursor[traceql.Key](v, queryHash(who, q, false, 0), &r.Start, &r.End); err != nil {
		return nil, err
	}
	r.Explain, err = frontend.BoolParam(v, "explain")
	return r, err
}

// queryOf returns the name and value of the query parameter: q, or its older name query.
func queryOf(v url.Values) (name, text string) {
	if v.Get("q") == "" && v.Get("query") != "" {
		return "query", v.Get("query")
	}
	return "q", v.Get("q")
}

// searchQuery builds the query of a search from q, or else from tags. minDuration and maxDuration refer to
// the whole trace, and apply in both cases.
func searchQuery(v url.Values) (*traceql.Query, error) {
	name, text := queryOf(v)
	var tags []tag
	var err error
	switch {
	case v.Get("tags") != "":
		if text != "" {
			return nil, frontend.BadParam("tags", "can't specify tags and q in the same query")
		}
		if tags, err = readTags(v.Get("tags")); err != nil {
			return nil, frontend.BadParam("tags", "%s", err)
		}
	case paramsAreTags(v):
		tags = tagsFromParams(v)
	}
	if text == "" {
		text, name = tagQuery(tags).String(), "tags"
	}
	q, err := parse(name, text)
	if err != nil {
		return nil, err
	}
	if q.Pipeline == nil {
		return nil, frontend.BadParam("q", "is a metrics query: ask /api/metrics/query_range")
	}
	lo, err := durationParam(v, "minDuration")
	if err != nil {
		return nil, err
	}
	hi, err := durationParam(v, "maxDuration")
	if err != nil {
		return nil, err
	}
	if hi != 0 && hi < lo {
		return nil, frontend.BadParam("maxDuration", "%s is less than minDuration, which is %s", hi, lo)
	}
	return withDuration(q, lo, hi), nil
}

// paramsAreTags reports whether a search has Tempo's oldest form, in which unknown parameters are tags.
func paramsAreTags(v url.Values) bool {
	_, text := queryOf(v)
	return text == "" && v.Get("tags") == "" && v.Get("start") == "" && v.Get("end") == ""
}

// withDuration restricts a query to traces that last at least lo and, if hi is not 0, at most hi. The
// condition is the same for all spans of a trace, so inserting it after the first stage does not change
// which spans match.
func withDuration(q *traceql.Query, lo, hi time.Duration) *traceql.Query {
	var cond traceql.FieldExpr
	bound := func(op traceql.Op, d time.Duration) {
		if d == 0 {
			return
		}
		c := &traceql.Binary{Op: op, L: &traceql.Field{Intrinsic: traceql.TraceDuration}, R: &traceql.Literal{Value: traceql.Value{Type: traceql.Duration, N: int64(d)}}}
		if cond == nil {
			cond = c
		} else {
			cond = &traceql.Binary{Op: traceql.OpAnd, L: cond, R: c}
		}
	}
	bound(traceql.OpGreaterEqual, lo)
	bound(traceql.OpLessEqual, hi)
	if cond == nil {
		return q
	}
	stages := append([]traceql.Stage{q.Pipeline.Stages[0], &traceql.Filter{Expr: cond}}, q.Pipeline.Stages[1:]...)
	return &traceql.Query{Pipeline: &traceql.Pipeline{Stages: stages}, Hints: q.Hints}
}

// maxExemplars is both the default and the maximum number of exemplars of a metrics query.
const maxExemplars = 100

// metricsRequest reads the parameters of a metrics query.
func (a *api) metricsRequest(ctx context.Context, who tenant.ID, v url.Values, instant bool) (*traceql.MetricsRequest, error) {
	name, text := queryOf(v)
	if text == "" {
		return nil, frontend.BadParam("q", "is required, such as {} | rate()")
	}
	q, err := parse(name, text)
	if err != nil {
		return nil, err
	}
	if q.Metrics == nil {
		return nil, frontend.BadParam(name, "is not a metrics query: add a function such as | rate(), or ask /api/search")
	}
	r := &traceql.MetricsRequest{Query: q, Instant: instant, Partial: true}
	if r.Start, r.End, err = metricsRangeParams(v, a.now()); err != nil {
		return nil, err
	}
	if v.Get("end") == "" && v.Get("next") == "" {
		last, err := frontend.LatestEnd(ctx, a.ql, who, a.now())
		if err != nil {
			return nil, err
		}
		r.End = max(r.End, last)
	}
	if !instant {
		step, err := durationParam(v, "step")
		if err != nil {
			return nil, err
		}
		if step == 0 && v.Get("step") != "" {
			return nil, frontend.BadParam("step", "%.40q: want more than 0", v.Get("step"))
		}
		r.Step = uint64(step)
		if r.Exemplars, err = exemplars(v, q); err != nil {
			return nil, err
		}
	}
	if r.MaxSeries, err = countParam(v, "maxSeries", 0, math.MaxInt32); err != nil {
		return nil, err
	}
	if r.After, err = decodeCursor[traceql.SeriesKey](v, queryHash(who, q, instant, r.Step), &r.Start, &r.End); err != nil {
		return nil, err
	}
	r.Explain, err = frontend.BoolParam(v, "explain")
	return r, err
}

// exemplars returns the number of exemplars for a query. A hint in the query overrides the parameter. The
// default for compare() is 0, because exemplars require reading whole traces and Tempo returns none.
func exemplars(v url.Values, q *traceql.Query) (int, error) {
	unasked := maxExemplars
	if p, ok := q.Metrics.(*traceql.MetricsPipeline); ok && p.Compare != nil {
		unasked = 0
	}
	n, err := countParam(v, "exemplars", unasked, maxExemplars)
	for _, h := range q.Hints {
		switch {
		case h.Name != "exemplars":
		case h.Value.Type == traceql.Int:
			n = int(min(max(h.Value.N, 0), maxExemplars))
		case h.Value.Type == traceql.Bool && h.Value.N == 0:
			n = 0
		}
	}
	return n, err
}
