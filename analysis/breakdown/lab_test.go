package breakdown

import (
	"cmp"
	"context"
	"encoding/binary"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/klauspost/compress/s2"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/analysis/spans"
	"github.com/clewtrace/clew/cluster/portion"
	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/ingester"
	"github.com/clewtrace/clew/ingester/ingestertest"
	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/recent"
	"github.com/clewtrace/clew/query/traceql"
	"github.com/clewtrace/clew/storage/tenant"
)

// lab is a real ingester and querier. Requests ask for the hour from start.
type lab struct {
	testing.TB
	in       *ingestertest.Instance
	searcher spans.Searcher
	start    time.Time
	next     ptrace.Traces
	services map[string]ptrace.SpanSlice
	traces   uint64
}

func newLab(t testing.TB) *lab {
	in := ingestertest.Open(t, vfs.NewMemory(), "data", ingester.DefaultConfig())
	t.Cleanup(in.Stop)
	q := querier.New(querier.DefaultConfig(), recent.Alone(in.Identity(), in), in.Blocks, querier.Options{})
	return &lab{TB: t, in: in, searcher: q, start: time.Now().Add(-2 * time.Hour).Truncate(time.Second), next: ptrace.NewTraces(), services: map[string]ptrace.SpanSlice{}}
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
func spanID(name string) (id pcommon.SpanID) {
	var n uint64
	for _, c := range []byte(name) {
		n = n*257 + uint64(c)
	}
	binary.BigEndian.PutUint64(id[:], n)
	return id
}

// trace adds a trace to the next push. IDs count up, so a sample that depended on them would favour a time.
func (l *lab) trace(offset time.Duration, rows ...row) (id pcommon.TraceID) {
	l.traces++
	binary.BigEndian.PutUint64(id[:], l.traces)
	binary.BigEndian.PutUint64(id[8:], l.traces)
	l.spans(id, offset, rows...)
	return id
}

func (l *lab) spans(id pcommon.TraceID, offset time.Duration, rows ...row) {
	for _, r := range rows {
		service, operation := r.label()
		if _, ok := l.services[service]; !ok {
			rs := l.next.ResourceSpans().AppendEmpty()
			name, namespace, _ := strings.Cut(service, "@")
			rs.Resource().Attributes().PutStr("service.name", name)
			if namespace != "" {
				rs.Resource().Attributes().PutStr("service.namespace", namespace)
			}
			l.services[service] = rs.ScopeSpans().AppendEmpty().Spans()
		}
		s := l.services[service].AppendEmpty()
		s.SetTraceID(id)
		s.SetSpanID(spanID(r.Name))
		s.SetParentSpanID(spanID(r.Parent))
		s.SetName(operation)
		s.SetStartTimestamp(pcommon.NewTimestampFromTime(l.start.Add(offset + time.Duration(r.Begin)*time.Millisecond)))
		s.SetEndTimestamp(pcommon.NewTimestampFromTime(l.start.Add(offset + time.Duration(r.End)*time.Millisecond)))
		for _, change := range r.with {
			change(s)
		}
	}
}

// push sends the spans that were added. With flush, all live spans go into a block.
func (l *lab) push(flush bool) {
	l.Helper()
	b, err := (&ptrace.ProtoMarshaler{}).MarshalTraces(l.next)
	l.next = ptrace.NewTraces()
	clear(l.services)
	if err == nil {
		stream := portion.Stream{Tenant: "a", Boot: uuid.New(), Builder: l.in.Identity()}
		_, err = l.in.Push(l.Context(), &portion.Portion{Stream: stream, Seq: 1, Payload: s2.Encode(nil, b), RawSize: len(b), ReceivedUnixNano: uint64(time.Now().UnixNano())})
	}
	if err == nil && flush {
		err = l.in.Flush(l.Context())
	}
	if err != nil {
		l.Fatal(err)
	}
}

// block writes the spans that were added into a block with small row groups.
func (l *lab) block(rowGroupRows int) {
	l.Helper()
	ingestertest.AddBlock(l, l.in.Blocks, "a", l.next, rowGroupRows)
	l.next = ptrace.NewTraces()
	clear(l.services)
}

func (l *lab) request(query string) Request {
	l.Helper()
	q, err := traceql.Parse(query)
	if err != nil {
		l.Fatal(err)
	}
	return Request{Selection: Selection{q.Pipeline, l.start, l.start.Add(time.Hour)}, Limits: Limits(frontend.DefaultConfig().Breakdown)}
}

// compute returns a breakdown, after checking that its critical times add up.
func (l *lab) compute(req Request) *Answer {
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
