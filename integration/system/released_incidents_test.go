package system

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"
	collectortrace "go.opentelemetry.io/proto/otlp/collector/trace/v1"
	"google.golang.org/protobuf/proto"

	"github.com/clewtrace/clew/integration/harness"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

// twoOutages returns a call a second to two services, from 40 minutes before now until 20 minutes after it. Those to pay
// have failed for 15 minutes. Those to mail have always failed.
func twoOutages(t *testing.T, now time.Time) *collectortrace.ExportTraceServiceRequest {
	batch := spans.New()
	var n uint64
	for at := -40 * time.Minute; at < 20*time.Minute; at += time.Second {
		for _, service := range []string{"pay", "mail"} {
			n++
			batch.Join(spans.Span{Trace: spans.TraceID(n), ID: spans.ID(1), Service: service, Name: "POST /" + service, Kind: ptrace.SpanKindServer,
				Start: now.Add(at), Duration: 20 * time.Millisecond, Status: spans.ErrorIf(service == "mail" || at >= -15*time.Minute)})
		}
	}
	request := new(collectortrace.ExportTraceServiceRequest)
	if err := proto.Unmarshal(batch.OTLP(), request); err != nil {
		t.Fatal(err)
	}
	return request
}

// TestReleasedIncidents upgrades, rolls back and upgrades again while incidents are open. A receiver must hear of
// each once.
func TestReleasedIncidents(t *testing.T) {
	effort.Require(t, effort.Full)
	old, present := bothReleases(t)
	var mu sync.Mutex
	var messages []string
	webhook := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var m struct {
			Status       string
			CommonLabels map[string]string
		}
		_ = json.NewDecoder(r.Body).Decode(&m)
		mu.Lock()
		defer mu.Unlock()
		messages = append(messages, m.Status+" "+m.CommonLabels["service"]+" "+m.CommonLabels["severity"])
	}))
	t.Cleanup(webhook.Close)
	file := filepath.Join(t.TempDir(), "receivers.yaml")
	receivers := fmt.Appendf(nil, "receivers: [{name: pager, webhook: {url: %q}}]\nroutes: [{receivers: [pager]}]", webhook.URL)
	if err := os.WriteFile(file, receivers, 0o600); err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	want := []string{"firing mail critical", "firing pay critical"}
	for round, bin := range []string{old, present, old, present} {
		args := []string{"--set", "self_tracing.enabled=false", "--set", "limits.findings.notify=true", "--set", "findings.interval=1s",
			"--set", "findings.resolve_after=2s", "--set", "ruler.receivers_file=" + file, "--set", "ruler.external_url=https://clew.example.com"}
		p, err := harness.Launch(t, bin, nil, dir, args...)
		if err != nil {
			t.Fatal(err)
		}
		p.AwaitReady(t)
		if round == 0 {
			p.MustSend(t, twoOutages(t, time.Now()))
		}
		check := func() error {
			mu.Lock()
			defer mu.Unlock()
			if !slices.Equal(slices.Sorted(slices.Values(messages)), want) {
				return fmt.Errorf("the receiver has %q", messages)
			}
			return nil
		}
		testwait.NoError(t, fmt.Sprint("the receiver has ", want), check)
		const rounds = "clew_frontend_findings_evaluations_total"
		before := p.Metric(t, rounds)
		testwait.Until(t, "an incident has had time to end", func() bool { return p.Metric(t, rounds) >= before+5 })
		p.Stop(t, syscall.SIGTERM)
		if err := check(); err != nil {
			t.Fatalf("round %d: %v, want %q", round, err, want)
		}
	}
}
