package clewapi

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/analysis/servicemap"
	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

// The default and the maximum number of environments in a response.
const defaultEnvironments, maxEnvironments = 50, 1000

// sincePoints is the resolution of environmentsAnswer.Since.
const sincePoints = 60

// maxContainsBytes is more than any name of an environment has.
const maxContainsBytes = 256

// maxNewestSearches limits how far the newest spans are looked for, in multiples of limits.query.max_range.
const maxNewestSearches = 100

type environmentsAnswer struct {
	answer
	// Environments has the busiest first.
	Environments []listedEnvironment `json:"environments"`
	// Omitted counts the environments beyond the limit.
	Omitted int `json:"omitted,omitempty"`
	// OtherSpans counts the spans that blocks have added up for their rare environments. The list may lack those
	// environments, or some of their spans. With the parameter contains it is exact.
	OtherSpans float64 `json:"otherSpans,omitempty"`
	// UnknownSpans counts the removed spans whose rollups have no environment.
	UnknownSpans float64 `json:"unknownSpans,omitempty"`
	// OwnSpans counts the spans that Clew has made about its own work. They are in none of the other numbers, so that
	// they add no environment to a tenant. With the parameter contains it is absent, and they are.
	OwnSpans float64 `json:"ownSpans,omitempty"`
	// Since is when the other spans begin, in Unix milliseconds, rounded down to about a sixtieth of the range. It is
	// absent if there are none, and with the parameter contains.
	Since int64 `json:"since,omitempty"`
	// Newest is when a span of the newest trace starts, in Unix milliseconds. It is set only with the parameter newest,
	// and if the range has no spans. Clew's own spans do not count.
	Newest int64 `json:"newest,omitempty"`
}

type listedEnvironment struct {
	// Name is the value of the parameter that selects it.
	Name  string  `json:"name"`
	Spans float64 `json:"spans"`
}

// environments lists the environments that have spans in a time range.
func (a *api) environments(r *http.Request, t tenant.ID) (answerer, error) {
	v := r.URL.Query()
	limit, err := numberParam(v, "limit", defaultEnvironments, maxEnvironments)
	if err != nil {
		return nil, err
	}
	contains := strings.ToValidUTF8(strings.TrimSpace(v.Get("contains")), "")
	if len(contains) > maxContainsBytes {
		return nil, frontend.BadParam("contains", "has %d bytes: want %d at most", len(contains), maxContainsBytes)
	}
	wantsNewest, err := frontend.BoolParam(v, "newest")
	if err != nil {
		return nil, err
	}
	w, _, err := a.window(v, t, a.fe.MaxRollupRange(t))
	if err != nil {
		return nil, err
	}
	out := &environmentsAnswer{Environments: []listedEnvironment{}}
	if contains == "" {
		err = a.countEnvironments(r.Context(), t, w, out)
	} else {
		err = a.findEnvironments(r.Context(), t, w, contains, out)
	}
	if err == nil && wantsNewest && contains == "" && out.Since == 0 {
		err = a.findNewest(r.Context(), t, w, out)
	}
	if err != nil {
		return nil, err
	}
	slices.SortStableFunc(out.Environments, func(a, b listedEnvironment) int {
		return cmp.Or(cmp.Compare(b.Spans, a.Spans), cmp.Compare(a.Name, b.Name))
	})
	out.Omitted = max(len(out.Environments)-limit, 0)
	out.Environments = out.Environments[:len(out.Environments)-out.Omitted]
	return out, nil
}

// findNewest searches backwards from now, in the longest steps that the tenant may take.
func (a *api) findNewest(ctx context.Context, t tenant.ID, empty servicemap.Window, out *environmentsAnswer) error {
	now := a.now()
	start := uint64(now.UnixNano())
	end := frontend.OpenEnd(start, now)
	step, _ := a.fe.SearchLimits(t)
	others := fmt.Sprintf("{ !(resource.service.name = %q) }", findings.OwnService)
	q, err := traceql.Parse(others)
	if err != nil {
		return fmt.Errorf("search for the newest spans as TraceQL: %w", err)
	}
	for i := 0; i < maxNewestSearches && end > 0; i++ {
		// The limit counts the first step up to a later now.
		start -= min(start, cmp.Or(uint64(step-step/100), start))
		found, err := a.q.SearchTraceQL(ctx, t, &traceql.SearchRequest{Query: q, Start: start, End: end, Limit: 1, SpansPerSpanset: 1})
		if err != nil {
			return err
		}
		out.addCompleteness(&found.Completeness.Completeness)
		if len(found.Traces) > 0 {
			at := time.Unix(0, int64(found.Traces[0].Spansets[0].Spans[0].Start))
			// The first spans of the range may have arrived since it was counted.
			if minute := rollups.Of(at); minute < empty.From || minute >= empty.To {
				out.Newest = at.UnixMilli()
			}
			return nil
		}
		end = start
	}
	return nil
}

