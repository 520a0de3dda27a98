package drive

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/clewtrace/clew/internal/loadgen"
	"github.com/clewtrace/clew/internal/loadgen/logs"
)

const (
	exportLogsMethod = "/opentelemetry.proto.collector.logs.v1.LogsService/Export"
	// After a refusal, a connection sends no records for logsPause, and for pauseFactor times as long as the refusal
	// took. So a server that takes no logs hardly delays the spans.
	logsPause, pauseFactor = time.Second, 20
)

// LogCounts counts log records by outcome.
type LogCounts struct {
	Acked    int64 `json:"acked"`
	Rejected int64 `json:"rejected"`
	// Dropped counts those that the server refused, or that were not sent soon after it had.
	Dropped   int64  `json:"dropped"`
	LastError string `json:"last_error,omitempty"`
}

// LogCounts returns the counts of a meter that was passed to WithLogs.
func (m *Meter) LogCounts() *LogCounts {
	m.mu.Lock()
	defer m.mu.Unlock()
	return &LogCounts{m.now.acked, m.now.rejected, m.now.gaveUp, m.lastErr}
}

// logSender sends the log records of each request before its spans, as SDKs usually do.
type logSender struct {
	Sender
	records Sender
	meter   *Meter
	// refusal is why no records are sent until resumeAt.
	refusal  error
	resumeAt time.Time
}

// WithLogs returns a sender that also sends log records, always as protobuf, and counts them in a meter of their own.
// Records are not retried, and never make a request fail.
func WithLogs(spans Sender, t Target, m *Meter) (Sender, error) {
	t.RetryFor = 0
	s := &logSender{Sender: spans, meter: m}
	var err error
	if t.Protocol == GRPC {
		s.records, err = newGRPCReplay(&t, m, exportLogsMethod)
		return s, err
	}
	base, isUsual := strings.CutSuffix(t.url(), "/v1/traces")
	if !isUsual {
		return nil, fmt.Errorf("endpoint %s: %w", t.Endpoint, ErrNoLogsURL)
	}
	t.Protocol, t.Endpoint = HTTPProtobuf, base+"/v1/logs"
	s.records, err = newHTTPReplay(&t, m)
	return s, err
}

// ErrNoLogsURL means that WithLogs cannot tell where records go.
var ErrNoLogsURL = errors.New("log records need an endpoint without a path, or one that ends in /v1/traces")

func (s *logSender) Send(ctx context.Context, r loadgen.Request) error {
	body, n, err := logs.Of(r.Body)
	if err != nil {
		return err
	}
	if n > 0 {
		s.sendRecords(ctx, loadgen.Request{Body: body, Spans: n})
	}
	return s.Sender.Send(ctx, r)
}

func (s *logSender) sendRecords(ctx context.Context, r loadgen.Request) {
	began := time.Now()
	if began.Before(s.resumeAt) {
		s.meter.gaveUp(r, s.refusal)
		return
	}
	s.refusal = s.records.Send(ctx, r)
	if s.refusal != nil {
		s.resumeAt = time.Now().Add(logsPause + pauseFactor*time.Since(began))
		s.meter.gaveUp(r, s.refusal)
		return
	}
	s.meter.acked(r)
}

func (s *logSender) Close() error { return errors.Join(s.Sender.Close(), s.records.Close()) }
