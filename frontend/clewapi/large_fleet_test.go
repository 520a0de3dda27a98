package clewapi

import (
	"context"
	"fmt"
	"reflect"
	"sync"
	"testing"
	"time"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/tenant"
)

// inflated is a querier that claims more spans than it has, and counts what is read.
type inflated struct {
	*querier.Querier
	spansOfHour float64
	edges       int
	searched    time.Duration // without the searches for some traces
	kept        string        // a stage that hides spans from searches, as retention rules do

	mu sync.Mutex // guards edges while a page is read
}

func inLargeFleet(l *rolesLab) *inflated {
	q := &inflated{Querier: l.Querier}
	l.api = New(frontend.DefaultConfig(), q, frontend.Options{Multitenancy: true})
	return q
}

func (q *inflated) Rollups(ctx context.Context, id tenant.ID, r *rollups.Request) (*rollups.Answer, error) {
	a, err := q.Querier.Rollups(ctx, id, r)
	switch {
	case err != nil:
	case r.Subject == rollups.Edges:
		q.mu.Lock()
		q.edges += len(a.Series)
		q.mu.Unlock()
	case r.By == 0 && len(a.Series) == 1:
		for i := range a.Series[0].Points {
			a.Series[0].Points[i].Calls += q.spansOfHour
		}
	}
	return a, err
}

func (q *inflated) SearchTraceQL(ctx context.Context, id tenant.ID, r *traceql.SearchRequest) (*traceql.SearchAnswer, error) {
	if r.Only == nil {
		q.searched += time.Duration(r.End - r.Start)
	}
	query, err := traceql.Parse(q.kept + r.Query.String())
	if err != nil {
		return nil, err
	}
	narrowed := *r
	narrowed.Query = query
	return q.Querier.SearchTraceQL(ctx, id, &narrowed)
}

func TestSlowestCallsOfManySpans(t *testing.T) {
	l := newRolesLab(t)
	q := inLargeFleet(l)
	start := comparedStart.Truncate(time.Hour).Add(-10 * time.Hour)
	call := func(minute, ms int, path string, times int) {
		s := served("web", path)
		s.Duration = time.Duration(ms) * time.Millisecond
		var chain []spans.Span
		for range times {
			chain = append(chain, s, calling("web", "web"))
		}
		l.chain(int(start.Sub(comparedStart).Seconds())+60*minute, false, chain...)
	}
	for minute := 0; minute < 600; minute += 5 {
		call(minute, 10+minute%60, "/", 1)
	}
	call(10, 9000, "/", 1) // before the range, but in its first hour
	call(70, 8000, "/healthz", 1)
	call(130, 700, "/", 1)
	call(250, 900, "/", 1)
	call(255, 500, "/", 1)
	call(310, 300, "/loop", 8)
	call(370, 200, "/loop", 1)
	for i, ms := range []int{130, 120, 110} {
		call(430+i, ms, "/calm", 1)
	}
	call(490, 125, "/calm", 1)
	l.Push("shop", true)
	l.params = []string{"service", "web", "role", "request", "sort", "slowest-span", "limit", "2", "exact", "true",
		"start", fmt.Sprint(start.Unix() + 1800), "end", fmt.Sprint(start.Unix() + 36000)}
	for _, c := range []struct {
		spansOfHour float64
		params      []string
		want, lacks string
		hours       time.Duration
	}{
		{spansOfHour: 1e5, want: "[0.9 0.7]"},
		{spansOfHour: 1e6, want: "[0.9 0.7]", hours: 2},
		{spansOfHour: 1e7, want: "[0.9 0.7]", hours: 2},
		{spansOfHour: 1e7, params: []string{"limit", "1"}, want: "[0.9]", hours: 1},
		{spansOfHour: 3e6, params: []string{"limit", "5"}, want: "[0.9 0.7 0.5 0.3 0.2]"},
		{spansOfHour: 1e6, params: []string{"operation", "GET /calm"}, want: "[0.13 0.125]", hours: 2},
		{spansOfHour: 1e7, params: []string{"operation", "GET /calm"}, want: "[0.13 0.12]", lacks: "of the hour with", hours: 1}, // not clearly slower
		{spansOfHour: 1e7, params: []string{"sort", "slowest"}, want: "[0.9 0.7]"},
		{spansOfHour: 1e7, params: []string{"q", "{ duration < 800ms }"}, want: "[0.7 0.5]"}, // rollups cannot tell
		{spansOfHour: 1e7, params: []string{"operation", "GET /loop"}, want: "[0.3 0.2]"},    // its slowest hour has one trace
	} {
		for _, route := range []string{"search", "spans"} {
			q.spansOfHour = c.spansOfHour
			q.searched = 0
			l.lacks = c.lacks
			var got []float64
			for _, listed := range askRoles[traceList](l, route, c.params...).Traces {
				got = append(got, listed.Match.Duration)
			}
			if fmt.Sprint(got) != c.want || c.hours > 0 && q.searched != c.hours*time.Hour {
				t.Errorf("%s, %+v: %v from %v", route, c, got, q.searched)
			}
		}
	}
}

