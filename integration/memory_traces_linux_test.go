package integration

import (
	"encoding/binary"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	collectortrace "go.opentelemetry.io/proto/otlp/collector/trace/v1"
	commonpb "go.opentelemetry.io/proto/otlp/common/v1"
	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"

	"github.com/clewtrace/clew/integration/harness"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/trace"
)

// pushLargeTrace sends a trace whose spans have some 350 bytes each.
func pushLargeTrace(t *testing.T, p *harness.Process, id trace.ID, spans int) {
	t.Helper()
	start := uint64(time.Now().Add(-time.Minute).UnixNano())
	for from := 0; from < spans; from += 2000 {
		scope := &tracepb.ScopeSpans{}
		for n := uint64(from); n < uint64(min(spans, from+2000)); n++ {
			s := &tracepb.Span{TraceId: id[:], SpanId: binary.BigEndian.AppendUint64(nil, n+1), Name: "step", StartTimeUnixNano: start + n, EndTimeUnixNano: start + n + 1000}
			for k := range uint64(8) {
				value := &commonpb.AnyValue_StringValue{StringValue: fmt.Sprint("a value of some length ", n*k%97)}
				s.Attributes = append(s.Attributes, &commonpb.KeyValue{Key: fmt.Sprint("key", k), Value: &commonpb.AnyValue{Value: value}})
			}
			scope.Spans = append(scope.Spans, s)
		}
		req := &collectortrace.ExportTraceServiceRequest{ResourceSpans: []*tracepb.ResourceSpans{{ScopeSpans: []*tracepb.ScopeSpans{scope}}}}
		if err := p.Send(t.Context(), req); err != nil {
			t.Fatal(err)
		}
	}
}

// TestLargeTracesInLittleMemory requests a large trace from many clients, in a process that is killed if
// it buffers the trace for all of them. The clients first request it all at once, and then without reading
// the responses.
func TestLargeTracesInLittleMemory(t *testing.T) {
	effort.Require(t, effort.Full)
	const limit, spans, clients = 256 << 20, 25_000, 30
	group := memoryGroup(t, limit)
	bin, err := harness.Clew()
	if err != nil {
		t.Fatal(err)
	}
	args := slices.Concat([]string{"--data-dir", t.TempDir(), "--set", "ingester.log.min_free_bytes=0", "--set", "frontend.query_timeout=5m"}, harness.FreePorts())
	p, err := harness.LaunchCommand(t, inMemoryGroup(t, group, bin, args...))
	if err != nil {
		t.Fatal(err)
	}
	p.AwaitReady(t)
	large, small := trace.ID{1}, trace.ID{2}
	pushLargeTrace(t, p, large, spans)
	pushLargeTrace(t, p, small, 10)
	urls := []string{p.Tempo + "/api/v2/traces/", p.Jaeger + "/api/traces/", p.Jaeger + "/api/v3/traces/", p.Jaeger + "/zipkin/api/v2/trace/"}
	client := &http.Client{Transport: &http.Transport{DisableCompression: true}}
	defer client.CloseIdleConnections()
	ask := func(n int) (*http.Response, error) { return client.Get("http://" + urls[n%len(urls)] + large.String()) }

	for _, where := range []string{"live", "in a block"} {
		var wg sync.WaitGroup
		for n := range clients {
			wg.Go(func() {
				resp, err := ask(n)
				if err != nil {
					t.Errorf("%s: %v", where, err)
					return
				}
				defer resp.Body.Close()
				body, err := io.ReadAll(resp.Body)
				if got := strings.Count(string(body), `"step"`); err != nil || got != spans {
					t.Errorf("%s, %s: status %d, %d spans, %v", where, urls[n%len(urls)], resp.StatusCode, got, err)
				}
			})
		}
		wg.Wait()
		p.Flush(t)
	}

	var mu sync.Mutex
	unread := map[int]*http.Response{}
	var wg sync.WaitGroup
	for n := range clients {
		wg.Go(func() {
			if resp, err := ask(n); err == nil { //nolint:bodyclose // below
				mu.Lock()
				defer mu.Unlock()
				unread[n] = resp
			}
		})
	}
	begun := func() (list []*http.Response) {
		mu.Lock()
		defer mu.Unlock()
		return slices.Collect(maps.Values(unread))
	}
	testwait.Until(t, "an answer has begun", func() bool { return len(begun()) > 0 })
	if got := p.SpansOf(t, small); len(got) != 10 {
		t.Errorf("a small trace beside answers that nobody reads: %d spans", len(got))
	}
	if held := p.Metric(t, "clew_querier_memory_held_bytes"); held < spans*350 {
		t.Errorf("an answer that nobody reads counts as %.0f bytes", held)
	}
	select {
	case <-p.Done():
		t.Fatalf("clew was killed: %v", p.Wait())
	default:
	}
	_ = p.Cmd.Process.Signal(os.Kill) // ends the requests that wait
	wg.Wait()
	for _, resp := range begun() {
		resp.Body.Close()
	}
	<-p.Done()
}
