package errorgroups

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/analysis/traffic"
	"github.com/clewtrace/clew/engine/errorcount"
	"github.com/clewtrace/clew/engine/errorkind"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/query/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace"
)

// selected lists the span fields to select. Search results name them without their scope.
const selected = `status, statusMessage, kind, span:operation, span:weight, span.http.response.status_code, span.http.status_code,
	span.error.type, resource.service.name, resource.service.version,
	event:name, event.exception.type, event.exception.message, event.exception.stacktrace,
	span.code.function.name, span.code.function, span.code.namespace, span.code.file.path, span.code.filepath`

// span is a span that failed or has exceptions. Its strings point into the query's memory.
type span struct {
	errorcount.Span
	trace  trace.ID
	id     trace.SpanID
	failed bool
	// unpaired is set if some exceptions lack a field that others have. A search result does not show
	// which exception each value belongs to.
	unpaired bool
}

func spanOf(id trace.ID, m *traceql.SpanMatch) span {
	s := span{trace: id, id: m.ID}
	s.Start, s.Operation = m.Start, m.Name
	failure := ptrace.NewSpan() // has the fields that decide whether the span has failed
	var statuses [len(traffic.HTTPStatusKeys)]traceql.Value
	var events, types, messages, stacks int
	next := func(n *int) *errorkind.Exception {
		if *n++; *n > len(s.Exceptions) {
			s.Exceptions = append(s.Exceptions, errorkind.Exception{})
		}
		return &s.Exceptions[*n-1]
	}
	for i := range m.Attributes {
		switch v := &m.Attributes[i].Value; m.Attributes[i].Name {
		case "status":
			failure.Status().SetCode(ptrace.StatusCode(v.N))
		case "kind":
			failure.SetKind(ptrace.SpanKind(v.N))
		case "span:weight":
			s.Extra = max(v.F-1, 0)
		case "span:operation":
			s.Operation = v.S
		case traffic.HTTPStatusKeys[0]:
			statuses[0] = *v
		case traffic.HTTPStatusKeys[1]:
			statuses[1] = *v
		case "statusMessage":
			s.StatusMessage = v.S
		case "error.type":
			s.ErrorType = *v
		case "service.name":
			s.Service = v.S
		case "service.version":
			s.Version = v.Text()
		case "event:name":
			if v.S == "exception" {
				events++
			}
		case "exception.type":
			next(&types).Type = v.S
		case "exception.message":
			next(&messages).Message = v.S
		case "exception.stacktrace":
			next(&stacks).Stack = v.S
		default:
			if n := slices.Index(errorkind.CodeKeys[:], m.Attributes[i].Name); n >= 0 {
				s.Code[n] = v.S
			}
		}
	}
	s.failed = traffic.HasFailed(failure)
	for i, key := range traffic.HTTPStatusKeys {
		if !s.failed && statuses[i].Type != traceql.Nil {
			failure.Attributes().PutStr(key, statuses[i].Text())
			if s.failed = traffic.HasFailed(failure); s.failed {
				s.HTTPStatus, s.HTTPKey = statuses[i], key
			}
		}
	}
	if types+messages == 0 {
		s.Exceptions = nil
		return s
	}
	s.unpaired = slices.ContainsFunc([]int{types, messages, stacks}, func(n int) bool { return n > 0 && n < max(events, len(s.Exceptions)) })
	return s
}

// attributeBytes estimates the memory of a span field, excluding its text, in the search result and in
// this package.
const attributeBytes = 200

// page holds the errors from one search.
type page struct {
	spans []span
	// bytes estimates the page's memory, and traces is its number of traces.
	bytes, traces int
	// next is the key at which the next page starts, or nil on the last page.
	next *traceql.Key
	// truncated names the query limit that ended the page, if any.
	truncated string
	// skipped counts the spans beyond bounds.spansOfTrace.
	skipped int
}

