package instrumentation

import (
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/trace"
)

// FailureSearch finds the requests that count as successful, although their spans show a failure that nothing explains.
type FailureSearch struct {
	// Reader must read from Querier.
	Reader  spans.Reader
	Querier Querier
	Rules   traffic.Rules
	Profile *traffic.Profile
	// Spans is the TraceQL condition for the spans of the service, and Requests that for the requests to look at.
	Spans, Requests string
	Within          storage.TimeRange
	// Only selects the traces. If it does not list them, the search ends with the newest sampledTraces that have each sign.
	Only *traceql.TraceFilter
	// Totals has the series of the service in that time, with their roles, kinds and traffic.ByReason.
	Totals []rollups.Series
}

// Hidden is a request with an unexplained failure.
type Hidden struct {
	Trace     trace.ID
	Operation string
	// Query is a TraceQL search for the spans with its sign.
	Query string

	request, evidence spans.Span
	sign              sign
	strength          strength
	// oneIn is the number of requests that it stands for, if row groups were sampled.
	oneIn float64
}

// Counts reports whether a failure remains unexplained beside some series of its service, which are like Totals. If the
// requests of its family do fail, their instrumentation can say so, and a weak sign is that of a failure that was handled.
func (h *Hidden) Counts(series []rollups.Series) bool {
	family := familyOf(classOf(&h.request))
	return h.strength == strong || totals(series).sum(func(k *rollups.Key) bool {
		return k.Role == derived.RoleRequest && familyOf(traffic.ClassOf(k)) == family
	}).Errors == 0
}

// familyOf returns one class for all that the same instrumentation may give to a request.
func familyOf(class derived.Class) derived.Class {
	switch class {
	case derived.ClassMessage, derived.ClassDelivery:
		return derived.ClassMessage
	case derived.ClassJob, derived.ClassRoot:
		return derived.ClassJob
	case derived.ClassGraphQL, derived.ClassResolver:
		return derived.ClassGraphQL
	}
	return derived.ClassCall
}

// suspect is a trace with signs of a failure.
type suspect struct {
	signs map[trace.SpanID]sign
	oneIn float64
}

// Find returns the requests, about the newest first. If a limit has ended the search, it has all of them only from a later
// time than Within.Start, which it returns.
func (f *FailureSearch) Find(ctx context.Context) (found []Hidden, from uint64, _ error) {
	own := traffic.And(f.Spans, visibleSpans(ctx))
	keys, err := f.messageKeys(ctx, own)
	if err != nil {
		return nil, 0, err
	}
	queries, err := f.queries(ctx, own, keys)
	if err != nil {
		return nil, 0, err
	}
	from = f.Within.Start
	suspects := map[trace.ID]suspect{}
	for _, s := range slices.Sorted(maps.Keys(queries)) {
		oldest, err := f.addSuspects(ctx, suspects, s, queries[s])
		if err != nil {
			return nil, 0, err
		}
		from = max(from, oldest)
	}
	if len(suspects) == 0 {
		return nil, from, nil
	}
	whole := spans.Selection{
		Query: "{ " + own + " } | select(" + evidenceFields + ", " + keys.fields() + ")", Within: f.Within,
		Sample: spans.ByID(slices.Collect(maps.Keys(suspects))), Page: sampledTraces, SpansOfTrace: maxSpansOfTrace,
	}
	_, err = f.Reader.Each(ctx, &whole, func(ctx context.Context, page *traceql.SearchAnswer) error {
		for i := range page.Traces {
			t := &page.Traces[i]
			for _, h := range hiddenIn(ctx, t, f.Profile, suspects[t.ID].signs, keys) {
				h.Query, h.oneIn = queries[h.sign], suspects[t.ID].oneIn
				if !isDismissed(f.Rules, f.Profile.Service.Name, HiddenFailures, h.Operation) {
					found = append(found, h)
				}
			}
		}
		return ctx.Err()
	})
	return found, from, err
}

