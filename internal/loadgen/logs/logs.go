// Package logs makes up the log records that the simulated services write. They follow from the spans alone, so the
// spans are the same with and without them, and a repeated request gives the same records.
package logs

import (
	"encoding/json"
	"fmt"
	"strings"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/plog"
	"go.opentelemetry.io/collector/pdata/ptrace"
)

const inputMessages = "gen_ai.input.messages"

// Of returns an encoded ExportLogsServiceRequest for the spans of an encoded request, and its number of records. A
// tenant with the default settings keeps all of them.
func Of(request []byte) (body []byte, records int, err error) {
	request, err = prune(request, toSpans)
	if err != nil {
		return nil, 0, fmt.Errorf("decode generated spans: %w", err)
	}
	return recordsOf(request)
}

func recordsOf(request []byte) (body []byte, records int, err error) {
	traces, err := new(ptrace.ProtoUnmarshaler).UnmarshalTraces(request)
	if err != nil {
		return nil, 0, fmt.Errorf("decode generated spans: %w", err)
	}
	logs := plog.NewLogs()
	for _, from := range traces.ResourceSpans().All() {
		to := plog.NewScopeLogs()
		for _, scope := range from.ScopeSpans().All() {
			for _, s := range scope.Spans().All() {
				writer{s, to.LogRecords()}.write()
			}
		}
		if to.LogRecords().Len() > 0 {
			resource := logs.ResourceLogs().AppendEmpty()
			from.Resource().CopyTo(resource.Resource())
			to.Scope().SetName("app")
			to.MoveTo(resource.ScopeLogs().AppendEmpty())
		}
	}
	body, err = new(plog.ProtoMarshaler).MarshalLogs(logs)
	return body, logs.LogRecordCount(), err
}

// writer adds the records of one span.
type writer struct {
	span ptrace.Span
	to   plog.LogRecordSlice
}

func (w writer) write() {
	hasException := false
	for _, event := range w.span.Events().All() {
		switch event.Name() {
		case "exception": // as an error handler logs it, in addition
			hasException = true
			event.Attributes().CopyTo(w.add(event.Timestamp(), plog.SeverityNumberError, "Unhandled exception in "+w.span.Name()).Attributes())
		case "model.fallback":
			w.fallback(event)
		case "index.slow":
			event.Attributes().CopyTo(w.add(event.Timestamp(), plog.SeverityNumberWarn, "Slow answer from the search index").Attributes())
		}
	}
	if w.span.Status().Code() == ptrace.StatusCodeError && !hasException {
		w.failure()
	}
	if w.text(inputMessages) != "" {
		w.messages()
	}
}

func (w writer) add(at pcommon.Timestamp, severity plog.SeverityNumber, text string) plog.LogRecord {
	r := w.to.AppendEmpty()
	r.SetTraceID(w.span.TraceID())
	r.SetSpanID(w.span.SpanID())
	r.SetTimestamp(at)
	r.SetSeverityNumber(severity)
	r.SetSeverityText(strings.ToUpper(severity.String()))
	if text != "" {
		r.Body().SetStr(text)
	}
	return r
}

func (w writer) text(attribute string) string {
	v, ok := w.span.Attributes().Get(attribute)
	if !ok {
		return ""
	}
	return v.AsString()
}

func putException(r plog.LogRecord, typ, message, stack string) {
	r.Attributes().PutStr("exception.type", typ)
	r.Attributes().PutStr("exception.message", message)
	r.Attributes().PutStr("exception.stacktrace", stack)
}

// fallback logs an exception that the service copes with.
func (w writer) fallback(event ptrace.SpanEvent) {
	reason, ok := event.Attributes().Get("reason")
	if !ok || reason.Str() != "timeout" {
		return
	}
	const message = "the ranking model did not answer in time"
	r := w.add(event.Timestamp(), plog.SeverityNumberWarn, "Showing the best sellers instead")
	putException(r, "TimeoutError", message, pythonStack("recommendation/model.py", "rank", "TimeoutError: "+message))
}

// failure logs a span that has failed without an exception. The exception of a call to a model is only in the log.
func (w writer) failure() {
	r := w.add(w.span.EndTimestamp(), plog.SeverityNumberWarn, "")
	if w.text("gen_ai.request.model") != "" {
		message := w.span.Status().Message()
		r.SetEventName("gen_ai.client.operation.exception")
		putException(r, "RateLimitError", message, pythonStack("assistant/agent.py", "ask_model", "RateLimitError: "+message))
		return
	}
	body := r.Body().SetEmptyMap()
	body.PutStr("message", "Call failed")
	call := body.PutEmptyMap("call")
	call.PutStr("operation", w.span.Name())
	call.PutStr("error", w.text("error.type"))
	call.PutInt("took_ms", w.span.EndTimestamp().AsTime().Sub(w.span.StartTimestamp().AsTime()).Milliseconds())
}

func pythonStack(file, function, last string) string {
	return fmt.Sprintf("Traceback (most recent call last):\n  File \"/app/server.py\", line 58, in handle\n  File \"/app/%s\", line 112, in %s\n%s", file, function, last)
}

// messages logs the messages of a call to a model. They stay on the span, for servers that keep no records.
func (w writer) messages() {
	r := w.add(w.span.EndTimestamp(), plog.SeverityNumberInfo, "")
	r.SetEventName("gen_ai.client.inference.operation.details")
	for _, key := range []string{"gen_ai.system_instructions", inputMessages, "gen_ai.output.messages"} {
		var messages any
		if json.Unmarshal([]byte(w.text(key)), &messages) == nil {
			_ = r.Attributes().PutEmpty(key).FromRaw(messages) // it takes all that JSON can be
		}
	}
}
