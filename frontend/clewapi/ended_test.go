package clewapi

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/servicemap"
	"github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

// healthOnAllPages returns what each route says of a service that web calls, in some minutes from comparedStart on.
func (s *site) healthOnAllPages(service string, minutes int) map[string]servicemap.Health {
	end := comparedStart.Add(time.Duration(minutes) * time.Minute)
	rows := askSite[servicesAnswer](s, "services", rangeParams(comparedStart, end, "examine", "true")...).Services
	one := askSite[servicesAnswer](s, "services", rangeParams(comparedStart, end, "examine", "true", "service", service)...)
	graph := askSite[graphAnswer](s, "graph", rangeParams(comparedStart, end, "examine", "true")...)
	return map[string]servicemap.Health{
		"list":      rows[slices.IndexFunc(rows, func(r servicemap.Row) bool { return r.Name == service })].Health,
		"service":   one.Services[0].Health,
		"operation": one.Operations[0].Health,
		"node":      graph.Nodes[slices.IndexFunc(graph.Nodes, func(n servicemap.Node) bool { return n.Name == service })].Health,
		"edge":      graph.Edges[slices.IndexFunc(graph.Edges, func(e servicemap.Edge) bool { return e.To == service })].Health,
	}
}

func TestEndedTroubleHasItsTimes(t *testing.T) {
	const minutes = 30
	const again = 22
	rnd := rand.New(rand.NewPCG(testseed.New(t), 0))
	from := 2 + rnd.IntN(12)
	to := from + 3 + rnd.IntN(4)
	var calls []siteCall
	for second := -minutes * 60; second < minutes*60; second += 3 {
		during := second >= from*60 && second < to*60
		lately := second >= (minutes-5)*60
		slow := siteCall{second: second, service: "was slow"}
		if during {
			slow.took = time.Second
		}
		mixed := siteCall{second: second, service: "was slow beside slower calls", took: slow.took}
		if second%30 == 0 {
			mixed.took = 1100 * time.Millisecond
		}
		drifting := siteCall{second: second, service: "drifts", took: 5 * time.Millisecond}
		if second >= 0 {
			drifting.took = 9 * time.Millisecond
		}
		calls = append(calls, slow, mixed, drifting,
			siteCall{second: second, service: "has always failed", status: spans.ErrorIf(second%9 == 0 || during)},
			siteCall{second: second, service: "failed", status: spans.ErrorIf(during)},
			siteCall{second: second, service: "failed twice", status: spans.ErrorIf(during || second/60 == again && second%6 == 0)},
			siteCall{second: second, service: "fails", status: spans.ErrorIf(lately)},
			siteCall{second: second, service: "fails again", status: spans.ErrorIf(during || lately && second%30 == 0)},
			siteCall{second: second, url: "https://bank.test/", clientStatus: spans.ErrorIf(during)})
	}
	s := newSite(t, calls)
	at := func(minute int) time.Time { return comparedStart.Add(time.Duration(minute) * time.Minute) }
	failed := func(from, to int) servicemap.Ended {
		return servicemap.Ended{Trouble: servicemap.Failing, Since: at(from).UnixMilli(), Until: at(to).UnixMilli()}
	}
	expect := func(what string, h servicemap.Health, trouble string, isOver bool) {
		t.Helper()
		var want []servicemap.Ended
		if isOver {
			want = append(want, servicemap.Ended{Trouble: trouble, Since: at(from).UnixMilli(), Until: at(to).UnixMilli()})
		}
		if !slices.Equal(h.Ended, want) || !slices.Contains(h.Trouble, trouble) {
			t.Errorf("%s: %v, of which %v has ended, want %s and %v", what, h.Trouble, h.Ended, trouble, want)
		}
	}
	for _, c := range []struct {
		service, trouble string
		minutes          int
		isOver           bool
	}{
		{"failed", servicemap.Failing, minutes, true},
		{"failed", servicemap.Failing, to, false},
		{"failed", servicemap.Failing, to + 1, true}, // as soon as its incident has ended
		{"was slow", servicemap.Slower, minutes, true},
		{"was slow beside slower calls", servicemap.Slower, minutes, true},
		{"fails", servicemap.Failing, minutes, false},
		{"has always failed", servicemap.Failing, minutes, false},
		{"fails again", servicemap.Failing, minutes, false},
	} {
		for page, h := range s.healthOnAllPages(c.service, c.minutes) {
			expect(c.service+" as "+page, h, c.trouble, c.isOver)
		}
	}
	for page, h := range s.healthOnAllPages("drifts", minutes) {
		if len(h.Trouble) > 0 {
			t.Errorf("drifts as %s: %v, although that is too little for an incident", page, h.Trouble)
		}
	}
	twice := []servicemap.Ended{failed(from, to), failed(again, again+1)}
	for page, h := range s.healthOnAllPages("failed twice", minutes) {
		if !slices.Equal(h.Ended, twice) {
			t.Errorf("failed twice as %s: %v, want %v", page, h.Ended, twice)
		}
	}
	if quick := askSite[graphAnswer](s, "graph", rangeParams(at(0), at(minutes))...); !quick.Unconfirmed {
		t.Error("a map without a history does not say that its trouble is unconfirmed")
	}
	bank := askSite[statementsAnswer](s, "statements", rangeParams(at(0), at(minutes), "name", "bank.test")...)
	expect("dependency", bank.Node.Health, servicemap.Failing, true)
	expect("its caller", bank.Callers[0].Health, servicemap.Failing, true)

	// The last hour of a long range is still counted by the minute.
	for _, length := range []time.Duration{3 * time.Hour, 24 * time.Hour} {
		long := askSite[servicesAnswer](s, "services", rangeParams(at(minutes).Add(-length), at(minutes), "examine", "true", "service", "failed")...)
		if h := long.Services[0].Health; len(h.Trouble) != len(h.Ended) {
			t.Errorf("%v: %+v", length, h)
		}
	}
}

func TestNothingIsComparedWithASliver(t *testing.T) {
	const minutes = 20
	steady := func(service string, from int) (calls []siteCall) {
		for second := from; second < minutes*60; second += 2 {
			calls = append(calls, siteCall{second: second, service: service}, siteCall{second: second, url: "https://" + service + ".test/"})
		}
		return calls
	}
	params := rangeParams(comparedStart, comparedStart.Add(minutes*time.Minute))
	for began, isCompared := range map[int]bool{-10: false, -4 * 60: false, -6 * 60: true} {
		s := newSite(t, steady("pay", began))
		pages := s.healthOnAllPages("pay", minutes)
		dependency := askSite[statementsAnswer](s, "statements", append(params, "name", "pay.test")...)
		pages["dependency"] = dependency.Node.Health
		for page, h := range pages {
			if (h.Before != nil) != isCompared || h.New {
				t.Errorf("since %d s, %s: %+v", began, page, h)
			}
		}
		if first := dependency.Statements[0]; (first.Change != nil) != isCompared || first.New {
			t.Errorf("since %d s: the statement %+v", began, first)
		}
	}

	// A service may also begin later than its tenant.
	s := newSite(t, slices.Concat(steady("old", -minutes*60), steady("young", -10), steady("older", -8*60)))
	for _, row := range askSite[servicesAnswer](s, "services", params...).Services {
		if row.Change != nil && row.Name != "web" {
			t.Errorf("%s has changed: %+v", row.Name, row.Change)
		}
	}
}
