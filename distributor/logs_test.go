package distributor

import (
	"bytes"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/plog"
	"go.opentelemetry.io/collector/pdata/plog/plogotlp"

	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/reasons"
)

// TestLogsOverHTTP sends a warning and a record that is not kept, as protobuf.
func TestLogsOverHTTP(t *testing.T) {
	logs := plog.NewLogs()
	records := logs.ResourceLogs().AppendEmpty().ScopeLogs().AppendEmpty().LogRecords()
	for _, severity := range []plog.SeverityNumber{plog.SeverityNumberWarn, plog.SeverityNumberInfo} {
		r := records.AppendEmpty()
		r.SetTraceID(pcommon.TraceID{1})
		r.SetSeverityNumber(severity)
	}
	good, err := plogotlp.NewExportRequestFromLogs(logs).MarshalProto()
	if err != nil {
		t.Fatal(err)
	}
	// Requests can be concatenated. This one has a record whose trace ID has one byte.
	malformed := []byte{1<<3 | 2, 7, 2<<3 | 2, 5, 2<<3 | 2, 3, 9<<3 | 2, 1, 1}
	for name, c := range map[string]struct {
		body     []byte
		refusal  error
		code     int
		rejected int64
		stored   []string
	}{
		"accepted":  {body: good, code: http.StatusOK, stored: []string{"log"}},
		"malformed": {body: slices.Concat(good, malformed), code: http.StatusOK, rejected: 1, stored: []string{"log"}},
		"empty":     {code: http.StatusOK},
		"truncated": {body: good[:len(good)-3], code: http.StatusBadRequest},
		"too large": {body: bytes.Repeat(good, (1<<20)/len(good)), code: http.StatusRequestEntityTooLarge}, // only once it is converted
		"no room":   {body: good, refusal: &portion.Refusal{Reason: reasons.TenantLiveBytes, RetryAfter: 1}, code: http.StatusTooManyRequests},
	} {
		t.Run(name, func(t *testing.T) {
			to := &recorder{}
			if c.refusal != nil {
				to.err = []error{c.refusal}
			}
			d := newDistributor(t, to, false)
			r, w := httptest.NewRequest(http.MethodPost, logsPath, bytes.NewReader(c.body)), httptest.NewRecorder()
			r.Header.Set("Content-Type", typeProto)
			d.NewHTTPHandler().ServeHTTP(w, r)
			if w.Code != c.code || !slices.Equal(to.names, c.stored) || c.stored != nil && to.tenant != tenant.Single.Logs() {
				t.Fatalf("%d %q; tenant %s has %q", w.Code, w.Body, to.tenant, to.names)
			}
			if d.records.bytes != 0 || !d.inFlight.TryAcquire(int64(d.cfg.MaxInFlightBytes)) {
				t.Errorf("memory is still held, %d bytes of it by records", d.records.bytes)
			}
			if w.Code != http.StatusOK {
				return
			}
			answer := plogotlp.NewExportResponse()
			if err := answer.UnmarshalProto(w.Body.Bytes()); err != nil || answer.PartialSuccess().RejectedLogRecords() != c.rejected {
				t.Errorf("%q, %v: want %d rejected", w.Body, err, c.rejected)
			}
			if text := answer.PartialSuccess().ErrorMessage(); strings.Contains(text, reasons.LowSeverity) {
				t.Errorf("the sender is told %q", text)
			}
		})
	}
}

func TestOperatorLearnsOfUnreadTraceIDs(t *testing.T) {
	for line, wantWarning := range map[string]bool{"failed in 4bf92f3577b34da6a3ce929d0e0e4736": true, "started": false} {
		logs := plog.NewLogs()
		logs.ResourceLogs().AppendEmpty().ScopeLogs().AppendEmpty().LogRecords().AppendEmpty().Body().SetStr(line)
		body, err := plogotlp.NewExportRequestFromLogs(logs).MarshalProto()
		if err != nil {
			t.Fatal(err)
		}
		var logged strings.Builder
		d := newDistributor(t, &recorder{}, false)
		d.opts.Logger = slog.New(slog.NewTextHandler(&logged, nil))
		_, err = d.Push(t.Context(), tenant.Single.Logs(), body)
		if err != nil || strings.Contains(logged.String(), "regex_parser") != wantWarning {
			t.Errorf("%s: %v, and the log has %q", line, err, logged.String())
		}
	}
}

// TestFloodOfRecords checks that requests with log records hold at most their share of memory, and that spans have
// their whole budget meanwhile.
func TestFloodOfRecords(t *testing.T) {
	d := newDistributor(t, &recorder{}, false)
	const size = 100 << 10
	all, logs := int64(d.cfg.MaxInFlightBytes), tenant.Single.Logs()
	const requests, fit = 20, 4
	var last *reservation
	for n := range requests {
		held, err := d.reserveMemory(t.Context(), logs, size)
		if n < fit {
			if err != nil {
				t.Fatalf("within the share: %v", err)
			}
			last = held
		} else if r, ok := errors.AsType[*portion.Refusal](err); !ok || !strings.Contains(r.Detail, "their share") {
			t.Fatalf("beyond the share: %v", err)
		}
	}
	if _, err := d.reserveMemory(t.Context(), tenant.Single, all); err != nil {
		t.Errorf("spans during the flood: %v", err)
	}
	last.release()
	if _, err := d.reserveMemory(t.Context(), logs, size); err != nil {
		t.Errorf("records after one request has ended: %v", err)
	}
	d.observeSize(logs, 1<<20)
	if n := d.expectedSize(tenant.Single); n != minExpected {
		t.Errorf("a request with spans reserves %d bytes", n)
	}
}
