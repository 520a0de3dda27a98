package errorgroups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
)

const (
	internal, server, client = ptrace.SpanKindInternal, ptrace.SpanKindServer, ptrace.SpanKindClient
	producer, consumer       = ptrace.SpanKindProducer, ptrace.SpanKindConsumer
)

// step describes a span. It has failed if it has a message.
type step struct {
	service    string
	kind       ptrace.SpanKind
	message    string
	attributes spans.Attributes
	children   []step
	// took, if not 0, replaces the share of the parent's time.
	took time.Duration
}

func in(service string, kind ptrace.SpanKind, message string, children ...step) step {
	return step{service: service, kind: kind, message: message, children: children}
}

func (s step) with(key string, value any) step {
	s.attributes = spans.Attributes{key: value}
	return s
}

func (s step) to(peer string) step { return s.with("server.address", peer) }

func (s step) lasting(d time.Duration) step {
	s.took = d
	return s
}

// request adds a trace to the next push. Children follow each other within their parent.
func (l *fixture) request(id uint64, at time.Duration, root step) {
	var add func(s step, parent uint64, at, took time.Duration)
	add = func(s step, parent uint64, at, took time.Duration) {
		took = cmp.Or(s.took, took)
		l.spans++
		own := l.spans
		l.Next.Join(spans.Span{Trace: spans.TraceID(id), ID: spans.ID(own), Parent: spans.ID(parent), Service: s.service, Kind: s.kind, Name: "work",
			Start: l.start.Add(at), Duration: took, Status: spans.ErrorIf(s.message != ""), Message: s.message, Attributes: s.attributes})
		each := took / time.Duration(len(s.children)+1)
		for i, c := range s.children {
			add(c, own, at+time.Duration(i)*each+1, each-1)
		}
	}
	add(root, 0, at, time.Second)
}

func withEchoes(f *finder) { f.Echoes = true }

// echoes lists the groups that have origins, as "message<origin@service count".
func echoes(a *Answer) string {
	var all []string
	for _, g := range a.Groups {
		for _, o := range g.EchoOf {
			origin := "unlisted"
			if o.Refused {
				origin = "refusal"
			}
			if i := slices.IndexFunc(a.Groups, func(g *Group) bool { return g.ID == o.Group }); i >= 0 {
				origin = a.Groups[i].Message
			}
			all = append(all, fmt.Sprintf("%s<%s@%s %d", g.Message, origin, o.Service, o.Count))
		}
	}
	slices.Sort(all)
	return strings.Join(all, ", ")
}

func TestEchoes(t *testing.T) {
	l := newLab(t)
	const status = "http.response.status_code"
	down := in("pay", client, "down").to("bank")
	for i, c := range []struct {
		name string
		root step
		want string
	}{
		{"through callers and a span without status", in("web", server, "a", in("web", internal, "", in("web", client, "b", in("pay", server, "c", down)))),
			"a<down@pay 1, b<down@pay 1, c<down@pay 1"},
		{"the callee has coped", in("web", server, "a", in("web", client, "", in("pay", server, "", down))), ""},
		{"the callee repeats a refusal", in("web", client, "a", in("pay", server, "", down.with(status, 402)).with(status, 402)), "a<refusal@pay 1"},
		{"the callee has coped, and refuses", in("web", client, "a", in("pay", server, "", down).with(status, 404)), ""},
		{"a retry has succeeded", in("pay", server, "a", down, in("pay", client, "").to("bank")), ""},
		{"a rollback has succeeded", in("pay", server, "a", down, in("pay", client, "").to("db")), "a<down@pay 1"},
		{"the last failure", in("pay", server, "a", in("pay", client, "miss").to("cache"), down), "a<down@pay 1"},
		{"nobody waits for a consumer", in("web", server, "a", in("web", internal, "", in("web", producer, "", in("pay", consumer, "c", down)))), "c<down@pay 1"},
		{"a consumer below a failed span", in("web", server, "a", in("pay", consumer, "c")), ""},
		{"a connect beside its call", in("pay", server, "", in("pay", internal, "cannot connect").to("bank"), down), "cannot connect<down@pay 1"},
		{"a connect beside its call to an address", in("pay", server, "", in("pay", internal, "connect ETIMEDOUT 10.0.0.1:80"), down.to("10.0.0.1:80")),
			"connect ETIMEDOUT <*><down@pay 1"},
		{"nobody waits for a call that ends much later", in("pay", server, "a", down.lasting(5*time.Second)), ""},
		{"a server gives up", in("pay", server, "deadline exceeded", down.lasting(5*time.Second)), "deadline exceeded<down@pay 1"},
		{"a proxy gives up", in("pay", server, "a", down.lasting(5*time.Second)).with(status, 504), "a<down@pay 1"},
		{"a client gives up", in("web", client, "a", in("pay", server, "c").lasting(5*time.Second)), "a<c@pay 1"},
		{"one error at two levels", in("pay", server, "a", in("pay", internal, "a")), ""},
	} {
		at := time.Duration(i) * time.Minute
		l.request(uint64(i+1), at, c.root)
		l.Push("a", i%2 == 0)
		a := l.find(t.Context(), func(f *finder) { f.Echoes, f.Start, f.End = true, l.start.Add(at), l.start.Add(at+time.Minute) })
		if got := echoes(a); got != c.want || a.Untraced > 0 || a.Groups[0].EchoSample > 0 {
			t.Errorf("%s: %q with %d untraced, want %q", c.name, got, a.Untraced, c.want)
		}
	}
	a := l.find(t.Context(), func(f *finder) { f.Echoes, f.Service, f.End = true, "web", l.start.Add(time.Minute) })
	if got := echoes(a); got != "a<unlisted@pay 1, b<unlisted@pay 1" {
		t.Errorf("one service: %s", got)
	}
}

