package clewapi

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/tenant"
)

// These limits bound the cost of a search, because each value is looked for in all attributes.
const (
	maxSearchValues = 8
	maxSearchTags   = 100
)

// search finds the same traces as Jaeger's search. It also accepts an operation in place of a span name, values
// without keys and TraceQL, lets each condition hold in another span, can return the slowest of all matching traces,
// and reports the span that matched in each trace.
func (a *api) search(r *http.Request, t tenant.ID) (answerer, error) {
	v := r.URL.Query()
	list, err := a.listRequest(v, t)
	if err != nil {
		return nil, err
	}
	out := &traceList{}
	s, spans, err := a.searchedSpans(r.Context(), t, v, &out.answer)
	if err != nil {
		return nil, err
	}
	list.counts = s.counts(r.Context(), t, v, spans, operationConditions(v), &out.answer)
	if err := a.listSelected(r.Context(), t, list, spans, out); err != nil {
		return nil, err
	}
	return out, a.addOutcomes(r.Context(), t, list, out)
}

// searchedSpans reads the conditions of a search, and returns them as a TraceQL pipeline, which may be empty.
func (a *api) searchedSpans(ctx context.Context, t tenant.ID, v url.Values, out *answer) (s subject, pipeline string, err error) {
	tags, err := tagsParam(v)
	if err != nil {
		return s, "", err
	}
	tagsToParams(tags, v)
	if s.role, err = roleParam(v); err != nil {
		return s, "", err
	}
	if s.outcome, err = outcomeParam(v); err != nil {
		return s, "", err
	}
	if err := a.findService(ctx, t, v, &s, out); err != nil {
		return s, "", err
	}
	if s.service != nil && s.outcome != "" && s.role == "" && v.Get("match") == "trace" {
		if err := s.readOverrules(ctx, t, out); err != nil {
			return s, "", err
		}
	}
	narrow, err := givenPipeline(v, "narrow")
	if err != nil {
		return s, "", err
	}
	pipeline, err = searchPipeline(v, s, tags)
	return s, pipelineOf(pipeline, narrow), err
}

// tagsToParams moves the role and the outcome into the parameters, because the search page passes only tags on.
func tagsToParams(tags map[string]string, v url.Values) {
	for tag, param := range map[string]string{traffic.RoleTag: "role", traffic.OutcomeTag: "outcome"} {
		if tags[tag] != "" {
			v.Set(param, tags[tag])
			delete(tags, tag)
		}
	}
	if v.Get("role") != "" && tags["error"] == "true" { // as the pages count errors
		v.Set("failed", "true")
		delete(tags, "error")
	}
}

// searchPipeline returns a search as a TraceQL pipeline. It is empty if the search has no conditions.
func searchPipeline(v url.Values, s subject, tags map[string]string) (string, error) {
	match := v.Get("match")
	if match != "" && match != "span" && match != "trace" {
		return "", frontend.BadParam("match", "%.40q: want span or trace", match)
	}
	anywhere := match == "trace"
	durations, err := durationConditions(v, anywhere)
	if err != nil {
		return "", err
	}
	attributes, err := attributeConditions(v, s, tags)
	if err != nil {
		return "", err
	}
	given, err := givenPipeline(v, "q")
	if err != nil {
		return "", err
	}
	if !anywhere {
		return pipelineOf(given, s.query(slices.Concat(operationConditions(v), durations, attributes)...)), nil
	}
	sets := []string{given, s.query(operationConditions(v)...)}
	for _, condition := range attributes {
		sets = append(sets, filterOf(condition))
	}
	// As a later stage, the durations do not make every span of a trace a match.
	return pipelineOf(allInTrace(sets), filterOf(durations...)), nil
}

// filterOf returns the filter for the spans that meet all conditions, or "" if there are none.
func filterOf(conditions ...string) string {
	if len(conditions) == 0 {
		return ""
	}
	return "{ " + strings.Join(conditions, " && ") + " }"
}