func TestSlowestCallsThatOnlyRollupsKeep(t *testing.T) {
	l := newRolesLab(t)
	q := inLargeFleet(l)
	q.spansOfHour = 1e7
	q.kept = "{ duration < 9s } | "
	start := comparedStart.Truncate(time.Hour).Add(-10 * time.Hour)
	for hour, slowest := range []time.Duration{10, 10, 10, 8} {
		for _, duration := range []time.Duration{slowest * time.Second, 50 * time.Millisecond} {
			s := served("web", "/")
			s.Duration = duration
			l.chain(int(start.Sub(comparedStart).Seconds())+3600*hour+60, false, s)
		}
	}
	l.Push("shop", true)
	l.params = []string{"service", "web", "role", "request", "sort", "slowest-span", "limit", "2", "exact", "true",
		"start", fmt.Sprint(start.Unix()), "end", fmt.Sprint(start.Unix() + 36000)}
	if got := askRoles[traceList](l, "search").Traces; len(got) != 2 || got[0].Match.Duration != 8 {
		t.Errorf("%+v, want the call of 8 s first", got)
	}
}

func TestNeighboursInALargeFleet(t *testing.T) {
	const services = 300
	l := newRolesLab(t)
	q := inLargeFleet(l)
	toDatabase := func(service, name string, n int) spans.Span {
		return spans.Span{Service: service, Name: name, Kind: clientKind, Attributes: spans.Attributes{"db.system.name": "postgresql", "server.address": fmt.Sprint("db", n)}}
	}
	for i := range services {
		caller := fmt.Sprint("s", i)
		callee := fmt.Sprint("s", i+1)
		l.chain(i, false, calling(caller, callee), served(callee, "/"), toDatabase(callee, "SELECT", i%100))
	}
	l.chain(1, true, calling("s200", "s8"))
	for second := range 20 {
		l.chain(second, true, toDatabase("s8", "pg.connect", 50))
	}
	l.Push("shop", true)
	got := askRoles[graphAnswer](l, "graph", "service", "s8")
	if len(got.Edges) != 5 || q.edges > services/10 {
		t.Errorf("%d edges were read for %+v", q.edges, got.Edges)
	}
	want := askRoles[graphAnswer](l, "graph")
	want.Around("s8", 1)
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got  %+v\nwant %+v", got.Map, want.Map)
	}
}

func TestOneVersionNeedsNoMinutes(t *testing.T) {
	s := newSite(t, []siteCall{{second: 1}, {second: 200}})
	askSite[deploymentsAnswer](s, "deployments", "service", "pay")
	for _, r := range s.requests {
		if uint32(r.To-r.From) != r.Step {
			t.Errorf("it reads several steps: %+v", r)
		}
	}
}
