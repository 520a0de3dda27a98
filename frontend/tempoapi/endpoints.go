package tempoapi

import (
	"context"
	"errors"
	"net/url"
	"strings"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/tempopb"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/tenant"
)

// answer is the result of an endpoint.
type answer struct {
	tempopb.Answer
	completeness *traceql.Completeness
	// next is the cursor of the following page, or empty on the last page.
	next  string
	bytes int64 // the memory that the result holds
}

// endpoint parses the parameters of a request and runs the query. If progress is not nil, it receives
// partial results periodically.
type endpoint func(ctx context.Context, a *api, who tenant.ID, v url.Values, progress func(tempopb.Answer)) (answer, error)

// run calls an endpoint and charges the result to the request's memory budget.
func (a *api) run(ctx context.Context, q endpoint, who tenant.ID, v url.Values, progress func(tempopb.Answer)) (answer, error) {
	got, err := q(ctx, a, who, v, progress)
	if err != nil {
		return got, err
	}
	return got, memory.Of(ctx).Keep(got.bytes)
}

// badRequest converts a traceql.RequestError to an error that names the parameter.
func badRequest(err error) error {
	if bad, ok := errors.AsType[*traceql.RequestError](err); ok {
		return frontend.BadParam(bad.Field, "%s", bad.Reason)
	}
	return err
}

// progressFunc returns the Progress function of a request, nil if there is no listener.
func progressFunc[T any](progress func(tempopb.Answer), as func(T) tempopb.Answer) func(T) {
	if progress == nil {
		return nil
	}
	return func(t T) { progress(as(t)) }
}

func search(ctx context.Context, a *api, who tenant.ID, v url.Values, progress func(tempopb.Answer)) (answer, error) {
	req, err := a.searchRequest(who, v)
	if err != nil {
		return answer{}, err
	}
	show, err := frontend.BoolParam(v, "completeness")
	if err != nil {
		return answer{}, err
	}
	req.Progress = progressFunc(progress, func(s *traceql.SearchAnswer) tempopb.Answer { return tempopb.Search{SearchAnswer: s} })
	got, err := a.ql.SearchTraceQL(ctx, who, req)
	if err != nil {
		return answer{}, err
	}
	next := encodeCursor(got.Next, queryHash(who, req.Query, false, 0), req.Start, req.End)
	extra := tempopb.Extra{Show: show || req.Explain, Next: next, Plan: got.Plan}
	return answer{tempopb.Search{SearchAnswer: got, Extra: extra}, &got.Completeness, next, got.MemoryUsed()}, nil
}

func metricsRange(ctx context.Context, a *api, who tenant.ID, v url.Values, progress func(tempopb.Answer)) (answer, error) {
	return a.metrics(ctx, who, v, false, progress, func(m *traceql.MetricsAnswer, x tempopb.Extra) tempopb.Answer {
		return tempopb.Range{MetricsAnswer: m, Extra: x}
	})
}

func metricsInstant(ctx context.Context, a *api, who tenant.ID, v url.Values, progress func(tempopb.Answer)) (answer, error) {
	return a.metrics(ctx, who, v, true, progress, func(m *traceql.MetricsAnswer, x tempopb.Extra) tempopb.Answer {
		return tempopb.Instant{MetricsAnswer: m, Extra: x}
	})
}

func (a *api) metrics(ctx context.Context, who tenant.ID, v url.Values, instant bool, progress func(tempopb.Answer), as func(*traceql.MetricsAnswer, tempopb.Extra) tempopb.Answer) (answer, error) {
	req, err := a.metricsRequest(ctx, who, v, instant)
	if err != nil {
		return answer{}, err
	}
	show, err := frontend.BoolParam(v, "completeness")
	if err != nil {
		return answer{}, err
	}
	sent := sentSeries{}
	req.Progress = progressFunc(progress, func(m *traceql.MetricsAnswer) tempopb.Answer {
		sent.add(m.Series)
		return as(m, tempopb.Extra{})
	})
	got, err := a.ql.QueryMetrics(ctx, who, req)
	if err != nil {
		return answer{}, err
	}
	if got.Truncated != "" {
		got.Series = append(got.Series, sent.missing(got.Series)...)
	}
	next := encodeCursor(got.Next, queryHash(who, req.Query, instant, req.Step), req.Start, req.End)
	return answer{as(got, tempopb.Extra{Show: show || req.Explain, Next: next, Plan: got.Plan}), &got.Completeness, next, got.MemoryUsed()}, nil
}

func tagNames(ctx context.Context, a *api, who tenant.ID, v url.Values, progress func(tempopb.Answer)) (answer, error) {
	return a.tagNames(ctx, who, v, progress, func(scopes []tempopb.ScopedNames, c *traceql.Completeness) tempopb.Answer {
		// Intrinsic fields are returned only on request, because their names need a scope.
		if v.Get("scope") != scopeIntrinsic {
			scopes = withoutIntrinsic(scopes)
		}
		return tempopb.TagNames{Names: union(scopes), Completeness: c}
	})
}

