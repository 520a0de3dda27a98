package clewapi

import (
	"context"
	"net/http"
	"time"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/analysis/genai"
	"github.com/clewtrace/clew/frontend/analysis/llm"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/frontend/pasted"
	"github.com/clewtrace/clew/frontend/records"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

const (
	defaultLLMRows, maxLLMRows = 100, 1000
	defaultLLMText, maxLLMText = 100_000, 1 << 30
	// conversationMargin is how far beyond the time range the traces of a conversation are searched for.
	conversationMargin = 24 * time.Hour
)

type llmOverviewAnswer struct {
	*answer
	*llm.Overview
}

type llmTranscriptAnswer struct {
	*answer
	*llm.Transcript
}

type llmExistsAnswer struct {
	*answer
	Exists bool `json:"exists"`
}

// languageModels returns the transcript of a trace or a conversation, or else the usage in a time range.
func (a *api) languageModels(r *http.Request, t tenant.ID) (answerer, error) {
	ctx, v, out := r.Context(), r.URL.Query(), &answer{}
	start, end, err := a.timeRange(v)
	if err != nil {
		return nil, err
	}
	exists, err := frontend.BoolParam(v, "exists")
	if err != nil {
		return nil, err
	}
	limits := llm.Limits{Traces: a.cfg.LLM.MaxTraces, Bytes: int(a.cfg.LLM.MaxBytes)}
	if limits.TextBytes, err = numberParam(v, "text_bytes", defaultLLMText, maxLLMText); err != nil {
		return nil, err
	}
	longest, maxTraces := a.fe.SearchLimits(t)
	source := llm.Source{Prices: a.fe.Prices(), Reader: &genai.Reader{Tenant: t, Rules: a.fe.Derived(t), MaxTraces: maxTraces, MaxSpans: a.cfg.LLM.MaxSpans, OnRead: out.addCompleteness, Querier: a.q}}
	source.OverrulesOf = func(whole *trace.Trace) (traffic.Overrules, error) { return a.overrulesOf(ctx, t, whole, out) }

	switch text, conversation := v.Get("trace"), v.Get("conversation"); {
	case text != "" && conversation != "":
		return nil, frontend.BadParam("conversation", "cannot be combined with trace")
	case text != "":
		found, err := a.traceTranscript(records.With(ctx), source, text, limits, out)
		return transcriptAnswer(out, found, err)
	case conversation != "":
		start, end = widen(start, end, conversationMargin, longest)
		found, err := source.Conversation(records.With(ctx), conversation, start, end, limits)
		return transcriptAnswer(out, found, err)
	case exists:
		if longest > 0 && end.Sub(start) > longest {
			start = end.Add(-longest)
		}
		found, err := source.Exists(ctx, start, end)
		return llmExistsAnswer{out, found}, err
	}
	w, _, err := a.window(v, t, 0)
	if err != nil {
		return nil, err
	}
	req := llm.OverviewRequest{Start: w.From.Time(), End: w.To.Time()}
	for i, name := range llm.Dimensions {
		req.Only[i] = v.Get(name)
	}
	if req.Rows, err = numberParam(v, "rows", defaultLLMRows, maxLLMRows); err != nil {
		return nil, err
	}
	if source.Overrules, err = a.overrulesWithin(ctx, t, rangeOf(req.Start, req.End), out); err != nil {
		return nil, err
	}
	found, err := source.Overview(ctx, req)
	if err != nil {
		return nil, err
	}
	out.addTruncation(found.Cut...)
	return llmOverviewAnswer{out, found}, nil
}

func transcriptAnswer(out *answer, found *llm.Transcript, err error) (answerer, error) {
	if err != nil {
		return nil, err
	}
	out.addTruncation(found.Cut...)
	return llmTranscriptAnswer{out, found}, nil
}

func (a *api) traceTranscript(ctx context.Context, source llm.Source, text string, limits llm.Limits, out *answer) (*llm.Transcript, error) {
	ids := pasted.Read(text).Traces
	if len(ids) == 0 {
		return nil, frontend.BadParam("trace", "%.80q: want a trace ID in hexadecimal digits", text)
	}
	whole, err := a.firstStored(ctx, source.Tenant, ids, out)
	if err != nil {
		return nil, err
	}
	if whole == nil {
		return nil, frontend.NotFoundError(&out.completeness)
	}
	return source.Trace(ctx, whole, limits)
}

// widen adds a margin to both ends of a range, or less if the range would become longer than longest.
func widen(start, end time.Time, margin, longest time.Duration) (time.Time, time.Time) {
	if longest > 0 {
		margin = min(margin, max(0, longest-end.Sub(start))/2)
	}
	return start.Add(-margin), end.Add(margin)
}
