package otlpjson

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"

	"go.opentelemetry.io/collector/pdata/plog"
	common "go.opentelemetry.io/proto/otlp/common/v1"
	logspb "go.opentelemetry.io/proto/otlp/logs/v1"
	resource "go.opentelemetry.io/proto/otlp/resource/v1"
	"google.golang.org/protobuf/proto"

	"github.com/clewtrace/clew/distributor/lenient"
	"github.com/clewtrace/clew/internal/bom"
	"github.com/clewtrace/clew/storage/tenant/reasons"
)

// The fields of the objects around log records.
var (
	logsRequestFields  = lenient.NewFields("the request", "resourceLogs")
	resourceLogsFields = lenient.NewFields("resourceLogs", "resource", "schemaUrl", "scopeLogs")
	scopeLogsFields    = lenient.NewFields("scopeLogs", "scope", "schemaUrl", "logRecords")
)

// ReadLogs is Read for log records. Request.OTLP is an ExportLogsServiceRequest.
func ReadLogs(body []byte) (Request, error) {
	body = bom.Decode(body)
	several := bytes.Count(body, []byte(`"resourceLogs"`))+bytes.Count(body, []byte(`"resource_logs"`)) > 1
	if wire, err := logsByCollector(body); err == nil && !several {
		return Request{OTLP: wire}, nil
	}
	var r reader
	if err := r.logs(body); err != nil {
		return Request{}, fmt.Errorf("read OTLP JSON: %w", err)
	}
	return r.Request, nil
}

func logsByCollector(body []byte) (wire []byte, err error) {
	defer func() {
		if p := recover(); p != nil { // the decoder panics on some malformed input
			err = errors.New("cannot be decoded")
		}
	}()
	logs, err := (&plog.JSONUnmarshaler{DisallowUnknownFields: true}).UnmarshalLogs(body)
	if err != nil {
		return nil, err
	}
	return new(plog.ProtoMarshaler).MarshalLogs(logs)
}

// logs reads a request, or several that follow each other, record by record.
func (r *reader) logs(body []byte) error {
	docs, err := objectsOf(body)
	if err != nil {
		return err
	}
	var req logspb.LogsData
	for _, doc := range docs {
		list, err := r.known(doc, logsRequestFields).list("resourceLogs")
		if err != nil {
			return err
		}
		for _, raw := range list {
			rl, err := r.resourceLogs(raw)
			if err != nil {
				return fmt.Errorf("resourceLogs: %w", err)
			}
			req.ResourceLogs = append(req.ResourceLogs, rl)
		}
	}
	if r.kept == 0 && r.WhyDropped != nil {
		return r.WhyDropped // the fault is in how all records are written
	}
	if r.kept == 0 && len(docs[0]) > 0 {
		r.Warning = `nothing was kept: log records belong in {"resourceLogs":[{"scopeLogs":[{"logRecords":[…]}]}]}, and spans go to /v1/traces`
		r.Unread = lenient.Report{} // the warning explains the problem better
	}
	r.OTLP, err = proto.Marshal(&req)
	return err
}

func (r *reader) resourceLogs(raw json.RawMessage) (*logspb.ResourceLogs, error) {
	in, err := objectOf(raw)
	if err != nil {
		return nil, err
	}
	in = r.known(in, resourceLogsFields)
	rl := &logspb.ResourceLogs{Resource: new(resource.Resource)}
	if err := r.message(in, "resource", rl.Resource); err != nil {
		return nil, err
	}
	if rl.SchemaUrl, err = in.text("schemaUrl"); err != nil {
		return nil, err
	}
	scopes, err := in.list("scopeLogs")
	for _, raw := range scopes {
		sl, err := r.scopeLogs(raw)
		if err != nil {
			return nil, fmt.Errorf("scopeLogs: %w", err)
		}
		rl.ScopeLogs = append(rl.ScopeLogs, sl)
	}
	return rl, err
}

func (r *reader) scopeLogs(raw json.RawMessage) (*logspb.ScopeLogs, error) {
	in, err := objectOf(raw)
	if err != nil {
		return nil, err
	}
	in = r.known(in, scopeLogsFields)
	sl := &logspb.ScopeLogs{Scope: new(common.InstrumentationScope)}
	if err := r.message(in, "scope", sl.Scope); err != nil {
		return nil, err
	}
	if sl.SchemaUrl, err = in.text("schemaUrl"); err != nil {
		return nil, err
	}
	records, err := in.list("logRecords")
	for _, raw := range records {
		record := new(logspb.LogRecord)
		if err := r.decode(raw, record); err != nil {
			r.refuse(reasons.MalformedRecord, fmt.Errorf("log record: %w", err))
			continue
		}
		sl.LogRecords = append(sl.LogRecords, record)
		r.kept++
	}
	return sl, err
}