func tagNamesV2(ctx context.Context, a *api, who tenant.ID, v url.Values, progress func(tempopb.Answer)) (answer, error) {
	return a.tagNames(ctx, who, v, progress, func(scopes []tempopb.ScopedNames, c *traceql.Completeness) tempopb.Answer {
		return tempopb.TagNamesV2{Scopes: scopes, Completeness: c}
	})
}

func (a *api) tagNames(ctx context.Context, who tenant.ID, v url.Values, progress func(tempopb.Answer), as func([]tempopb.ScopedNames, *traceql.Completeness) tempopb.Answer) (answer, error) {
	req, intrinsic, err := tagNamesRequest(v)
	if err != nil {
		return answer{}, err
	}
	if req == nil {
		got := &traceql.Completeness{}
		return answer{as(withScopeNames(nil, intrinsic), got), got, "", 0}, nil
	}
	render := func(n *traceql.TagNamesAnswer) tempopb.Answer {
		return as(withScopeNames(n.Scopes, intrinsic), &n.Completeness)
	}
	req.Progress = progressFunc(progress, func(n *traceql.TagNamesAnswer) tempopb.Answer {
		return render(a.limitTagNames(context.Background(), n)) // only the final answer sets a header
	})
	got, err := a.ql.TagNames(ctx, who, req)
	if err != nil {
		return answer{}, err
	}
	got = a.limitTagNames(ctx, got)
	return answer{render(got), &got.Completeness, "", got.MemoryUsed()}, nil
}

// tagValues returns the values of an unscoped name as strings. It searches all scopes, because tagNames
// lists the names of all scopes.
func tagValues(ctx context.Context, a *api, who tenant.ID, v url.Values, progress func(tempopb.Answer)) (answer, error) {
	return a.tagValues(ctx, who, v, unscopedField, true, progress, func(t *traceql.TagValuesAnswer) tempopb.Answer {
		return tempopb.TagValues{Values: textValues(t.Values), Completeness: &t.Completeness}
	})
}

func tagValuesV2(ctx context.Context, a *api, who tenant.ID, v url.Values, progress func(tempopb.Answer)) (answer, error) {
	return a.tagValues(ctx, who, v, parseField, false, progress, func(t *traceql.TagValuesAnswer) tempopb.Answer { return tempopb.TagValuesV2{TagValuesAnswer: t} })
}

func (a *api) tagValues(ctx context.Context, who tenant.ID, v url.Values, field func(string) (*traceql.Field, error), everywhere bool, progress func(tempopb.Answer), as func(*traceql.TagValuesAnswer) tempopb.Answer) (answer, error) {
	name := v.Get("tagName")
	f, err := field(name)
	if plain := unescapeName(name); plain != name && (err != nil || strings.Contains(name, "%22")) { // its quotes were escaped twice
		f, err = field(plain)
	}
	if err != nil {
		return answer{}, frontend.BadParam("tagName", "%s", err)
	}
	req := &traceql.TagValuesRequest{Field: f, Everywhere: everywhere, Filter: traceql.Matchers(v.Get("q"))}
	req.Progress = progressFunc(progress, func(t *traceql.TagValuesAnswer) tempopb.Answer {
		return as(a.limitTagValues(context.Background(), t)) // only the final answer sets a header
	})
	if req.Start, req.End, err = rangeParams(v); err != nil {
		return answer{}, err
	}
	if req.Limit, err = countParam(v, "limit", 0, maxTags); err != nil {
		return answer{}, err
	}
	req.MaxSpans, err = sampleParam(v)
	if err != nil {
		return answer{}, err
	}
	got := &traceql.TagValuesAnswer{}
	if f.Intrinsic.Info().Suggested {
		if got, err = a.ql.TagValues(ctx, who, req); err != nil {
			return answer{}, err
		}
		// If the name has no values, the client may have escaped it twice. Try it unescaped.
		if again, err := field(unescapeName(name)); len(got.Values) == 0 && err == nil && *again != *f {
			if req.Field = again; again.Intrinsic.Info().Suggested {
				if got, err = a.ql.TagValues(ctx, who, req); err != nil {
					return answer{}, err
				}
			}
		}
	}
	got = a.limitTagValues(ctx, got)
	return answer{as(got), &got.Completeness, "", got.MemoryUsed()}, nil
}

// unescapeName unescapes a name repeatedly, because some clients escape it twice.
func unescapeName(name string) string {
	for strings.Contains(name, "%") {
		plain, err := url.PathUnescape(name)
		if err != nil || plain == name {
			break
		}
		name = plain
	}
	return name
}