// read returns the errors of the newest traces that follow the key after and have spans that match where.
func (f *finder) read(ctx context.Context, where string, within storage.TimeRange, after *traceql.Key, traces int) (*page, error) {
	found, err := f.search(ctx, fmt.Sprintf("{ %s } | select(%s)", where, selected), within, after, traces)
	if err != nil {
		return nil, err
	}
	p := &page{traces: len(found.Traces), next: found.Next, truncated: found.Truncated}
	var spans []span
	for i := range found.Traces {
		for _, set := range found.Traces[i].Spansets {
			p.skipped += set.Matched - len(set.Spans)
			for k := range set.Spans {
				spans = append(spans, spanOf(found.Traces[i].ID, &set.Spans[k]))
				for a := range set.Spans[k].Attributes {
					p.bytes += attributeBytes + len(set.Spans[k].Attributes[a].Value.S)
				}
			}
		}
	}
	if err := f.pair(ctx, spans); err != nil {
		return nil, err
	}
	p.spans = slices.DeleteFunc(spans, func(s span) bool { return len(s.Exceptions) == 0 && !s.failed })
	return p, nil
}

// search runs a TraceQL search. If the result exceeds the memory limit, it retries with fewer traces.
func (f *finder) search(ctx context.Context, text string, within storage.TimeRange, after *traceql.Key, traces int) (*traceql.SearchAnswer, error) {
	query, err := traceql.Parse(text)
	if err != nil {
		return nil, fmt.Errorf("make the query for errors: %w", err)
	}
	if f.MaxTraces > 0 {
		traces = min(traces, f.MaxTraces)
	}
	for ; ; traces /= 4 {
		found, err := f.q.SearchTraceQL(ctx, f.tenant, &traceql.SearchRequest{Query: query, Start: within.Start, End: within.End, Limit: traces, SpansPerSpanset: f.spansOfTrace, After: after})
		if err == nil {
			f.addCompleteness(&found.Completeness.Completeness)
		}
		if traces < 4 || !errors.As(err, new(*traceql.MemoryError)) {
			return found, err
		}
	}
}

// pair reads the exceptions of unpaired spans from their full traces, one trace at a time.
func (f *finder) pair(ctx context.Context, spans []span) error {
	var whole *trace.Trace
	release := func() {} // releases the memory of whole
	defer func() { release() }()
	for i := range spans {
		s := &spans[i]
		if s.unpaired && (whole == nil || whole.ID != s.trace) && f.wholeTraces > 0 {
			f.wholeTraces--
			release()
			step, done := memory.Step(ctx)
			release = done
			t, c, err := f.q.Trace(step, f.tenant, s.trace, storage.TimeRange{})
			if err != nil {
				return err
			}
			whole = t
			f.addCompleteness(&c)
		}
		if s.unpaired && whole != nil && whole.ID == s.trace {
			s.pairBy(whole)
		}
	}
	return nil
}

func (s *span) pairBy(t *trace.Trace) {
	at := slices.IndexFunc(t.Spans, func(o trace.Span) bool { return o.ID == s.id && o.Start == s.Start })
	if at < 0 {
		return
	}
	one := trace.Trace{Resources: []trace.Resource{{End: 1}}, Scopes: []trace.Scope{{End: 1}}, Spans: t.Spans[at : at+1]}
	data, err := (&ptrace.ProtoUnmarshaler{}).UnmarshalTraces(one.Wire())
	if err != nil {
		return // the span stays unpaired, and the response reports that
	}
	s.Exceptions, s.unpaired = nil, false
	for _, event := range data.ResourceSpans().At(0).ScopeSpans().At(0).Spans().At(0).Events().All() {
		text := func(name string) (string, bool) {
			v, ok := event.Attributes().Get(name)
			if !ok || v.Type() != pcommon.ValueTypeStr {
				return "", ok
			}
			return v.Str(), true
		}
		typ, typed := text("exception.type")
		message, told := text("exception.message")
		if stack, _ := text("exception.stacktrace"); typed || told {
			s.Exceptions = append(s.Exceptions, errorkind.Exception{Type: typ, Message: message, Stack: stack})
		}
	}
}
