package clewapi_test

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/analysis/servicemap"
	"github.com/clewtrace/clew/frontend/analysis/statements"
	"github.com/clewtrace/clew/frontend/clewapi"
	ft "github.com/clewtrace/clew/frontend/frontendtest"
	"github.com/clewtrace/clew/integration/lab"
	"github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/tenant"
)

// dependencyLab is a real ingester with a querier. Requests ask for the ten minutes from start.
type dependencyLab struct {
	*testing.T
	lab   *lab.Lab
	q     frontend.FullQuerier
	cfg   frontend.Config
	start time.Time
	rng   *rand.Rand
}

func newDependencyLab(t *testing.T) *dependencyLab {
	l := lab.New(t)
	return &dependencyLab{t, l, l.Querier, frontend.DefaultConfig(), time.Now().Add(-time.Hour).Truncate(time.Minute), rand.New(rand.NewPCG(5, 3))}
}

// useCluster has two queriers share the queries.
func (l *dependencyLab) useCluster() { l.q = clusterOver(l.T, l.lab) }

// span adds a span to the next push. Attributes are "key=value".
func (l *dependencyLab) span(parent *ptrace.Span, service string, kind ptrace.SpanKind, name string, at, duration time.Duration, attributes ...string) *ptrace.Span {
	s := l.lab.Next.Add(spans.Span{Trace: spans.TraceID(l.rng.Uint64()), ID: spans.ID(l.rng.Uint64()), Service: service, Kind: kind, Name: name,
		Start: l.start.Add(at), Duration: duration})
	if parent != nil {
		s.SetTraceID(parent.TraceID())
		s.SetParentSpanID(parent.SpanID())
	}
	for _, a := range attributes {
		key, value, _ := strings.Cut(a, "=")
		s.Attributes().PutStr(key, value)
	}
	return &s
}

// push sends the spans that were added. With flush, they go into a block.
func (l *dependencyLab) push(flush bool) {
	l.Helper()
	l.lab.Received = l.start
	l.lab.Push(tenant.Single, flush)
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
