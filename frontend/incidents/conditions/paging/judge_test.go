package paging

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

// pagesOfService returns the conditions that page for some operations and their sum. It reads no spans.
func pagesOfService(t *testing.T, minutes int, operations map[string]func(minute int) shape, thin func(minute int) shape) (known []Condition) {
	t.Helper()
	rng := rand.New(rand.NewPCG(1, 1))
	sum := countsOf(rng, Key{Type: Service}, minutes, 1, thin)
	var all []*Entry
	for _, name := range []string{"a", "b"} {
		e := countsOf(rng, Key{Type: Operation, Name: name}, minutes, 1, operations[name])
		e.isPart = true
		for i := range e.Minutes {
			sum.Minutes[i].Add(&e.Minutes[i].Sample, 1)
		}
		all = append(all, e)
	}
	all = append(all, sum)
	for now := hour; now < minutes; now++ {
		j := &judge{To: sum.minute(now), Known: known, first: origin, checks: maxChecks, rechecks: maxRechecks, hangChecks: maxChecks}
		j.survey, j.source = &survey{}, emptySource{}
		j.reader = traffic.NewReader(j.source, traffic.Rules{}, j.first, j.To+1)
		j.environment = j.newEntry(Key{Type: Environment})
		entries := slices.Clone(all)
		for i, e := range all {
			entries[i], j.From = roundOf(e, now)
		}
		j.judgeService(t.Context(), entries)
		known = remember(t, known, j.Conditions)
	}
	return known
}

// emptySource leaves a fall by chance without any sign of a hang.
type emptySource struct{}

func (emptySource) Rollups(context.Context, tenant.ID, *rollups.Request) (*rollups.Answer, error) {
	return &rollups.Answer{}, nil
}

func (emptySource) SearchTraceQL(context.Context, tenant.ID, *traceql.SearchRequest) (*traceql.SearchAnswer, error) {
	return &traceql.SearchAnswer{}, nil
}

func (emptySource) QueryMetrics(context.Context, tenant.ID, *traceql.MetricsRequest) (*traceql.MetricsAnswer, error) {
	return &traceql.MetricsAnswer{}, nil
}

func TestSumPagesOnlyForHarmThatNoOperationShows(t *testing.T) {
	usual := shape{perMinute: 60}
	down := shape{perMinute: 60, failing: 1}
	operations := map[string]func(int) shape{"a": between(usual, down, 90, 95), "b": between(usual, down, 120, 125)}
	for name, c := range map[string]struct {
		thin func(int) shape
		want []string
	}{
		"two operations fail in turn": {between(usual, usual, 0, 0), []string{"a", "b"}},
		"thin routes go on failing":   {between(usual, down, 120, 180), []string{"a", "b", ""}},
	} {
		var got []string
		for _, page := range pagesOfService(t, 180, operations, c.thin) {
			got = append(got, page.Name)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: %q", name, got)
		}
	}
}

// noSpans is a source whose rollups are empty, or cannot be read.
type noSpans struct {
	spans.Counter
	err error
}

func (s noSpans) Rollups(context.Context, tenant.ID, *rollups.Request) (*rollups.Answer, error) {
	return &rollups.Answer{}, s.err
}

func TestRenamedConsumerIsNotStuck(t *testing.T) {
	const stops = 2 * hour
	const end = stops + 6
	queue := rollups.Node{Name: "orders", Kind: rollups.Queue}
	edge := func(client, server rollups.Node, from, to rollups.Minute) rollups.Series {
		s := rollups.Series{Client: client, Server: server, Role: derived.RoleRequest}
		for m := from; m < to; m++ {
			s.Points = append(s.Points, rollups.Point{Minute: origin + m, Calls: 10})
		}
		return s
	}
	// The other refutations cannot read anything, so they leave it unconfirmed.
	for otherBegins, want := range map[rollups.Minute]Excuse{stops: Renamed, 0: Unconfirmed} {
		edges := []rollups.Series{
			edge(rollups.Node{Name: "shop", Kind: rollups.Service}, queue, 0, end),
			edge(queue, rollups.Node{Name: "old", Kind: rollups.Service}, 0, stops),
			edge(queue, rollups.Node{Name: "other", Kind: rollups.Service}, otherBegins, end),
		}
		j := &judge{From: origin + stops, To: origin + end, first: origin, source: noSpans{err: errors.New("unread")}}
		j.environment = j.newEntry(Key{Type: Environment})
		j.survey = newSurvey(j.first, j.To)
		for i := range edges {
			j.survey.addEdge(&edges[i])
		}
		j.judgeStuck(t.Context(), j.queueOf(Key{Type: Queue, Service: "old", Name: queue.Name}, edges), edges)
		if len(j.Conditions) != 1 || j.Conditions[0].Excuse != want {
			t.Errorf("want %q, and have %+v", want, j.Conditions)
		}
	}
}

func TestNamesStayTextInQueries(t *testing.T) {
	for _, name := range []string{`a" || true || "`, `back\slash\`, "two\nlines", "`} {", "\xff\x00é"} {
		known := Condition{Type: Operation, Service: name, Name: "GET " + name, Signal: Failed, Since: origin, Last: origin, Fired: origin + 1}
		a, err := Judge(t.Context(), noSpans{}, tenant.Single, Request{From: origin, To: origin + 5, Known: []Condition{known}})
		if err != nil || len(a.Conditions) != 1 {
			t.Fatalf("%q: %v, %+v", name, err, a)
		}
		for _, query := range []string{a.Conditions[0].Query, a.Conditions[0].Selection} {
			if _, err := traceql.Parse(query); err != nil || !strings.Contains(query, strconv.Quote(known.Name)) {
				t.Errorf("%s: %v", query, err)
			}
		}
	}
}

func TestOddRangesHaveNoConditions(t *testing.T) {
	for _, r := range []Request{{}, {From: 3, To: 9}, {From: origin, To: origin}, {From: origin + day, To: origin}} {
		if a, err := Judge(t.Context(), noSpans{}, tenant.Single, r); err != nil || len(a.Conditions) > 0 {
			t.Errorf("%d to %d: %v, %+v", r.From, r.To, err, a)
		}
	}
}
