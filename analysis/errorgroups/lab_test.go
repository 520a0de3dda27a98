package errorgroups

import (
	"context"
	"encoding/binary"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/klauspost/compress/s2"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"
	"google.golang.org/grpc"

	"github.com/clewtrace/clew/cluster/portion"
	"github.com/clewtrace/clew/cluster/querygrpc"
	"github.com/clewtrace/clew/cluster/querygrpc/querygrpctest"
	"github.com/clewtrace/clew/engine/errorcount"
	"github.com/clewtrace/clew/ingester"
	"github.com/clewtrace/clew/ingester/ingestertest"
	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/recent"
	"github.com/clewtrace/clew/storage/tenant"
)

// lab is a real ingester and querier. Requests ask for the hour from start.
type lab struct {
	testing.TB
	in    *ingestertest.Instance
	q     *querier.Querier
	via   Querier // how requests reach q
	start time.Time
	next  ptrace.Traces
	spans uint64
}

func newLab(t testing.TB) *lab {
	in := ingestertest.Open(t, vfs.NewMemory(), "data", ingester.DefaultConfig())
	t.Cleanup(in.Stop)
	q := querier.New(querier.DefaultConfig(), recent.Alone(in.Identity(), in), in.Blocks, querier.Options{})
	return &lab{TB: t, in: in, q: q, via: q, start: time.Now().Add(-time.Hour).Truncate(time.Second), next: ptrace.NewTraces()}
}

// searching is a querier of an earlier release, which cannot count errors.
type searching struct{ Querier }

// overGRPC is a querier in another process.
type overGRPC struct {
	Querier
	errorcount.Source
}

// inEveryWay runs a test with a querier in this process, in another, and in another that lacks the method.
func inEveryWay(t *testing.T, test func(*testing.T, *lab)) {
	for _, way := range []string{"local", "remote", "earlier release"} {
		t.Run(way, func(t *testing.T) {
			l := newLab(t)
			if way != "local" {
				conn, _ := querygrpctest.Serve(t, l.q)
				l.via = overGRPC{l.q, querygrpc.NewClient("querier", renaming{conn, way != "remote"}, 1<<30)}
			}
			test(t, l)
		})
	}
}

// renaming makes a server lack the methods that are called, if lacks is set.
type renaming struct {
	*grpc.ClientConn
	lacks bool
}

func (c renaming) NewStream(ctx context.Context, d *grpc.StreamDesc, method string, o ...grpc.CallOption) (grpc.ClientStream, error) {
	if c.lacks {
		method += "Unknown"
	}
	return c.ClientConn.NewStream(ctx, d, method, o...)
}

// span adds one to the next push; trace 0 is one of its own. The service is its namespace, too.
func (l *lab) span(trace uint64, at time.Duration, service, version, name string) ptrace.Span {
	rs := l.next.ResourceSpans().AppendEmpty()
	rs.Resource().Attributes().PutStr("service.name", service)
	rs.Resource().Attributes().PutStr("k8s.namespace.name", service)
	if version != "" {
		rs.Resource().Attributes().PutStr("service.version", version)
	}
	s := rs.ScopeSpans().AppendEmpty().Spans().AppendEmpty()
	if l.spans++; trace == 0 {
		trace = l.spans << 20
	}
	s.SetTraceID(pcommon.TraceID(binary.BigEndian.AppendUint64(make([]byte, 8), trace)))
	s.SetSpanID(pcommon.SpanID(binary.BigEndian.AppendUint64(nil, l.spans)))
	s.SetName(name)
	s.SetStartTimestamp(pcommon.NewTimestampFromTime(l.start.Add(at)))
	s.SetEndTimestamp(s.StartTimestamp() + 1e6)
	return s
}

func throw(s ptrace.Span, typ, message, stack string) {
	e := s.Events().AppendEmpty()
	e.SetName("exception")
	for name, text := range map[string]string{"exception.type": typ, "exception.message": message, "exception.stacktrace": stack} {
		if text != "" {
			e.Attributes().PutStr(name, text)
		}
	}
}

func fail(s ptrace.Span, message string) {
	s.Status().SetCode(ptrace.StatusCodeError)
	s.Status().SetMessage(message)
}

// push sends the spans that were added; with flush all go into a block.
func (l *lab) push(id tenant.ID, flush bool) {
	l.Helper()
	b, err := (&ptrace.ProtoMarshaler{}).MarshalTraces(l.next)
	if l.next = ptrace.NewTraces(); err == nil {
		stream := portion.Stream{Tenant: id, Boot: uuid.New(), Builder: l.in.Identity()}
		_, err = l.in.Push(l.Context(), &portion.Portion{Stream: stream, Seq: 1, Payload: s2.Encode(nil, b), RawSize: len(b), ReceivedUnixNano: uint64(time.Now().UnixNano())})
	}
	if err == nil && flush {
		err = l.in.Flush(l.Context())
	}
	if err != nil {
		l.Fatal(err)
	}
}

// find asks for the errors of tenant a; change may be nil.
func (l *lab) find(ctx context.Context, change func(*finder)) *Answer {
	l.Helper()
	f := &finder{Request: Request{Start: l.start, End: l.start.Add(time.Hour), Before: 24 * time.Hour, Stacks: true}, bounds: defaultBounds, q: l.via, tenant: "a"}
	if change != nil {
		change(f)
	}
	a, err := f.find(ctx)
	if err != nil {
		l.Fatal(err)
	}
	return a
}
