package formats

import (
	"cmp"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/plog"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/distributor/lenient"
	"github.com/clewtrace/clew/storage/tenant/reasons"
)

// Zipkin allows spans without a time, such as the tags that are sent after a span has ended. A start from the clock or
// from the rest of the request would make another span of each retry and of each late part, and the start 0 would stretch
// the trace back to 1970. So such a span becomes a log record, which shows in its trace and changes no count.

// noStart marks spans that came without a time, as the Collector does.
const noStart = "otel.zipkin.absentField.startTime"

// undatedText is the body of the log record that stands for a span.
const undatedText = "Zipkin span without a timestamp"

// dateSpans moves the spans that start at 0 to their first annotation. It moves those without one to report.Records, and
// also those without a name, which are late parts of another span.
func dateSpans(td ptrace.Traces, report *lenient.Report) error {
	logs := plog.NewLogs()
	for _, rs := range td.ResourceSpans().All() {
		for _, ss := range rs.ScopeSpans().All() {
			records := plog.NewLogRecordSlice()
			ss.Spans().RemoveIf(func(s ptrace.Span) bool {
				if s.StartTimestamp() != 0 || dateByAnnotation(s) {
					return false
				}
				report.Add(reasons.NoTimestamp, "span %s counts nowhere, and can show only as a log record of its trace", s.SpanID())
				appendRecords(records, s)
				return true
			})
			if records.Len() > 0 {
				source := logs.ResourceLogs().AppendEmpty()
				rs.Resource().CopyTo(source.Resource())
				scope := source.ScopeLogs().AppendEmpty()
				ss.Scope().CopyTo(scope.Scope())
				records.MoveAndAppendTo(scope.LogRecords())
			}
		}
	}
	encoded, err := new(plog.ProtoMarshaler).MarshalLogs(logs)
	report.Records = append(report.Records, encoded...)
	return err
}

// dateByAnnotation gives a start to a span that starts at 0, if it can, and keeps its duration.
func dateByAnnotation(s ptrace.Span) (dated bool) {
	start := firstAnnotation(s)
	if start == 0 || s.Name() == "" {
		return false
	}
	if _, marked := s.Attributes().Get(noStart); !marked {
		s.Attributes().PutBool(noStart, true)
	}
	s.SetStartTimestamp(start)
	s.SetEndTimestamp(start + s.EndTimestamp())
	return true
}

// firstAnnotation returns the earliest time of a span's events, or 0.
func firstAnnotation(s ptrace.Span) (first pcommon.Timestamp) {
	for _, e := range s.Events().All() {
		first = min(cmp.Or(first, e.Timestamp()), cmp.Or(e.Timestamp(), first))
	}
	return first
}

// appendRecords appends a record for a span that starts at 0, and one for each of its events. It takes their attributes.
func appendRecords(to plog.LogRecordSlice, s ptrace.Span) {
	add := func(text string, at pcommon.Timestamp, attributes pcommon.Map) plog.LogRecord {
		r := to.AppendEmpty()
		r.SetTraceID(s.TraceID())
		r.SetSpanID(s.SpanID())
		r.SetTimestamp(at)
		r.Body().SetStr(text)
		attributes.MoveTo(r.Attributes())
		return r
	}
	r := add(undatedText, firstAnnotation(s), s.Attributes())
	tags := r.Attributes()
	tags.Remove(noStart)
	if s.Name() != "" {
		tags.PutStr("zipkin.name", s.Name())
	}
	if s.Kind() != ptrace.SpanKindUnspecified {
		tags.PutStr("zipkin.kind", s.Kind().String())
	}
	if !s.ParentSpanID().IsEmpty() {
		tags.PutStr("zipkin.parent_id", s.ParentSpanID().String())
	}
	if s.EndTimestamp() != 0 {
		tags.PutInt("zipkin.duration_us", int64(s.EndTimestamp()/1000))
	}
	if s.Status().Code() == ptrace.StatusCodeError {
		r.SetSeverityNumber(plog.SeverityNumberError)
	}
	if message := s.Status().Message(); message != "" {
		tags.PutStr(errorTag, message)
	}
	for _, e := range s.Events().All() {
		add(e.Name(), e.Timestamp(), e.Attributes())
	}
}

func eachSpan(td ptrace.Traces, visit func(ptrace.Span)) {
	for _, rs := range td.ResourceSpans().All() {
		for _, ss := range rs.ScopeSpans().All() {
			for _, s := range ss.Spans().All() {
				visit(s)
			}
		}
	}
}
