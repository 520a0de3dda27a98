package clewapi_test

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/klauspost/compress/s2"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/analysis/servicemap"
	"github.com/clewtrace/clew/analysis/statements"
	"github.com/clewtrace/clew/cluster/portion"
	"github.com/clewtrace/clew/cluster/querygrpc"
	"github.com/clewtrace/clew/cluster/querygrpc/querygrpctest"
	"github.com/clewtrace/clew/cluster/remote/remotetest"
	"github.com/clewtrace/clew/engine/pushdown"
	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/clewapi"
	"github.com/clewtrace/clew/frontend/dispatch"
	ft "github.com/clewtrace/clew/frontend/frontendtest"
	"github.com/clewtrace/clew/ingester"
	"github.com/clewtrace/clew/ingester/ingestertest"
	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/recent"
	"github.com/clewtrace/clew/storage/tenant"
)

// dependencyLab is a real ingester with a querier. Requests ask for the ten minutes from start.
type dependencyLab struct {
	*testing.T
	in    *ingestertest.Instance
	q     frontend.FullQuerier
	cfg   frontend.Config
	start time.Time
	next  ptrace.Traces
	rng   *rand.Rand
}

func newDependencyLab(t *testing.T) *dependencyLab {
	in := ingestertest.Open(t, vfs.NewMemory(), "data", ingester.DefaultConfig())
	t.Cleanup(in.Stop)
	q := querier.New(querier.DefaultConfig(), recent.Alone(in.Identity(), in), in.Blocks, querier.Options{})
	return &dependencyLab{t, in, q, frontend.DefaultConfig(), time.Now().Add(-time.Hour).Truncate(time.Minute), ptrace.NewTraces(), rand.New(rand.NewPCG(5, 3))}
}

// useCluster has two queriers share the queries, with the live spans in another process.
func (l *dependencyLab) useCluster() {
	far, cfg := farIngester{recent.Alone(l.in.Identity(), l.in), remotetest.New(l.T, pushdown.Evaluate)}, querier.DefaultConfig()
	var workers []dispatch.Worker
	for _, name := range []string{"querier-0", "querier-1"} {
		conn, _ := querygrpctest.Serve(l.T, querier.New(cfg, far, l.in.Blocks, querier.Options{}))
		workers = append(workers, dispatch.Worker{Name: name, Querier: querygrpc.NewClient(name, conn, 1<<30)})
	}
	divided := dispatch.DefaultConfig()
	divided.ShardSpans = 1
	l.q = dispatch.New(divided, func() []dispatch.Worker { return workers }, dispatch.Options{Metrics: cfg.MetricsOptions(), Logger: slog.New(slog.DiscardHandler)})
}

// span adds a span to the next push. Attributes are "key=value".
func (l *dependencyLab) span(parent *ptrace.Span, service string, kind ptrace.SpanKind, name string, at, duration time.Duration, attributes ...string) *ptrace.Span {
	rs := l.next.ResourceSpans().AppendEmpty()
	rs.Resource().Attributes().PutStr("service.name", service)
	s := rs.ScopeSpans().AppendEmpty().Spans().AppendEmpty()
	s.SetTraceID(pcommon.TraceID(binary.BigEndian.AppendUint64(make([]byte, 8), l.rng.Uint64())))
	s.SetSpanID(pcommon.SpanID(binary.BigEndian.AppendUint64(nil, l.rng.Uint64())))
	if parent != nil {
		s.SetTraceID(parent.TraceID())
		s.SetParentSpanID(parent.SpanID())
	}
	s.SetKind(kind)
	s.SetName(name)
	s.SetStartTimestamp(pcommon.NewTimestampFromTime(l.start.Add(at)))
	s.SetEndTimestamp(s.StartTimestamp() + pcommon.Timestamp(duration))
	for _, a := range attributes {
		key, value, _ := strings.Cut(a, "=")
		s.Attributes().PutStr(key, value)
	}
	return &s
}

// push sends the spans that were added. With flush, they go into a block.
func (l *dependencyLab) push(flush bool) {
	l.Helper()
	b, err := (&ptrace.ProtoMarshaler{}).MarshalTraces(l.next)
	if l.next = ptrace.NewTraces(); err == nil {
		stream := portion.Stream{Tenant: tenant.Single, Boot: uuid.New(), Builder: l.in.Identity()}
		_, err = l.in.Push(l.Context(), &portion.Portion{Stream: stream, Seq: 1, Payload: s2.Encode(nil, b), RawSize: len(b), ReceivedUnixNano: uint64(l.start.UnixNano())})
	}
	if err == nil && flush {
		err = l.in.Flush(l.Context())
	}
	if err != nil {
		l.Fatal(err)
	}
}

func (l *dependencyLab) get(route string, into any) int {
	l.Helper()
	w := ft.Get(clewapi.New(l.cfg, l.q, frontend.Options{}), fmt.Sprintf("/api/clew/%s&start=%d&end=%d", route, l.start.Unix(), l.start.Unix()+600))
	if err := json.Unmarshal(w.Body.Bytes(), into); err != nil || w.Code >= 500 {
		l.Fatalf("%s: %s: %v", route, w.Body, err)
	}
	return w.Code
}

type dependencyReply struct {
	Error              string
	Dependencies       []servicemap.Node
	Node               *servicemap.Node
	Callers, Consumers []servicemap.Neighbour
	Charts             struct{ Lines struct{ Rate []float64 } }
	statements.Answer
}

// dependency asks for a node, with more parameters.
func (l *dependencyLab) dependency(name, more string) (r dependencyReply) {
	l.Helper()
	if code := l.get("statements?name="+url.QueryEscape(name)+more, &r); code != http.StatusOK || r.Node == nil {
		l.Fatalf("%s: status %d: %s %v", name, code, r.Error, r.Dependencies)
	}
	return r
}

// lines describes each statement: its calls, errors and total time, its change, and its endpoints.
func (r *dependencyReply) lines() string {
	var out []string
	for _, s := range r.Statements {
		line := fmt.Sprintf("%s | %d/%d %vs", s.Text, s.Now.Calls, s.Now.Errors, s.Now.Total)
		if s.Change != nil {
			line += fmt.Sprintf(" x%v", *s.Change)
		} else if s.New {
			line += " new"
		}
		for _, e := range s.Endpoints {
			line += fmt.Sprintf(" | %s %q %d", e.Service, e.Operation, e.Calls)
		}
		out = append(out, line)
	}
	return strings.Join(append(out, r.Cut...), "\n")
}

func (l *dependencyLab) expect(what, got string, want ...string) {
	l.Helper()
	if got != strings.Join(want, "\n") {
		l.Errorf("%s:\n%s\nwant:\n%s", what, got, strings.Join(want, "\n"))
	}
}
