package findings

import (
	"encoding/json"
	"slices"
	"testing"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/storage/tenant"
)

func asJSON(v any) string {
	data, _ := json.Marshal(v)
	return string(data)
}

// counts returns the Counts of the first finding.
func (w *world) counts(f *Finding) *Counts {
	w.t.Helper()
	a, err := Find(w.t.Context(), w.querier, tenant.Single, Request{Start: now.Add(-time.Hour), End: now, Causes: true, Count: f, Rules: w.rules})
	if err != nil {
		w.t.Fatal(err)
	}
	return a.Findings[0].Counted
}

func TestCountsOfRequestsAndMessages(t *testing.T) {
	w := newWorld(t).run(20, 30, func(m, i int) *step {
		root := pick(i < 10, server("web", 5), consumer("mailer", 0))
		root.children = []*step{query(3).failing(m >= -4, "read only"), query(3).failing(m >= -4, "read only")}
		return root.passing()
	})
	f := w.find(true)[0]
	if got := asJSON(w.counts(f)); got != `{"lost":40,"background":{"lost":80}}` || f.Counted != nil {
		t.Errorf("%s, and %s without asking", got, asJSON(f.Counted))
	}
	// Each request has three spans.
	for budget, wantsCount := range map[int]bool{3 * 120: true, 3*120 - 1: false} {
		c := &counter{finder: &finder{source: w.querier, tenant: tenant.Single, Answer: &Answer{}}, group: f.group, budget: budget}
		lost, _ := c.requests(t.Context(), Errors, (*span).failsEntry)
		if (lost != nil) != wantsCount {
			t.Errorf("with a budget of %d spans: %s", budget, asJSON(lost))
		}
	}
}

func TestCountsLeaveOutTheUsualRefusals(t *testing.T) {
	w := newWorld(t).run(20, 30, func(m, i int) *step {
		return server("web", 5, query(3).failing(m >= -4, "paused")).failing(m >= -4 && i >= 20, "gave up").with("http.response.status_code", pick(i == 0, 404, 200))
	})
	if got := asJSON(w.counts(w.find(true)[0])); got != `{"lost":40,"background":{"lost":0}}` {
		t.Error(got)
	}
}

// A request that fails above a service that has handled the failed call is not harmed, although a search finds it.
func TestSpansOfCountsAreThoseThatWereHarmed(t *testing.T) {
	w := newWorld(t).run(20, 30, func(m, i int) *step {
		cart := server("cart", 5, query(3).failing(m >= -4, "paused")).failing(m >= -4 && i > 0, "gave up")
		return server("web", 5, cart).failing(m >= -4, "gave up")
	})
	counts := w.counts(w.find(true)[0])
	lost, some := counts.Spans(false)
	if lost == nil || *lost != 4*29 || len(some) != *lost {
		t.Errorf("%s with %d spans", asJSON(counts), len(some))
	}
	delayed, _ := counts.Spans(true)
	if delayed != nil {
		t.Errorf("%d are delayed", *delayed)
	}
}

func TestLargeCountKeepsTheNewestAndTheSlowest(t *testing.T) {
	var all []spans.Counted
	for i := range uint64(5 * keptEntries) {
		all = append(all, spans.Counted{Start: i, End: 5 * keptEntries}) // the oldest are the slowest
	}
	count, kept := countAndKeep(all)
	isBetween := func(s spans.Counted) bool { return s.Start >= keptEntries && s.Start < 4*keptEntries }
	if *count != len(all) || len(kept) != 2*keptEntries || slices.ContainsFunc(kept, isBetween) {
		t.Errorf("%d of %d are kept, or the wrong ones", len(kept), *count)
	}
}

func TestCountsIncludeTheUsualFailures(t *testing.T) {
	w := newWorld(t).run(20, 30, func(m, i int) *step {
		return server("web", 5, query(3).failing(m >= -4 || i < 8, "read only")).passing()
	})
	f := w.find(true)[0]
	if got := asJSON(w.counts(f)); got != `{"lost":120,"background":{"lost":0}}` || f.Harm.Lost != 120-4*8 {
		t.Errorf("%s, and the estimate %+v", got, f.Harm)
	}
}
