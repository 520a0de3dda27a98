package errorgroups

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/internal/engine/call"
	"github.com/clewtrace/clew/internal/engine/errorcount"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/tenant"
)

// found returns the number of traces that the query of a group finds.
func (l *fixture) found(g *Group) int {
	l.Helper()
	query, err := traceql.Parse(g.Query)
	if err != nil {
		l.Fatalf("%s: %v", g.Query, err)
	}
	a, err := l.Querier.SearchTraceQL(context.Background(), "a", &traceql.SearchRequest{Query: query, Start: uint64(l.start.UnixNano()), Limit: 1000})
	if err != nil {
		l.Fatal(err)
	}
	return len(a.Traces)
}

func TestOutageOfAnotherPeerIsNew(t *testing.T) { inEveryWay(t, testOutageOfAnotherPeerIsNew) }

func testOutageOfAnotherPeerIsNew(t *testing.T, l *fixture) {
	call := func(at time.Duration, attributes spans.Attributes) {
		l.request(l.spans+1, at, step{service: "till", kind: client, message: "timed out", attributes: attributes})
	}
	l.span(0, -time.Hour, "till", "", "get")
	call(-time.Minute, spans.Attributes{"server.address": "mail"})
	call(-time.Minute, spans.Attributes{"server.address": "10.1.0.1", "server.port": 8080})
	call(-time.Minute, spans.Attributes{"server.address": "redis-6379"})
	for pod := range 4 {
		ip := fmt.Sprint("10.0.0.", pod)
		for _, attributes := range []spans.Attributes{
			{[]string{"server.address", "net.peer.name"}[pod%2]: "mail", "network.peer.address": ip},
			{"server.address": fmt.Sprintf("bank:%d", 40000+pod)},
			{"peer.service": `od"d (`},
			{"http.url": fmt.Sprintf("https://Maps.test/%d", pod)},
			{"http.url": fmt.Sprintf("http://localhost:3000/%d", pod)},
			{"server.address": "10.1.0.1", "server.port": 8080},
			{"server.address": "10.1.0.2", "server.port": 8080},
			{"server.address": "[fd00::3]:9090"},
			{"http.url": "http://10.1.0.4/"},
			{"network.peer.address": "10.1.0.5"},
			{"server.address": "redis-6379"},
			{"server.address": "redis-6380"},
			{"network.peer.address": ip, "db.system": "redis"},
		} {
			call(time.Minute, attributes)
		}
		l.Push("a", pod < 2)
	}
	var got []string
	all := l.find(t.Context(), nil)
	for _, g := range all.Groups {
		got = append(got, fmt.Sprint(g.Peer, " ", g.State))
		if n := l.found(g); g.Count != 4 || n != 4 {
			t.Errorf("%s has %d errors, and %s finds %d", g.Peer, g.Count, g.Query, n)
		}
	}
	slices.Sort(got)
	want := `10.1.0.1:8080 ongoing, 10.1.0.2:8080 new, 10.1.0.4 new, 10.1.0.5 new, [fd00::3]:9090 new, bank new, localhost:3000 new, ` +
		`mail ongoing, maps.test new, od"d ( new, redis new, redis-6379 ongoing, redis-6380 new`
	if strings.Join(got, ", ") != want {
		t.Errorf("%q, want %s", got, want)
	}
}

func TestPeersAreBounded(t *testing.T) {
	l := newLab(t)
	for i := range 300 {
		for _, message := range []string{"timed out", ""} {
			s := l.span(0, time.Minute, "crawler", "", "GET")
			s.SetKind(client)
			s.Attributes().PutStr("server.address", word(i)+".test")
			fail(s, message)
		}
	}
	l.Push("a", false)
	a := l.find(t.Context(), nil)
	if len(a.Groups) != 2 {
		t.Fatalf("%d groups", len(a.Groups))
	}
	for _, g := range a.Groups {
		if n := l.found(g); !g.Mixed || g.Count != 300 || n != 300 {
			t.Errorf("%d errors, and %s finds %d", g.Count, g.Query, n)
		}
	}
}

// regroupedLookback has a querier with another errorkind.Grouping read the lookback period, which knows none of the IDs.
type regroupedLookback struct{ Querier }

func (q regroupedLookback) StampTraces(ctx context.Context, id tenant.ID, r *errorcount.StampRequest) (*errorcount.StampAnswer, error) {
	return call.StampTraces.Ask(ctx, q.Querier, id, r)
}

func (q regroupedLookback) CountErrors(ctx context.Context, id tenant.ID, r *errorcount.Request) (*errorcount.Answer, error) {
	a, err := errorcount.Ask(ctx, q.Querier, id, r)
	if err == nil && len(r.Known) > 0 {
		a.Grouping, a.Last = 0, nil
	}
	return a, err
}

func TestNothingIsNewBecauseOfARollingUpdate(t *testing.T) {
	l := newLab(t)
	l.request(1, -time.Minute, in("till", client, "down").to("mail"))
	l.request(2, time.Minute, in("till", client, "down").to("mail"))
	l.Push("a", false)
	a := l.find(t.Context(), func(f *finder) { f.q = regroupedLookback{f.q} })
	if states(a) != "down unknown" || len(a.Cut) != 1 || !strings.Contains(a.Cut[0], "different releases") {
		t.Errorf("%s, %q", states(a), a.Cut)
	}
}