// countEnvironments reads rollups, and accepts that they add up rare environments.
func (a *api) countEnvironments(ctx context.Context, t tenant.ID, w servicemap.Window, out *environmentsAnswer) error {
	w = w.Divided(sincePoints)
	byName, byPoint := map[string]float64{}, map[rollups.Minute]float64{}
	count := func(services []string, sign float64) (sum float64, err error) {
		requests := w.Requests(&rollups.Request{By: rollups.ByEnvironment, Services: services, Weighted: true})
		for _, r := range requests {
			got, err := a.q.Rollups(ctx, t, r)
			if err != nil {
				return 0, err
			}
			out.addCompleteness(&got.Completeness)
			for _, s := range got.Series {
				for _, p := range s.Points {
					byName[s.Environment] += sign * p.Calls
					byPoint[p.Minute] += sign * p.Calls
					sum += p.Calls
				}
			}
		}
		return sum, nil
	}
	// In the other order, own spans that arrive between the queries would count as those of others.
	_, err := count(nil, 1)
	if err != nil {
		return err
	}
	out.OwnSpans, err = count([]string{findings.OwnService}, -1)
	if err != nil {
		return err
	}
	if math.Round(byName[""]) > 0 && len(byName) > 1 {
		if err := a.recountWithSidecars(ctx, t, w, byName, &out.answer); err != nil {
			return err
		}
	}
	for name, spans := range byName {
		if math.Round(spans) > 0 {
			out.add(name, spans)
		}
	}
	for minute, spans := range byPoint {
		at := minute.Time().UnixMilli()
		if math.Round(spans) > 0 && (out.Since == 0 || at < out.Since) {
			out.Since = at
		}
	}
	return nil
}

// recountWithSidecars counts sidecars that name no environment in that of their application. They would otherwise make
// one environment look like two, of which neither has the whole map.
func (a *api) recountWithSidecars(ctx context.Context, t tenant.ID, w servicemap.Window, byName map[string]float64, out *answer) error {
	series, err := readTotals(ctx, a.newReader(t, w), t, w, rollups.Request{By: rollups.ByEnvironment | rollups.ByService}, out)
	clear(byName)
	for _, s := range series {
		if s.Service != findings.OwnService {
			byName[s.Environment] += s.Total().Calls
		}
	}
	return err
}

// findEnvironments uses TraceQL, which reads the spans of the blocks that have added up environments.
func (a *api) findEnvironments(ctx context.Context, t tenant.ID, w servicemap.Window, contains string, out *environmentsAnswer) error {
	pattern := &traceql.Literal{Value: traceql.Value{Type: traceql.String, S: "(?is).*" + regexp.QuoteMeta(contains) + ".*"}}
	q, err := traceql.Parse(fmt.Sprintf("{ span:environment =~ %s } | count_over_time() by (span:environment) with (extrapolate=true)", pattern))
	if err != nil {
		return fmt.Errorf("search for environments as TraceQL: %w", err)
	}
	req := &traceql.MetricsRequest{Query: q, Start: uint64(w.From.Time().UnixNano()), End: uint64(w.To.Time().UnixNano()), Instant: true, Partial: true}
	got, err := a.q.QueryMetrics(ctx, t, req)
	if err != nil {
		return err
	}
	for _, s := range got.Series {
		out.add(s.Labels[0].Value.S, s.Points[0].Value)
	}
	out.addCompleteness(&got.Completeness.Completeness)
	out.addTruncation(got.Truncated)
	return nil
}

func (e *environmentsAnswer) add(name string, spans float64) {
	spans = math.Round(spans)
	switch name {
	case derived.OtherEnvironments:
		e.OtherSpans = spans
	case derived.UnknownEnvironment:
		e.UnknownSpans = spans
	default:
		e.Environments = append(e.Environments, listedEnvironment{cmp.Or(name, derived.NoEnvironment), spans})
	}
}

// restrictQuery changes a TraceQL query of an answer, so that it selects the spans of the request's environment
// wherever it is run. It leaves a text that does not parse as it is.
func restrictQuery(ctx context.Context, text *string) {
	if _, selected := frontend.EnvironmentOf(ctx); !selected || *text == "" {
		return
	}
	e, _ := frontend.SelectedSpans(ctx) // the queries of the answer have had the same error
	q, err := traceql.Parse(*text)
	if err == nil {
		*text = e.Restrict(q).String()
	}
}

// inEnvironment runs an endpoint for the environment that the request selects.
func (a *api) inEnvironment(e endpoint) func(*http.Request, tenant.ID) (any, error) {
	return func(r *http.Request, t tenant.ID) (any, error) {
		ctx, err := frontend.SelectEnvironment(r.Context(), r.URL.Query())
		if err != nil {
			return nil, err
		}
		ctx = a.fe.WithSidecars(ctx, a.q, t, r.URL.Query(), a.now())
		value, err := e(a, r.WithContext(ctx), t)
		if value != nil && err == nil {
			value.base().noteSidecars(ctx)
		}
		return value, err
	}
}

// noteSidecars makes an answer that depends on roles say that its environment leaves out sidecars.
func (a *answer) noteSidecars(ctx context.Context) {
	if _, selected := frontend.EnvironmentOf(ctx); !selected || a.reader == nil {
		return
	}
	e, _ := frontend.SelectedSpans(ctx) // the queries of the answer have had the same error
	if caveat := e.Caveat(); caveat != "" {
		a.Lacks.Add(findings.Lack{Kind: findings.LackRoles, Text: caveat})
	}
}

// refuseEnvironment returns an error if a request selects an environment. It is for routes that take a time range
// but do not use the API's querier. what is the subject of "cover all environments".
func refuseEnvironment(r *http.Request, what string) error {
	if r.URL.Query().Get(frontend.EnvironmentParam) == "" {
		return nil
	}
	return frontend.BadParam(frontend.EnvironmentParam, "%s cover all environments: leave it out", what)
}
