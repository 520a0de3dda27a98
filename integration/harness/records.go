package harness

import (
	"context"
	"time"

	collectorlogs "go.opentelemetry.io/proto/otlp/collector/logs/v1"
	commonpb "go.opentelemetry.io/proto/otlp/common/v1"
	logspb "go.opentelemetry.io/proto/otlp/logs/v1"
	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"

	"github.com/clewtrace/clew/storage/semconv"
)

// Records returns a warning for each span of push n. Its body is the span's ID.
func (tr *Traffic) Records(n int) *collectorlogs.ExportLogsServiceRequest {
	of := tr.Request(n).ResourceSpans[0]
	var records []*logspb.LogRecord
	for _, s := range of.ScopeSpans[0].Spans {
		records = append(records, &logspb.LogRecord{TraceId: s.TraceId, SpanId: s.SpanId, TimeUnixNano: s.StartTimeUnixNano,
			SeverityNumber: logspb.SeverityNumber_SEVERITY_NUMBER_WARN, Body: &commonpb.AnyValue{Value: &commonpb.AnyValue_BytesValue{BytesValue: s.SpanId}}})
	}
	return &collectorlogs.ExportLogsServiceRequest{ResourceLogs: []*logspb.ResourceLogs{{Resource: of.Resource, ScopeLogs: []*logspb.ScopeLogs{{LogRecords: records}}}}}
}

// PushRecords is Push for log records. They may arrive before their spans, but stay at most one push ahead, because
// only the records of existing traces can be checked.
func (tr *Traffic) PushRecords(ctx context.Context, pause time.Duration, export func(context.Context, *collectorlogs.ExportLogsServiceRequest) error) error {
	return tr.records.push(ctx, pause, func(n int) error {
		for tr.begun() < n && ctx.Err() == nil {
			time.Sleep(5 * time.Millisecond)
		}
		return export(ctx, tr.Records(n))
	})
}

func (tr *Traffic) begun() int {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	return len(tr.Acked)
}

// AckedRecords returns how many pushes of log records were acknowledged.
func (tr *Traffic) AckedRecords() int {
	_, acked := tr.records.Pushes()
	return acked
}

// OwedRecords is Owed for log records.
func (tr *Traffic) OwedRecords(k int) [Parts]bool { return tr.records.Owed(k) }

// JudgeRecords is Judge for the log records of a trace. A trace without spans shows none.
func JudgeRecords(owed [Parts]bool, spans []*tracepb.Span) Verdict {
	if len(spans) == 0 {
		return Verdict{}
	}
	var named []*tracepb.Span
	for _, s := range spans {
		for _, e := range s.Events {
			for _, a := range e.Attributes {
				if a.Key == semconv.LogBody {
					named = append(named, &tracepb.Span{SpanId: a.Value.GetBytesValue()})
				}
			}
		}
	}
	v := Judge(owed, named)
	return Verdict{LostRecords: v.Lost, DuplicatedRecords: v.Duplicated}
}

// SendRecords is Send for log records.
func (p *Process) SendRecords(ctx context.Context, req *collectorlogs.ExportLogsServiceRequest) error {
	_, err := collectorlogs.NewLogsServiceClient(p.conn).Export(ctx, req)
	return err
}
