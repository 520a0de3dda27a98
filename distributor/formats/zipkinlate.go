package formats

import (
	"bytes"
	"errors"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/plog"
	"go.opentelemetry.io/collector/pdata/ptrace"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/clewtrace/clew/distributor/lenient"
	"github.com/clewtrace/clew/storage/tenant/reasons"
)

// A late part has the tags or annotations that a client sends after their span has ended, without its name and its
// timestamp. Any start would make it another span. So it becomes a log record, which shows in its trace and counts nowhere.

// lateText is the body of the log record that stands for a late part.
const lateText = "Late part of a Zipkin span"

// LateParts has the late parts of a request in two forms, which are both OTLP requests. They are empty if there is none.
type LateParts struct{ Spans, Records []byte }

// TakeLateParts splits the translation of a Zipkin request into its late parts and its other spans. It decodes one
// resource at a time.
func TakeLateParts(otlp []byte, report *lenient.Report) (others []byte, late LateParts, err error) {
	if !bytes.Contains(otlp, []byte(noStart)) {
		return otlp, late, nil
	}
	for len(otlp) > 0 && err == nil {
		_, _, size := protowire.ConsumeField(otlp)
		if size < 0 {
			return nil, late, protowire.ParseError(size)
		}
		resource := otlp[:size]
		if otlp = otlp[size:]; bytes.Contains(resource, []byte(noStart)) {
			resource, err = late.takeFrom(resource, report)
		}
		others = append(others, resource...)
	}
	return others, late, err
}

// takeFrom returns a request with one resource without its late parts.
func (l *LateParts) takeFrom(otlp []byte, report *lenient.Report) ([]byte, error) {
	others, err := new(ptrace.ProtoUnmarshaler).UnmarshalTraces(otlp)
	if err != nil {
		return nil, err
	}
	parts := ptrace.NewTraces()
	others.CopyTo(parts)
	for _, ss := range parts.ResourceSpans().At(0).ScopeSpans().All() {
		ss.Spans().RemoveIf(func(s ptrace.Span) bool { return !isLatePart(s) })
	}
	if parts.SpanCount() == 0 {
		return otlp, nil
	}
	for _, ss := range others.ResourceSpans().At(0).ScopeSpans().All() {
		ss.Spans().RemoveIf(isLatePart)
	}
	spans, spansErr := new(ptrace.ProtoMarshaler).MarshalTraces(parts)
	records, recordsErr := new(plog.ProtoMarshaler).MarshalLogs(recordsOf(parts.ResourceSpans().At(0), report))
	l.Spans, l.Records = append(l.Spans, spans...), append(l.Records, records...)
	otlp, err = new(ptrace.ProtoMarshaler).MarshalTraces(others)
	return otlp, errors.Join(err, spansErr, recordsErr)
}

func isLatePart(s ptrace.Span) bool {
	_, isUndated := s.Attributes().Get(noStart)
	return isUndated && s.Name() == ""
}

// recordsOf converts and reports some late parts. It takes their attributes.
func recordsOf(parts ptrace.ResourceSpans, report *lenient.Report) plog.Logs {
	logs := plog.NewLogs()
	source := logs.ResourceLogs().AppendEmpty()
	parts.Resource().CopyTo(source.Resource())
	for _, ss := range parts.ScopeSpans().All() {
		scope := source.ScopeLogs().AppendEmpty()
		ss.Scope().CopyTo(scope.Scope())
		for _, s := range ss.Spans().All() {
			report.Add(reasons.NoTimestamp, "a part of span %s has no name either", s.SpanID())
			appendRecords(scope.LogRecords(), s)
		}
	}
	return logs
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
