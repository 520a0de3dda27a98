package errorgroups

import (
	"context"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/integration/lab"
	"github.com/clewtrace/clew/internal/cluster/querygrpc"
	"github.com/clewtrace/clew/internal/cluster/querygrpc/querygrpctest"
	"github.com/clewtrace/clew/internal/engine/call"
	"github.com/clewtrace/clew/internal/engine/errorcount"
	"github.com/clewtrace/clew/storage/storagetest/spans"
)

// fixture is a real ingester and querier. Requests ask for the hour from start.
type fixture struct {
	*lab.Lab
	via   Querier // how requests reach the querier
	start time.Time
	spans uint64
}

func newLab(t testing.TB) *fixture { return fixtureOf(lab.New(t)) }

func fixtureOf(l *lab.Lab) *fixture {
	return &fixture{Lab: l, via: l.Querier, start: time.Now().Add(-time.Hour).Truncate(time.Second)}
}

// bySearching has a finder count all errors as it counts unanswered requests: without a querier's lists and caches.
func bySearching(f *finder) {
	next := call.To(f.q)
	f.q = call.Methods{Runner: call.RunnerFunc(func(ctx context.Context, asked call.Call) (any, error) {
		req, ok := asked.Request.(*errorcount.Request)
		if !ok {
			return next.Run(ctx, asked)
		}
		c := newCounter(f, req)
		err := c.search(ctx, req.Where)
		f.out.Cut = append(f.out.Cut, c.cut()...)
		if len(req.Except) > 0 {
			return c.noteStop(c.table.Part()), err
		}
		return c.noteStop(c.table.Answer()), err
	})}
}

// overGRPC has a querier in another process count errors and stamp traces.
func overGRPC(local Querier, remote any) Querier {
	return call.Methods{Runner: call.RunnerFunc(func(ctx context.Context, c call.Call) (any, error) {
		if c.Kind == call.CountErrors || c.Kind == call.StampTraces {
			return call.To(remote).Run(ctx, c)
		}
		return call.To(local).Run(ctx, c)
	})}
}

// inEveryWay runs a test with a querier in this process, and in another.
func inEveryWay(t *testing.T, test func(*testing.T, *fixture)) {
	for _, way := range []string{"local", "remote"} {
		t.Run(way, func(t *testing.T) {
			l := newLab(t)
			if way != "local" {
				conn, _ := querygrpctest.Serve(t, l.Querier)
				l.via = overGRPC(l.Querier, querygrpc.NewClient("querier", conn, 1<<30))
			}
			test(t, l)
		})
	}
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
	f := &finder{Start: l.start, End: l.start.Add(time.Hour), Before: 24 * time.Hour, Stacks: true, bounds: defaultBounds, q: l.via, tenant: "a"}
	if change != nil {
		change(f)
	}
	a, err := f.find(ctx)
	if err != nil {
		l.Fatal(err)
	}
	return a
}
