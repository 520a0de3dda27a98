package errorgroups

import (
	"context"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"
	"google.golang.org/grpc"

	"github.com/clewtrace/clew/integration/lab"
	"github.com/clewtrace/clew/internal/cluster/querygrpc"
	"github.com/clewtrace/clew/internal/cluster/querygrpc/querygrpctest"
	"github.com/clewtrace/clew/internal/engine/call"
	"github.com/clewtrace/clew/storage/storagetest/spans"
)

// fixture is a real ingester and querier. Requests ask for the hour from start.
type fixture struct {
	*lab.Lab
	via   Querier // how requests reach the querier
	start time.Time
	spans uint64
}

func newLab(t testing.TB) *fixture {
	l := lab.New(t)
	return &fixture{Lab: l, via: l.Querier, start: time.Now().Add(-time.Hour).Truncate(time.Second)}
}

// searching is a querier of an earlier release, which cannot count errors.
type searching struct{ Querier }

// overGRPC has a querier in another process count errors and stamp traces.
func overGRPC(local Querier, remote any) Querier {
	return call.Methods{Runner: call.RunnerFunc(func(ctx context.Context, c call.Call) (any, error) {
		if c.Kind == call.CountErrors || c.Kind == call.StampTraces {
			return call.To(remote).Run(ctx, c)
		}
		return call.To(local).Run(ctx, c)
	})}
}

// inEveryWay runs a test with a querier in this process, in another, and in another that lacks the method.
func inEveryWay(t *testing.T, test func(*testing.T, *fixture)) {
	for _, way := range []string{"local", "remote", "earlier release"} {
		t.Run(way, func(t *testing.T) {
			l := newLab(t)
			if way != "local" {
				conn, _ := querygrpctest.Serve(t, l.Querier)
				l.via = overGRPC(l.Querier, querygrpc.NewClient("querier", renaming{conn, way != "remote"}, 1<<30))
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
func (l *fixture) span(trace uint64, at time.Duration, service, version, name string) ptrace.Span {
	l.spans++
	if trace == 0 {
		trace = l.spans << 20
	}
	return l.Next.Add(spans.Span{Trace: spans.TraceID(trace), ID: spans.ID(l.spans), Service: service, Namespace: service, Version: version,
		Name: name, Start: l.start.Add(at), Duration: time.Millisecond})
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

// find asks for the errors of tenant a; change may be nil.
func (l *fixture) find(ctx context.Context, change func(*finder)) *Answer {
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
