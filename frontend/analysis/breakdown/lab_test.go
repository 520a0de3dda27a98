package breakdown

import (
	"cmp"
	"context"
	"encoding/binary"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/integration/lab"
	"github.com/clewtrace/clew/querier/traceql"
	testspans "github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/tenant"
)

// fixture is a real ingester and querier. Requests ask for the hour from start.
type fixture struct {
	*lab.Lab
	searcher spans.Searcher
	start    time.Time
	traces   uint64
}

func newLab(t testing.TB) *fixture {
	l := lab.New(t)
	return &fixture{Lab: l, searcher: l.Querier, start: time.Now().Add(-2 * time.Hour).Truncate(time.Second)}
}

// row describes a span, with times in milliseconds. Name is "service/operation#n", where only the operation
// is required, and Parent is the name of another row.
type row struct {
	Name, Parent string
	Begin, End   int64
	with         []option
}

type option func(ptrace.Span)

func at(name, parent string, begin, end int64, with ...option) row {
	return row{name, parent, begin, end, with}
}

func client(s ptrace.Span) { s.SetKind(ptrace.SpanKindClient) }
func server(s ptrace.Span) { s.SetKind(ptrace.SpanKindServer) }
func failed(s ptrace.Span) { s.Status().SetCode(ptrace.StatusCodeError) }

func attr(key string, value any) option {
	return func(s ptrace.Span) { _ = s.Attributes().PutEmpty(key).FromRaw(value) }
}

func (r *row) label() (service, operation string) {
	name, _, _ := strings.Cut(r.Name, "#")
	if service, operation, ok := strings.Cut(name, "/"); ok {
		return service, operation
	}
	return "app", name
}

// spanID derives an ID from a name. IDs of short names sort as the names do.
func spanID(name string) pcommon.SpanID {
	var n uint64
	for _, c := range []byte(name) {
		n = n*257 + uint64(c)
	}
	return testspans.ID(n)
}

// trace adds a trace to the next push. IDs count up, so a sample that depended on them would favour a time.
func (l *fixture) trace(offset time.Duration, rows ...row) (id pcommon.TraceID) {
	l.traces++
	binary.BigEndian.PutUint64(id[:], l.traces)
	binary.BigEndian.PutUint64(id[8:], l.traces)
	l.spans(id, offset, rows...)
	return id
}

func (l *fixture) spans(id pcommon.TraceID, offset time.Duration, rows ...row) {
	for _, r := range rows {
		service, operation := r.label()
		name, namespace, _ := strings.Cut(service, "@")
		resource := testspans.Attributes{"service.name": name}
		if namespace != "" {
			resource["service.namespace"] = namespace
		}
		s := l.Next.Join(testspans.Span{Trace: id, ID: spanID(r.Name), Parent: spanID(r.Parent), Resource: resource, Name: operation,
			Start: l.start.Add(offset + time.Duration(r.Begin)*time.Millisecond), Duration: time.Duration(r.End-r.Begin) * time.Millisecond})
		for _, change := range r.with {
			change(s)
		}
	}
}

func (l *fixture) request(query string) Request {
	l.Helper()
	q, err := traceql.Parse(query)
	if err != nil {
		l.Fatal(err)
	}
	return Request{Selection: Selection{Spans: q.Pipeline, Start: l.start, End: l.start.Add(time.Hour)}, Limits: Limits(frontend.DefaultConfig().Breakdown)}
}

// compute returns a breakdown, after checking that its critical times add up.
func (l *fixture) compute(req Request) *Answer {
	l.Helper()
	a, err := Compute(l.Context(), l.searcher, "a", req)
	if err != nil {
		l.Fatal(err)
	}
	for i, side := range []*Side{a.Selection, a.Baseline} {
		own, roots := 0.0, 0.0
		for _, n := range a.Nodes {
			f := cmp.Or([]*Figures{n.Selection, n.Baseline}[i], &Figures{})
			if own += f.Critical; n.Parent < 0 {
				roots += f.CriticalTotal
			}
		}
		if side != nil && (!near(own, side.Duration) || !near(roots, side.Duration)) {
			l.Errorf("side %d: critical times add up to %v, and those of the roots to %v; want %v", i, own, roots, side.Duration)
		}
	}
	return a
}

// near allows for the rounding of each node to nanoseconds.
func near(a, b float64) bool { return max(a-b, b-a) < 1e-6 }

// byPath returns the nodes by names such as "a > b".
func byPath(a *Answer) map[string]Node {
	out, paths := map[string]Node{}, make([]string, len(a.Nodes))
	for i, n := range a.Nodes {
		if paths[i] = n.Operation; n.Parent >= 0 {
			paths[i] = paths[n.Parent] + " > " + n.Operation
		}
		out[paths[i]] = n
	}
	return out
}

// searchFunc is a Searcher that can change requests and answers.
type searchFunc func(context.Context, *traceql.SearchRequest) (*traceql.SearchAnswer, error)

func (f searchFunc) SearchTraceQL(ctx context.Context, _ tenant.ID, r *traceql.SearchRequest) (*traceql.SearchAnswer, error) {
	return f(ctx, r)
}
