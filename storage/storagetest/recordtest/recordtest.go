// Package recordtest describes log records for tests.
package recordtest

import (
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/plog"

	"github.com/clewtrace/clew/storage/record"
)

// Record describes a log record.
type Record struct {
	Trace      [16]byte
	Span       [8]byte
	Time       time.Time
	Name       string
	Body       any
	Attributes map[string]any
	Resource   map[string]any
}

// Stored returns records as the encoded spans that a distributor pushes to a companion.
func Stored(records ...Record) []byte {
	check := func(err error) {
		if err != nil {
			panic(err)
		}
	}
	logs := plog.NewLogs()
	for _, r := range records {
		resource := logs.ResourceLogs().AppendEmpty()
		check(resource.Resource().Attributes().FromRaw(r.Resource))
		to := resource.ScopeLogs().AppendEmpty().LogRecords().AppendEmpty()
		to.SetTraceID(r.Trace)
		to.SetSpanID(r.Span)
		to.SetTimestamp(pcommon.NewTimestampFromTime(r.Time))
		to.SetEventName(r.Name)
		check(to.Body().FromRaw(r.Body))
		check(to.Attributes().FromRaw(r.Attributes))
	}
	sent, err := new(plog.ProtoMarshaler).MarshalLogs(logs)
	check(err)
	stored, _, err := new(record.Converter).Convert(sent, record.Selection{}, 0)
	check(err)
	return stored
}
