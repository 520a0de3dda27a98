package clewapi

import (
	"context"
	"fmt"
	"net/http"
	"slices"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/analysis/genai"
	"github.com/clewtrace/clew/frontend/analysis/origin"
	"github.com/clewtrace/clew/frontend/analysis/request"
	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/internal/engine/errorkind"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/semconv"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// outcomesAnswer says how the spans of a trace have ended.
type outcomesAnswer struct {
	answer
	// Spans leaves out those that are ok, unless their status is error.
	Spans []endedSpan `json:"spans"`
	// Request is the span by which the trace is known, if that is not the root.
	Request *request.Summary `json:"request,omitempty"`
	// Origin is the ID of the span in which the failure of the request arises, or else the first failure. After a timeout,
	// that span need not have failed itself. It is omitted if no span has failed.
	Origin string `json:"origin,omitempty"`
	// OriginKind is the kind of that span in OTLP. Two spans of different kinds can have one ID.
	OriginKind int32 `json:"originKind,omitempty"`
	// Models is set if the trace may have spans of language models, so that its transcript is worth asking for.
	Models bool `json:"models,omitempty"`
}

type endedSpan struct {
	SpanID string `json:"spanId"`
	// Outcome is span:outcome, or what the tenant's rules make of it.
	Outcome derived.Outcome `json:"outcome"`
	// Code is span:code in words, such as "HTTP 404" or "gRPC UNAVAILABLE".
	Code string `json:"code,omitempty"`
	// Words is what a library or a proxy says about the outcome outside of the status and of exceptions, such as "the circuit
	// breaker refused the call (UO)".
	Words string `json:"words,omitempty"`
	// Cause is the type and the message of the root cause that the span's last exception wraps.
	Cause string `json:"cause,omitempty"`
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
	found = found.Unshare() // the client has its spans from Jaeger's or Tempo's API, with their IDs
	out.Models = genai.MayBeIn(found)
	overrules, err := a.overrulesOf(ctx, t, found, &out.answer)
	out.add(memory.Of(ctx), found, a.fe.Derived(t), overrules)
	return out, err
}

func (out *outcomesAnswer) add(account *memory.Account, t *trace.Trace, rules *derived.Rules, overrules traffic.Overrules) {
	all := make([]int32, len(t.Spans))
	for i := range all {
		all[i] = int32(i)
	}
	endingOf := overrules.InTrace(t)
	for i, s := range trace.DecodeSpans(t, all) {
		outcome, code := endingOf(i, s)
		if outcome != derived.OutcomeOK || s.Status().Code() == ptrace.StatusCodeError {
			said := spans.SaidBy(s)
			out.Spans = append(out.Spans, endedSpan{t.Spans[i].ID.String(), outcome, code.Label(), shortWords(said.Sentence()), shortWords(rootCauseOf(s))})
		}
	}
	if account.Keep(int64(len(t.Spans))*spans.TreeBytesPerSpan) != nil {
		out.addTruncation("there was not enough memory to find the request and the origin of a failure")
		return
	}
	tree := spans.TreeOf(t)
	chosen := request.InTrace(t, tree, rules, endingOf)
	out.Request = chosen.BelowRoot()
	if !slices.ContainsFunc(out.Spans, func(s endedSpan) bool { return s.Outcome == derived.OutcomeFailed }) {
		return
	}
	if account.Keep(int64(len(t.Spans))*origin.BytesPerSpan) != nil {
		out.addTruncation("there was not enough memory to find the origin of the failure")
		return
	}
	s := &t.Spans[origin.OfTree(t, tree, endingOf).OfRequest(chosen.Ended)]
	out.Origin = s.ID.String()
	out.OriginKind = s.Kind
}

// shortWords copies the beginning of a text. The span's details have all of it.
func shortWords(text string) string { return fmt.Sprintf("%.300s", text) }

func rootCauseOf(s ptrace.Span) string {
	stack := ""
	for _, e := range s.Events().All() {
		if v, ok := e.Attributes().Get(semconv.ExceptionStack); ok {
			stack = v.Str()
		}
	}
	return errorkind.RootCause(stack)
}

// overrulesWithin returns what the tenant's rules make of the outcomes of the spans that start in a time range, in some
// services or in all.
func (a *api) overrulesWithin(ctx context.Context, t tenant.ID, within storage.TimeRange, out *answer, services ...string) (traffic.Overrules, error) {
	overrules, err := traffic.OverrulesWithin(ctx, a.q, t, a.fe.Traffic(t), within, services)
	return overrules, out.unlessRefused(err, traffic.LacksOverrules)
}

// overrulesOf is overrulesWithin for the spans of a trace, in all environments.
func (a *api) overrulesOf(ctx context.Context, t tenant.ID, whole *trace.Trace, out *answer) (traffic.Overrules, error) {
	overrules, err := traffic.OverrulesOfTrace(frontend.AllEnvironments(ctx), a.q, t, a.fe.Traffic(t), whole)
	return overrules, out.unlessRefused(err, traffic.LacksOverrules)
}
