package formats

import (
	"bytes"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/plog"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/distributor/lenient"
	"github.com/clewtrace/clew/storage/tenant/reasons"
)

// A late part has the tags or annotations that a client sends after their span has ended, without its name and its
// timestamp. Any start would make it another span. So it becomes a log record, which shows in its trace and counts nowhere.

// lateText is the body of the log record that stands for a late part.
const lateText = "Late part of a Zipkin span"

// TakeLateParts splits the translation of a Zipkin request into its late parts, as a request with log records, and its
// other spans. records is nil if it has no late part.
func TakeLateParts(otlp []byte, report *lenient.Report) (spans, records []byte, err error) {
	if !bytes.Contains(otlp, []byte(noStart)) {
		return otlp, nil, nil
	}
	td, err := new(ptrace.ProtoUnmarshaler).UnmarshalTraces(otlp)
	if err != nil {
		return nil, nil, err
	}
	logs := plog.NewLogs()
	for _, rs := range td.ResourceSpans().All() {
		for _, ss := range rs.ScopeSpans().All() {
			if taken := takeFrom(ss.Spans(), report); taken.Len() > 0 {
				source := logs.ResourceLogs().AppendEmpty()
				rs.Resource().CopyTo(source.Resource())
				scope := source.ScopeLogs().AppendEmpty()
				ss.Scope().CopyTo(scope.Scope())
				taken.MoveAndAppendTo(scope.LogRecords())
			}
		}
	}
	if logs.LogRecordCount() == 0 {
		return otlp, nil, nil
	}
	if spans, err = new(ptrace.ProtoMarshaler).MarshalTraces(td); err == nil {
		records, err = new(plog.ProtoMarshaler).MarshalLogs(logs)
	}
	return spans, records, err
}

func takeFrom(spans ptrace.SpanSlice, report *lenient.Report) plog.LogRecordSlice {
	records := plog.NewLogRecordSlice()
	spans.RemoveIf(func(s ptrace.Span) bool {
		if _, isUndated := s.Attributes().Get(noStart); !isUndated || s.Name() != "" {
			return false
		}
		report.Add(reasons.NoTimestamp, "a part of span %s has no name either", s.SpanID())
		appendRecords(records, s)
		return true
	})
	return records
}

// appendRecords appends a record for a late part, and one for each of its events. It takes their attributes.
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
	r := add(lateText, firstAnnotation(s), s.Attributes())
	tags := r.Attributes()
	tags.Remove(noStart)
	if s.Kind() != ptrace.SpanKindUnspecified {
		tags.PutStr("zipkin.kind", s.Kind().String())
	}
	if !s.ParentSpanID().IsEmpty() {
		tags.PutStr("zipkin.parent_id", s.ParentSpanID().String())
	}
	if took := s.EndTimestamp() - s.StartTimestamp(); took != 0 {
		tags.PutInt("zipkin.duration_us", int64(took/1000))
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