// allInTrace returns a pipeline for the traces in which each of some pipelines selects a span. It skips empty ones.
func allInTrace(pipelines []string) string {
	pipelines = slices.DeleteFunc(pipelines, isEmpty)
	if len(pipelines) < 2 {
		return strings.Join(pipelines, "")
	}
	return "(" + strings.Join(pipelines, ") && (") + ")"
}

// pipelineOf joins the stages that are not empty.
func pipelineOf(stages ...string) string {
	return strings.Join(slices.DeleteFunc(stages, isEmpty), " | ")
}

func isEmpty(s string) bool { return s == "" }

// givenPipeline checks a parameter with TraceQL, and returns it without comments and hints, so that stages can follow it.
func givenPipeline(v url.Values, name string) (string, error) {
	text := v.Get(name)
	if strings.TrimSpace(text) == "" {
		return "", nil
	}
	q, err := traceql.Parse(text)
	if err != nil {
		return "", frontend.BadParam(name, "%v", err)
	}
	if q.Metrics != nil {
		return "", frontend.BadParam(name, "is a metrics query: want only the part that selects spans")
	}
	_, ordered := q.Pipeline.Stages[len(q.Pipeline.Stages)-1].(*traceql.OrderBy)
	if ordered {
		return "", frontend.BadParam(name, "ends with order by: use the parameter sort")
	}
	return q.Pipeline.String(), nil
}

// operationConditions returns the conditions that are always about a span of the service.
func operationConditions(v url.Values) (all []string) {
	if s := v.Get("operation"); s != "" {
		all = append(all, "(name = "+strconv.Quote(s)+" || span:operation = "+strconv.Quote(s)+")")
	}
	if v.Has(namespaceParam) && v.Get("service") == "" {
		all = append(all, traffic.InNamespace(v.Get(namespaceParam)))
	}
	return all
}

// durationConditions returns the conditions for the duration of a span, or with ofTrace of its whole trace.
func durationConditions(v url.Values, ofTrace bool) (all []string, err error) {
	least, err := frontend.DurationParam(v, "minDuration")
	if err != nil {
		return nil, err
	}
	most, err := frontend.DurationParam(v, "maxDuration")
	if err != nil {
		return nil, err
	}
	field := "duration"
	if ofTrace {
		field = "trace:duration"
	}
	if least > 0 {
		all = append(all, fmt.Sprintf("%s >= %dns", field, int64(least)))
	}
	if most > 0 {
		if most < least {
			return nil, frontend.BadParam("maxDuration", "%s is less than minDuration, which is %s", most, least)
		}
		all = append(all, fmt.Sprintf("%s <= %dns", field, int64(most)))
	}
	return all, nil
}

func tagsParam(v url.Values) (tags map[string]string, _ error) {
	if s := v.Get("tags"); s != "" && json.Unmarshal([]byte(s), &tags) != nil {
		return nil, frontend.BadParam("tags", `%.100q: want a JSON object of strings, such as {"http.status_code":"500"}`, s)
	}
	if len(tags) > maxSearchTags {
		return nil, frontend.BadParam("tags", "has %d: want %d at most", len(tags), maxSearchTags)
	}
	return tags, nil
}

// attributeConditions returns one condition for the outcome, for each tag and for each value. The tags of an edge make
// one together with the outcome.
func attributeConditions(v url.Values, s subject, tags map[string]string) ([]string, error) {
	all, err := edgeConditions(tags, s)
	if err != nil {
		return nil, err
	}
	if len(all) == 0 {
		all = s.withOutcome()
	}
	for _, key := range slices.Sorted(maps.Keys(tags)) {
		all = append(all, (&traceql.Has{Key: &key, Value: tags[key]}).String())
	}
	if n := len(v["value"]); n > maxSearchValues {
		return nil, frontend.BadParam("value", "is there %d times: want %d at most", n, maxSearchValues)
	}
	for _, value := range v["value"] {
		if strings.TrimSpace(value) != "" {
			all = append(all, (&traceql.Has{Value: value}).String())
		}
	}
	return all, nil
}