func TestEchoOfACauseAfterTheRange(t *testing.T) {
	l := newLab(t)
	l.request(1, 0, in("pay", server, "a", in("pay", client, "").to("db"), in("pay", client, "down").to("bank")))
	l.Push("a", true)
	a := l.find(t.Context(), func(f *finder) { f.Echoes, f.End = true, l.start.Add(100*time.Millisecond) })
	if got := echoes(a); got != "a<unlisted@pay 1" {
		t.Errorf("got %q, want an echo of an error that is not listed", got)
	}
}

// failingSearches counts errors, but cannot search.
type failingSearches struct{ *countingSpans }

func (failingSearches) SearchTraceQL(context.Context, tenant.ID, *traceql.SearchRequest) (*traceql.SearchAnswer, error) {
	return nil, errors.New("unavailable")
}

// TestEchoesFromASample has a group that is an echo of a frequent origin, and also fails by itself, and a rare pair
// that the first round is unlikely to see.
func TestEchoesFromASample(t *testing.T) {
	rnd, l := rand.New(rand.NewPCG(testseed.New(t), 0)), newLab(t)
	for i := range 2003 {
		root := in("web", server, "failed", in("web", client, "down").to("bank"))
		if i >= 2000 {
			root = in("job", server, "rare", in("job", client, "gone").to("disk"))
		} else if i%4 == 0 {
			root.children = nil
		}
		l.request(rnd.Uint64(), time.Duration(i)*time.Second, root)
	}
	l.Push("a", true)
	a := l.find(t.Context(), withEchoes)
	g := a.Groups[slices.IndexFunc(a.Groups, func(g *Group) bool { return g.Message == "failed" })]
	if g.Count != 2000 || len(g.EchoOf) != 1 || g.EchoSample < enoughTraced || g.EchoSample >= 2000 || !strings.HasSuffix(echoes(a), "rare<gone@job 3") {
		t.Fatalf("%s from %d of %d spans", echoes(a), g.EchoSample, g.Count)
	}
	if deviation := 2000 * math.Sqrt(0.75*0.25/float64(g.EchoSample)); math.Abs(float64(g.EchoOf[0].Count)-1500) > 5*deviation {
		t.Errorf("%d echoes from %d spans, want about 1500", g.EchoOf[0].Count, g.EchoSample)
	}
	a = l.find(t.Context(), func(f *finder) { f.Echoes, f.Before, f.q = true, 0, failingSearches{&countingSpans{Querier: f.q}} })
	if a.Spans != 3506 || a.Untraced != 4 || echoes(a) != "" {
		t.Errorf("without searches: %d spans, %d groups untraced, %s", a.Spans, a.Untraced, echoes(a))
	}
}

func TestEchoesOfARareOriginAreCounted(t *testing.T) {
	rnd := rand.New(rand.NewPCG(testseed.New(t), 0))
	l := newLab(t)
	for i := range 400 {
		cause := in("web", client, "down").to("bank")
		if i < 7 {
			cause = in("web", client, "gone").to("disk")
		}
		l.request(rnd.Uint64(), time.Duration(i)*time.Second, in("web", server, "failed", cause))
	}
	l.Push("a", true)
	a := l.find(t.Context(), func(f *finder) {
		f.Echoes = true
		f.traced = 150
	})
	if got := echoes(a); got != "failed<down@web 393, failed<gone@web 7" {
		t.Error(got)
	}
}
