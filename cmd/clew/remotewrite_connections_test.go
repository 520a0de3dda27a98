package main

import (
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/klauspost/compress/snappy"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/prompb"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage/rollups/promnames"
	"github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

// edgeReceiver keeps the last value of each metric for the calls to the ledger, and the time of the newest.
type edgeReceiver struct {
	mu     sync.Mutex
	values map[string]float64
	newest time.Time
}

func (r *edgeReceiver) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	if strings.Contains(req.Header.Get("Content-Type"), "write.v2") {
		w.WriteHeader(http.StatusUnsupportedMediaType)
		return
	}
	var write prompb.WriteRequest
	body, _ := io.ReadAll(req.Body) // a part of it cannot be decoded
	body, err := snappy.Decode(nil, body)
	if err != nil || write.Unmarshal(body) != nil {
		w.WriteHeader(http.StatusBadRequest)
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, s := range write.Timeseries {
		if of := s.ToLabels(new(labels.ScratchBuilder), nil); of.Get("server") == "ledger" && of.Get("connection_type") == "database" {
			r.values[of.Get("__name__")] = s.Samples[0].Value
			r.newest = time.UnixMilli(s.Samples[0].Timestamp)
		}
	}
}

// TestRemoteWriteSendsFailedConnections has five queries succeed. Then three attempts fail in a pool and in its connect,
// and one that stands for four.
func TestRemoteWriteSendsFailedConnections(t *testing.T) {
	outage := time.Now().Add(-10 * time.Minute).Truncate(time.Minute)
	batch := spans.New()
	for i := range uint64(9) {
		s := spans.Span{Trace: spans.TraceID(i + 1), ID: spans.ID(1), Service: "shop", Name: "SELECT", Kind: ptrace.SpanKindClient, Start: outage.Add(-90 * time.Second),
			Duration: time.Millisecond, Attributes: spans.Attributes{"db.system.name": "postgresql", "server.address": "ledger"}}
		if i == 8 {
			s.TraceState = "ot=th:c"
		}
		if i >= 5 {
			s.Name, s.Start, s.Status = "pg-pool.connect", outage.Add(time.Second), ptrace.StatusCodeError
			batch.Add(s)
			s.Name, s.Parent, s.ID = "pg.connect", s.ID, spans.ID(2)
		}
		batch.Add(s)
	}
	c := testConfig(t)
	c.SelfTracing.Enabled = false
	runFor(t, c, func(addr map[string]string) { // before remote write begins, so that no span is late
		if code, answer := send(t, "POST", "http://"+addr["ports.otlp_http"]+"/v1/traces", string(batch.OTLP()), "Content-Type", "application/x-protobuf"); code != 200 {
			t.Fatalf("push: %d %s", code, answer)
		}
		send(t, "POST", "http://"+addr["ports.tempo"]+"/flush", "")
	})

	to := &edgeReceiver{values: map[string]float64{}}
	server := httptest.NewServer(to)
	defer server.Close()
	c.RemoteWrite.File = filepath.Join(t.TempDir(), "targets.yaml")
	if err := os.WriteFile(c.RemoteWrite.File, fmt.Appendf(nil, "targets: [{name: main, endpoint: %q}]", server.URL), 0o600); err != nil {
		t.Fatal(err)
	}
	var got map[string]float64
	runFor(t, c, func(map[string]string) {
		testwait.Until(t, "the samples after the outage have been sent", func() bool {
			to.mu.Lock()
			defer to.mu.Unlock()
			got = maps.Clone(to.values)
			return to.newest.After(outage.Add(2 * time.Minute))
		})
	})
	for metric, want := range map[string]float64{promnames.MetricRequests: 12, promnames.MetricFailed: 7, promnames.MetricClientSeconds + "_count": 5} {
		if got[metric] != want {
			t.Errorf("%s is %v, want %v", metric, got[metric], want)
		}
	}
}
