package llm_test

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/analysis/llm"
	"github.com/clewtrace/clew/frontend/clewapi"
	"github.com/clewtrace/clew/frontend/promapi"
	"github.com/clewtrace/clew/frontend/records"
	"github.com/clewtrace/clew/integration/lab"
	"github.com/clewtrace/clew/internal/engine/call"
	"github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

// The prices are per million tokens, so these are 1, 0.5, 2, 10 and 20 per token.
const priceList = `
models:
  - {model: gpt-4o-mini, input: 1e6, cache_read: 5e5, cache_write: 2e6, output: 1e7, reasoning: 2e7}
`

// fixture is the APIs over a real ingester and querier. Requests ask for the hour from start.
type fixture struct {
	*lab.Lab
	cfg    frontend.Config
	limits limits.Config
	header http.Header
	start  time.Time
	spans  uint64
	// recordCalls counts the queries of log records.
	recordCalls atomic.Int64
}

func newLab(t testing.TB) *fixture {
	l := &fixture{Lab: lab.New(t), cfg: frontend.DefaultConfig(), limits: limits.DefaultConfig(), header: http.Header{tenant.Header: {"a"}},
		start: time.Now().Add(-2 * time.Hour).Truncate(time.Minute)}
	l.limits.PricesFile = filepath.Join(t.TempDir(), "prices.yaml")
	l.must(os.WriteFile(l.limits.PricesFile, []byte(priceList), 0o600))
	return l
}

func (l *fixture) must(err error) {
	l.Helper()
	if err != nil {
		l.Fatal(err)
	}
}

type attributes = map[string]any

// root adds the first span of a new trace to the next push.
func (l *fixture) root(at time.Duration, a attributes) ptrace.Span {
	s := l.span("app", at, a)
	s.SetTraceID(spans.TraceID(l.spans))
	return s
}

// child adds a span that starts after its parent. The service is its namespace too.
func (l *fixture) child(parent ptrace.Span, service string, after time.Duration, a attributes) ptrace.Span {
	s := l.span(service, parent.StartTimestamp().AsTime().Sub(l.start)+after, a)
	s.SetTraceID(parent.TraceID())
	s.SetParentSpanID(parent.SpanID())
	return s
}

func (l *fixture) span(service string, at time.Duration, a attributes) ptrace.Span {
	l.spans++
	return l.Next.Add(spans.Span{ID: spans.ID(l.spans), Service: service, Namespace: service, Name: "span", Start: l.start.Add(at), Duration: time.Second, Attributes: a})
}

func (l *fixture) get(path string, v url.Values) (int, string) {
	source, err := limits.New(l.limits, limits.Options{})
	l.must(err)
	o := frontend.Options{Multitenancy: true, Limits: source}
	counting := call.RunnerFunc(func(ctx context.Context, c call.Call) (any, error) {
		if c.Tenant.IsLogs() {
			l.recordCalls.Add(1)
		}
		return call.To(l.Querier).Run(ctx, c)
	})
	q := frontend.WithLimits(records.Attach(counting), o)
	h := clewapi.New(l.cfg, q, o)
	if strings.HasPrefix(path, promapi.Prefix) {
		h = promapi.New(l.cfg, q, o, promapi.Options{})
	}
	r, w := httptest.NewRequest(http.MethodGet, path+"?"+v.Encode(), http.NoBody), httptest.NewRecorder()
	for name, values := range l.header {
		r.Header.Set(name, values[0])
	}
	h.ServeHTTP(w, r)
	return w.Code, w.Body.String()
}

func (l *fixture) at(d time.Duration) string { return l.start.Add(d).Format(time.RFC3339Nano) }

// ask calls /api/clew/llm with alternating names and values of parameters.
func (l *fixture) ask(parameters ...string) (int, string) {
	v := url.Values{"start": {l.at(0)}, "end": {l.at(time.Hour)}}
	for pair := range slices.Chunk(parameters, 2) {
		v.Set(pair[0], pair[1])
	}
	return l.get("/api/clew/llm", v)
}

func decode[T any](l *fixture, code int, body string) *T {
	l.Helper()
	if code != http.StatusOK {
		l.Fatalf("status %d: %s", code, body)
	}
	out := new(T)
	l.must(json.Unmarshal([]byte(body), out))
	return out
}

func (l *fixture) overview(parameters ...string) *llm.Overview {
	l.Helper()
	code, body := l.ask(parameters...)
	return decode[llm.Overview](l, code, body)
}

func (l *fixture) transcript(parameters ...string) *llm.Transcript {
	l.Helper()
	code, body := l.ask(parameters...)
	return decode[llm.Transcript](l, code, body)
}

// promQL evaluates a query at the end of the hour, and returns the values by their labels' values.
func (l *fixture) promQL(query string) (values map[string]float64, notes string) {
	l.Helper()
	code, body := l.get("/prometheus/api/v1/query", url.Values{"query": {query}, "time": {l.at(time.Hour)}})
	a := decode[struct {
		Warnings, Infos []string
		Data            struct {
			Result []struct {
				Metric map[string]string
				Value  [2]any
			}
		}
	}](l, code, body)
	values = map[string]float64{}
	for _, r := range a.Data.Result {
		m := r.Metric
		v, err := strconv.ParseFloat(r.Value[1].(string), 64)
		l.must(err)
		values[strings.Join(strings.Fields(strings.Join([]string{m["service"], m["model"], m["provider"], m["type"], m["detail"], m["environment"]}, " ")), " ")] = v
	}
	return values, strings.Join(append(a.Warnings, a.Infos...), "\n")
}

func near(a, b float64) bool { return math.Abs(a-b) <= 1e-9*max(1, a, b) }

// script returns the messages of a transcript, one line for each, and one for each folded history.
func script(t *llm.Transcript) string {
	var lines []string
	part := func(p *llm.Part) string {
		if p.Type == "text" {
			return p.Text
		}
		words := strings.Fields(strings.Join([]string{p.Type, p.Name, p.Text, p.Arguments, p.Result}, " "))
		if p.Span != "" {
			words = append(words, "linked")
		}
		return "<" + strings.Join(words, " ") + ">"
	}
	for _, s := range t.Steps {
		if s.History != nil {
			lines = append(lines, fmt.Sprint(s.History))
		}
		for _, m := range slices.Concat(s.Input, s.Output) {
			line := m.Role + ":"
			for _, p := range m.Parts {
				line += " " + part(p)
			}
			lines = append(lines, line)
		}
		if s.Tool != nil {
			lines = append(lines, part(s.Tool))
		}
	}
	return strings.Join(lines, "\n")
}