// addSuspects marks the spans with a sign, unless they have an earlier one. If it leaves out some traces, it returns the start
// of the oldest that it has read.
func (f *FailureSearch) addSuspects(ctx context.Context, to map[trace.ID]suspect, s sign, query string) (oldest uint64, _ error) {
	found, err := f.Reader.First(ctx, spans.Selection{
		Query: query, Within: f.Within, Sample: f.Only, Page: max(sampledTraces, len(f.Only.IDs)), SpansOfTrace: sampledOfTrace,
	})
	if err != nil {
		return 0, err
	}
	for i := range found.Traces {
		t := &found.Traces[i]
		if to[t.ID].signs == nil {
			to[t.ID] = suspect{map[trace.SpanID]sign{}, max(t.OneIn, 1)}
		}
		for _, span := range spans.In(t) {
			if signs := to[t.ID].signs; signs[span.ID] == 0 {
				signs[span.ID] = s
			}
		}
		if found.Next != nil {
			oldest = t.Start
		}
	}
	return oldest, nil
}

// queries returns the search for each sign that the service may have.
func (f *FailureSearch) queries(ctx context.Context, own string, message messageKeys) (map[sign]string, error) {
	keys, err := keysLike(ctx, f.Querier, f.Reader.Tenant, f.Within, own, func(key keyWords) bool { return clueOf(key) != noClue })
	if err != nil {
		return nil, err
	}
	const isOutgoing = "(kind = client || kind = producer)"
	conditions := map[sign][]string{
		errorWords:     {"event:name " + failureEvent.comparison() + " && event:name !~ " + strconv.Quote(denial.text)},
		exceptionEvent: {`event:name = "exception"`},
	}
	for _, key := range keys {
		c, s := clueOf(wordsOfKey(key)), errorWords
		if c == stateClue {
			s = stateWords
		}
		conditions[s] = append(conditions[s], c.condition(key))
	}
	requests := traffic.And(f.Requests, visibleSpans(ctx), f.exceptDismissed())
	succeeded := f.Profile.Outcome(derived.OutcomeOK)
	queries := map[sign]string{}
	for s, terms := range conditions {
		speaks := traffic.And(traffic.Or(terms...), succeeded, "!"+isOutgoing)
		queries[s] = fmt.Sprintf("{ %[1]s && %[3]s } || ({ %[1]s && %[4]s } >> { %[2]s && %[3]s })", requests, own, speaks, succeeded)
	}
	failures := func(outgoing bool) float64 {
		return totals(f.Totals).sum(func(k *rollups.Key) bool { return k.Role == derived.RoleNone && traffic.IsOutgoing(k) == outgoing }).Errors
	}
	const below = "{ %s && %s } >> { %s && %s && %s }"
	if failures(false) > 0 {
		queries[failedStep] = fmt.Sprintf(below, requests, succeeded, own, f.Profile.Failed(), "!"+isOutgoing)
	}
	if failures(true) > 0 {
		queries[failedCall] = fmt.Sprintf(below, requests, traffic.Or(succeeded, f.Profile.Outcome(derived.OutcomeRefused)), own, f.Profile.Failed(), isOutgoing)
	}
	if !f.hasRuns() {
		return queries, nil
	}
	runs := traffic.And(requests, "kind = consumer")
	for s, kinds := range map[sign]string{failedStep: "kind = internal", failedCall: isOutgoing} {
		// A step beside a run may count as a request of its own.
		if queries[s] == "" && (s == failedCall || totals(f.Totals).sum(func(k *rollups.Key) bool { return traffic.ClassOf(k) == derived.ClassRoot }).Errors == 0) {
			continue
		}
		beside := fmt.Sprintf("{ %s && %s } ~ { %s && %s && %s }", runs, succeeded, own, f.Profile.Failed(), kinds)
		if queries[s] != "" {
			beside = "(" + queries[s] + ") || (" + beside + ")"
		}
		queries[s] = beside
	}
	if len(message.id) > 0 {
		queries[rerun] = fmt.Sprintf("{ %[1]s } ~ { %[1]s && %[2]s }", traffic.And(runs, anyKey(message.id, "!= nil")), succeeded)
	}
	return queries, nil
}

// exceptDismissed returns the condition that keeps dismissed operations from filling the sample.
func (f *FailureSearch) exceptDismissed() string {
	var terms []string
	for _, d := range f.Rules.Dismissals {
		if d.Kind == string(HiddenFailures) && d.Service.Matches(f.Profile.Service.Name) {
			terms = append(terms, "span:operation !~ "+strconv.Quote(strings.ReplaceAll(regexp.QuoteMeta(string(d.Operation)), `\*`, ".*")))
		}
	}
	return traffic.And(terms...)
}
