package distributor

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	collectorlogs "go.opentelemetry.io/proto/otlp/collector/logs/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/clewtrace/clew/distributor/lenient"
	"github.com/clewtrace/clew/distributor/otlpjson"
	"github.com/clewtrace/clew/distributor/otlpwire"
	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/storage/record"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
	"github.com/clewtrace/clew/storage/tenant/reasons"
)

// Log records take the path of spans, as a push to their tenant's companion. This file has what differs.

const (
	logsPath        = "/v1/logs"
	logsServiceName = "opentelemetry.proto.collector.logs.v1.LogsService"
)

// signal is what an OTLP request carries.
type signal struct {
	storedIn func(tenant.ID) tenant.ID
	ofJSON   translation
	response func(*Outcome) proto.Message
	// hasLateParts is set for the spans of Zipkin, which are translated to OTLP.
	hasLateParts bool
}

var (
	spansSignal  = &signal{storedIn: func(id tenant.ID) tenant.ID { return id }, ofJSON: ofJSON, response: func(o *Outcome) proto.Message { return o.response() }}
	logsSignal   = &signal{storedIn: tenant.ID.Logs, ofJSON: otlpjson.ReadLogs, response: logsResponse}
	zipkinSignal = &signal{storedIn: spansSignal.storedIn, hasLateParts: true}
)

// filters are the reasons for which Clew leaves out records as it is configured to. Only the metrics count those.
// An exporter logs a partial success as an error, and may export that line in turn.
var filters = []string{reasons.NoTrace, reasons.LowSeverity, reasons.LogsDisabled}

func logsResponse(all *Outcome) proto.Message {
	o := &Outcome{Dropped: maps.Clone(all.Dropped), Warnings: all.Warnings}
	for _, reason := range filters {
		delete(o.Dropped, reason)
	}
	r := &collectorlogs.ExportLogsServiceResponse{}
	if text := o.message("log records not kept"); text != "" {
		r.PartialSuccess = &collectorlogs.ExportLogsPartialSuccess{RejectedLogRecords: o.DroppedSpans(), ErrorMessage: strings.ToValidUTF8(text, "\uFFFD")}
	}
	return r
}

// recordsAsSpans converts a request with log records, and adds the result to mem. The result points into s.
func (d *Distributor) recordsAsSpans(ctx context.Context, s *scratch, id tenant.ID, of *limits.Limits, in otlpjson.Request, mem *reservation) (otlpjson.Request, error) {
	keep := record.Selection{Off: !of.KeepsLogs(), ErrorsOnly: of.Logs.ErrorsOnly, MinSeverity: of.Logs.Severity(), Listed: of.Logs.KeepsEvent,
		Hides: of.Rules().HidesInRecords, WithoutText: !of.KeepsLogText()}
	if rules := of.Rules(); rules != nil && rules.NamesMembers(limits.Event) {
		keep.HidesMember = rules.HidesMemberInRecords
	}
	spans, dropped, err := s.records.Convert(in.OTLP, keep, uint64(time.Now().UnixNano()))
	if err != nil {
		return in, fmt.Errorf("%w: %w", otlpwire.ErrMalformed, err)
	}
	if limit := int(d.cfg.MaxRequestBytes); len(spans) > limit { // an ingester could not read such a portion from its WAL
		return in, &httpError{http.StatusRequestEntityTooLarge, status.Newf(codes.ResourceExhausted,
			"the log records take %d bytes as they are stored, more than %d (distributor.max_request_bytes): send smaller batches", len(spans), limit)}
	}
	held := min(int64(len(in.OTLP)+len(spans)), int64(d.cfg.MaxInFlightBytes))
	return otlpjson.Request{OTLP: spans, Dropped: addCounts(dropped, in.Dropped)}, mem.resize(ctx, id, held, held)
}

// recordShare counts the memory that requests with log records hold. It is a budget beside that of spans.
type recordShare struct {
	recentSize atomic.Int64 // estimated size of the next such request

	mu    sync.Mutex
	bytes int64
}

// resize changes a request's part, unless it grows and all would then have more than most. A request that is alone
// may have any size.
func (s *recordShare) resize(from, to, most int64) (others int64, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	others = s.bytes - from
	if to > from && others > 0 && others+to > most {
		return others, false
	}
	s.bytes = others + to
	return others, true
}

func (s *recordShare) release(n int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.bytes -= n
}

// admitRecords gives a request with log records n bytes of their share of the memory, or refuses it. It does not
// wait, because waiting requests take memory too.
func (r *reservation) admitRecords(id tenant.ID, n int64) error {
	most := int64(r.d.cfg.MaxInFlightBytes) / record.MemoryShare
	others, ok := r.d.records.resize(r.share, n, most)
	if ok {
		r.share = n
		return nil
	}
	refusal := &portion.Refusal{Reason: reasons.InFlightBytes, RetryAfter: time.Second,
		Detail: fmt.Sprintf("requests with log records already hold %d bytes of at most %d, their share of distributor.max_in_flight_bytes", others, most)}
	r.d.countThrottled(id, refusal)
	return refusal
}

// countRecords updates the metrics for an accepted request. It logs nothing, because most applications write
// records that are not kept.
func (d *Distributor) countRecords(id tenant.ID, bytes int, out *Outcome) {
	owner := string(id.Owner())
	d.m.records.WithLabelValues(owner).Add(float64(out.Spans))
	d.m.recordBytes.WithLabelValues(owner).Add(float64(bytes))
	for reason, n := range out.Dropped {
		d.m.recordsDropped.WithLabelValues(owner, reason).Add(float64(n))
	}
}

// reportNotes counts the records of an accepted request that had no level, and warns of wrong times and of trace IDs
// that could not be read.
func (d *Distributor) reportNotes(id tenant.ID, notes record.Notes, out *Outcome) {
	d.m.recordsWithoutLevel.WithLabelValues(string(id.Owner())).Add(float64(notes.WithoutLevel))
	if notes.UnreadIDs > 0 {
		d.logLimited(string(id)+reasons.NoTrace, "log records are not kept, because they seem to have their trace ID in a form that Clew cannot read",
			"tenant", id.Owner(), "records", notes.UnreadIDs,
			"advice", "log trace_id and span_id in hexadecimal, or extract them with the operator regex_parser or trace_parser of the Collector's file_log receiver")
	}
	var report lenient.Report
	for _, t := range notes.WrongTimes {
		report.Add(reasons.InvalidTime, "a record's time is %d: want nanoseconds since 1970", t)
	}
	d.reportUnread(id, &report, out)
}
