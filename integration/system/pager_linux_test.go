package system

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	collectortrace "go.opentelemetry.io/proto/otlp/collector/trace/v1"
	commonpb "go.opentelemetry.io/proto/otlp/common/v1"
	resourcepb "go.opentelemetry.io/proto/otlp/resource/v1"
	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"

	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

// pager is the webhook of a fleet, whose rule fires for each operation of the service "problems".
type pager struct {
	arguments []string // for frontends
	problems  int

	mu     sync.Mutex
	opened map[string]map[string]bool // by operation, the start of each alert
}

const pagerRules = `groups: [{name: all, rules: [{alert: Problem, expr: 'sum by (span_name) (increase(traces_spanmetrics_calls_total{service="problems"}[12h])) > 0'}]}]`

func newPager(t *testing.T, n *network) *pager {
	t.Helper()
	l, err := net.Listen("tcp", n.gateway()+":0")
	if err != nil {
		t.Fatal(err)
	}
	p := &pager{opened: map[string]map[string]bool{}}
	server := &http.Server{Handler: p, ReadHeaderTimeout: time.Minute}
	go func() { _ = server.Serve(l) }()
	t.Cleanup(func() { server.Close() })
	rules := t.TempDir()
	if err := os.WriteFile(filepath.Join(rules, "rules.yaml"), []byte(pagerRules), 0o600); err != nil {
		t.Fatal(err)
	}
	receivers := yamlFile(t, fmt.Sprintf("{receivers: [{name: pager, webhook: {url: 'http://%s/'}}], routes: [{receivers: [pager]}]}", l.Addr()))
	p.arguments = []string{"--set", "ruler.path=" + rules, "--set", "ruler.receivers_file=" + receivers, "--set", "ruler.evaluation_interval=2s"}
	return p
}

func (p *pager) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var message struct {
		Alerts []struct {
			Status, StartsAt string
			Labels           map[string]string
		}
	}
	if err := json.NewDecoder(r.Body).Decode(&message); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, a := range message.Alerts {
		if name := a.Labels["span_name"]; a.Status == "firing" {
			if p.opened[name] == nil {
				p.opened[name] = map[string]bool{}
			}
			p.opened[name][a.StartsAt] = true
		}
	}
}

// openings counts the alerts of a problem. A message that is repeated is no other alert.
func (p *pager) openings(problem string) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.opened[problem])
}

// causeProblem pushes a span that must page, and returns its name. It is in the past by every clock of the fleet.
func (w *witness) causeProblem() string {
	w.t.Helper()
	w.pager.problems++
	name, at, id := fmt.Sprint("problem ", w.pager.problems), uint64(time.Now().Add(-w.clocks-3*time.Minute).UnixNano()), []byte(rand.Text())
	service := &commonpb.KeyValue{Key: "service.name", Value: &commonpb.AnyValue{Value: &commonpb.AnyValue_StringValue{StringValue: "problems"}}}
	r := &collectortrace.ExportTraceServiceRequest{ResourceSpans: []*tracepb.ResourceSpans{{
		Resource: &resourcepb.Resource{Attributes: []*commonpb.KeyValue{service}},
		ScopeSpans: []*tracepb.ScopeSpans{{Spans: []*tracepb.Span{
			{TraceId: id[:16], SpanId: id[16:24], Name: name, Kind: tracepb.Span_SPAN_KIND_SERVER, StartTimeUnixNano: at, EndTimeUnixNano: at + 1e6},
		}}},
	}}}
	testwait.NoError(w.t, name+" is accepted", func() error { _, err := w.overHTTP(w.t.Context(), r); return err })
	return name
}
