package clewapi

import (
	"context"
	"math"
	"net/http"
	"slices"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/analysis/traffic"
	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

const lacksOverrules = "the outcomes are not those of limits.metrics.outcomes"

// outcomesAnswer says how the spans of a trace have ended.
type outcomesAnswer struct {
	answer
	// Spans leaves out those that are ok, unless their status is error.
	Spans []endedSpan `json:"spans"`
}

type endedSpan struct {
	SpanID string `json:"spanId"`
	// Outcome is span:outcome, or what the tenant's rules make of it.
	Outcome derived.Outcome `json:"outcome"`
	// Code is span:code in words, such as "HTTP 404" or "gRPC UNAVAILABLE".
	Code string `json:"code,omitempty"`
}

// outcomes lets a client that has the spans of a trace show their outcomes, without knowing any library.
func (a *api) outcomes(r *http.Request, t tenant.ID) (answerer, error) {
	ctx := frontend.AllEnvironments(r.Context())
	text := r.URL.Query().Get("trace")
	id, err := trace.ParseID(text)
	if err != nil {
		return nil, frontend.BadParam("trace", "%.80q: want a trace ID in hexadecimal digits", text)
	}
	out := &outcomesAnswer{Spans: []endedSpan{}}
	found, err := a.firstStored(ctx, t, []trace.ID{id}, &out.answer)
	if err != nil {
		return nil, err
	}
	if found == nil {
		return nil, frontend.NotFoundError(&out.completeness)
	}
	var services []string
	for i := range found.Resources {
		services = append(services, found.Resources[i].Service)
	}
	slices.Sort(services)
	start, end := found.Bounds()
	overrules, err := a.overrules(ctx, t, storage.TimeRange{Start: start, End: end}, slices.Compact(services), &out.answer)
	out.add(found, a.fe.Derived(t), overrules)
	return out, err
}

func (out *outcomesAnswer) add(t *trace.Trace, rules *derived.Rules, overrules traffic.Overrules) {
	all := make([]int32, len(t.Spans))
	for i := range all {
		all[i] = int32(i)
	}
	endings := derived.EndingsOf(rules, t)
	for i, s := range trace.DecodeSpans(t, all) {
		facts := endings.Of(i, s)
		outcome := overrules.Of(t.Service(&t.Spans[i]), derived.SpanOperation(rules, s), facts.Outcome(), facts.Code())
		if outcome != derived.OutcomeOK || s.Status().Code() == ptrace.StatusCodeError {
			out.Spans = append(out.Spans, endedSpan{t.Spans[i].ID.String(), outcome, facts.Code().Label()})
		}
	}
}

// overrules returns what the tenant's rules change in the spans of some services that start within a time.
func (a *api) overrules(ctx context.Context, t tenant.ID, within storage.TimeRange, services []string, out *answer) (traffic.Overrules, error) {
	minuteOf := func(nanos uint64) rollups.Minute { return rollups.Of(time.Unix(0, int64(min(nanos, math.MaxInt64)))) }
	reader := traffic.NewReader(a.q, a.fe.Traffic(t), minuteOf(within.Start), minuteOf(within.End)+1)
	found, err := reader.Overrules(ctx, t, services...)
	return found, out.unlessRefused(err, lacksOverrules)
}
