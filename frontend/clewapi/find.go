package clewapi

import (
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/pasted"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// maxPastedBytes is large enough for a Grafana URL or a log line.
const maxPastedBytes = 8 << 10

// longestURLSearch is the longest time range in which find also looks inside URLs. No index knows their parts, so that
// reads all of them. It is a day, with room for the clock of a client.
const longestURLSearch = 25 * time.Hour

// findAnswer lists the traces that match pasted text.
type findAnswer struct {
	traceList
	// Value is the value that found the traces or, if there are none, the first value that was tried.
	Value string `json:"value"`
	// Query is the equivalent TraceQL query.
	Query string `json:"query"`
	// TraceID is set if the text names a stored trace, in any time range. That trace comes first in
	// the list.
	TraceID string `json:"traceId,omitempty"`
	// URLQuery is TraceQL for the spans that have the value inside their URL. It is set if those were not searched,
	// because other spans have matched or the time range is longer than a day.
	URLQuery string `json:"urlQuery,omitempty"`
}

// find searches for pasted text. It looks up a trace ID directly. Otherwise it tries each interpretation
// of the text within the time range, until one matches.
func (a *api) find(r *http.Request, t tenant.ID) (answerer, error) {
	ctx, v := r.Context(), r.URL.Query()
	text := v.Get("text")
	if len(text) > maxPastedBytes {
		return nil, frontend.BadParam("text", "has %d bytes: want %d at most; paste the ID alone", len(text), maxPastedBytes)
	}
	read := pasted.Read(text)
	if len(read.Conditions) == 0 {
		return nil, frontend.BadParam("text", "is required: the ID of a trace or a span, or the value of an attribute")
	}
	list, err := a.listRequest(v, t)
	if err != nil {
		return nil, err
	}
	out := &findAnswer{Keys: []foundKey{}, Value: read.Conditions[0].Value, Query: "{ " + read.Conditions[0].String() + " }"}
	named, err := a.firstStored(ctx, t, read.Traces, &out.answer)
	if err != nil {
		return nil, err
	}
	for i := 0; i < len(read.Conditions) && len(out.Traces) == 0 && (named == nil || read.Unsure); i++ {
		h := &read.Conditions[i]
		if err := a.listTraces(ctx, t, list, []string{h.String()}, &out.traceList); err != nil {
			return nil, err
		}
		if len(out.Traces) > 0 {
			out.Value, out.Query = h.Value, "{ "+h.String()+" }"
		}
	}
	if named == nil && len(out.Traces) == 0 {
		if named, err = a.byLowerHalf(ctx, t, read.Traces, list.within, &out.answer); err != nil {
			return nil, err
		}
	}
	if named == nil {
		if err := a.findInURLs(ctx, t, list, &read, out); err != nil {
			return nil, err
		}
	}
	restrictQuery(ctx, &out.Query)
	restrictQuery(ctx, &out.URLQuery)
	if named != nil {
		out.putFirst(named, read.Spans, list.limit)
	}
	return out, a.addOutcomes(ctx, t, list, &out.traceList)
}

// findInURLs is the last resort of find. If it does not search, it sets out.URLQuery.
func (a *api) findInURLs(ctx context.Context, t tenant.ID, list listRequest, read *pasted.Readings, out *findAnswer) error {
	value, condition := read.InURL()
	if condition == "" {
		return nil
	}
	end := min(list.within.End, uint64(time.Now().UnixNano())) // an open range ends in the future
	if len(out.Traces) > 0 || end > list.within.Start+uint64(longestURLSearch) {
		out.URLQuery = filterOf(condition)
		return nil
	}
	if err := a.listTraces(ctx, t, list, []string{condition}, &out.traceList); err != nil {
		return out.unlessRefused(err, "URLs were not searched")
	}
	if len(out.Traces) > 0 {
		out.Value, out.Query = value, filterOf(condition)
	}
	return nil
}

// putFirst adds the trace that the text names, with the span that it names if the trace has it.
func (f *findAnswer) putFirst(t *trace.Trace, spans []trace.SpanID, limit int) {
	sum := storage.Summarize(t)
	first := listedTraceOf(&sum)
	if s := firstSpan(t, spans); s != nil {
		first.Match = &listedSpan{SpanID: s.ID.String(), Service: t.Service(s), Name: s.Name(), Start: listedTime(s.Start),
			Duration: listedDuration(s.Start, s.End), Of: 1, Found: []foundValue{{"span:id", s.ID.String()}}}
	}
	if len(f.Traces) == 0 {
		f.Value, f.Query = first.TraceID, `{ trace:id = "`+first.TraceID+`" }`
	}
	others := slices.DeleteFunc(f.Traces, func(o listedTrace) bool { return o.TraceID == first.TraceID })
	f.TraceID, f.More = first.TraceID, f.More || len(others) >= limit
	f.Traces = append([]listedTrace{first}, others[:min(len(others), limit-1)]...)
}
