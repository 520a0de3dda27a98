package rollups

import (
	"fmt"
	"testing"

	"github.com/clewtrace/clew/storage/derived"
)

// A call that is added with guessed facts and subtracted with exact ones, or the reverse, leaves nothing behind.
func TestGuessedEdgesCancel(t *testing.T) {
	const guessed = derived.Guessed
	const probe = derived.HealthPath
	const outdated = derived.Outdated
	const refused = derived.Refused
	type calls map[derived.Facts][]int64 // their durations; a negative one is subtracted
	type sums map[derived.Facts]uint64
	for name, c := range map[string]struct {
		calls calls
		want  sums
	}{
		"nothing to cancel":     {calls{guessed: {10}, 0: {20}, probe: {40}}, sums{guessed: 10, 0: 20, probe: 40}},
		"a correction":          {calls{guessed: {10}, probe: {-10}}, sums{}},
		"beside another call":   {calls{guessed: {10}, 0: {-10, 20}, probe: {40}}, sums{guessed: 20, probe: 40}},
		"removed spans":         {calls{guessed: {-10}, 0: {10}, probe: {40}}, sums{probe: 40}},
		"removed spans, probes": {calls{guessed: {-10}, probe: {10}}, sums{}},
		"outdated":              {calls{outdated: {10, 20}, outdated | probe: {40, 80}, refused: {-10}, probe: {-40}}, sums{outdated: 20, outdated | probe: 80}},
		"it was never added":    {calls{0: {-1000, 20, 40}}, sums{0: 0}},
		"outdated and guessed":  {calls{guessed: {10}, outdated: {20}, 0: {-10}, probe: {40}}, sums{outdated: 20, probe: 40}},
	} {
		total := NewTotal(&Request{Subject: Edges, Step: 1, By: ByFacts, Percentiles: true})
		for facts, durations := range c.calls {
			for _, d := range durations {
				one := NewTable(Finest)
				one.row(Key{Facts: facts}).countOneEnd(&span{duration: max(d, -d)})
				total.add(one.Pack(), float64(d/max(d, -d)), nil)
			}
		}
		got := sums{}
		for _, s := range total.Series() {
			got[s.Facts] = s.Total().Durations.SumLow
		}
		if fmt.Sprint(got) != fmt.Sprint(c.want) {
			t.Errorf("%s: durations by facts are %v, want %v", name, got, c.want)
		}
	}
}

// A refused call that an older block has counted as an error is subtracted as none.
func TestOutdatedErrorsStayPossible(t *testing.T) {
	total := NewTotal(&Request{Subject: Edges, Step: 1, By: ByFacts, HTTPErrors: true})
	stored := NewTable(Finest)
	correction := NewTable(Finest)
	stored.row(Key{Facts: derived.Outdated}).count(call{failed: true, more: 2, client: noDuration})
	correction.row(Key{Facts: derived.Refused}).count(call{failed: true, excused: true, client: noDuration})
	total.Add(stored.Pack())
	total.Subtract(correction.Pack())
	got := total.Series()
	if len(got) != 1 || got[0].Total().Calls != 2 || got[0].Total().Errors != 2 {
		t.Errorf("got %+v, want two failed calls", got)
	}
}

// Rollups of a version of the table that this release does not know answer a request for facts, and one for span metrics.
func TestUnknownDialects(t *testing.T) {
	info := infoOf(nil)
	info.Dialects++
	counts := NewTable(Finest)
	counts.row(Key{Facts: derived.Failed}).count(call{client: noDuration})
	series := counts.Pack()
	for _, c := range []struct {
		view View
		want bool
	}{
		{View{By: ByAll}, true},
		{View{By: ByFacts, HTTPErrors: true}, true},
		{View{By: ByFacts, ExactFacts: true}, false},
		{View{By: ByStage}, false},
		{View{HTTPErrors: true}, false},
	} {
		if c.view.Accepts(nil, Operations, info.Dialects) != c.want {
			t.Errorf("%+v: want %t", c.view, c.want)
		}
	}
	for e := range (Stored{Series: series, Info: &info}).WithFacts(nil, Operations, &View{By: ByFacts}).Series.Entries {
		if got := e.Key().Facts; got != derived.Failed|derived.Outdated {
			t.Errorf("the facts are %x", got)
		}
	}
}

// The ratio of an application covers its sidecar only from format 7 on. That must not cost other services their rollups.
func TestWeightsOfFormat6(t *testing.T) {
	rules, err := derived.Compile(derived.Config{SamplingRatios: map[string]float64{"reviews": 0.1}})
	if err != nil {
		t.Fatal(err)
	}
	info := infoOf(rules.ForFormat(6))
	for _, c := range []struct {
		key    Key
		serves bool
	}{
		{Key{Service: "reviews"}, true},
		{Key{Service: "ratings.shop"}, true},
		{Key{Service: "reviews.shop"}, false},
		{Key{Client: Node{Name: "gateway"}, Server: Node{Name: "reviews.shop"}}, false},
		{Key{Client: Node{Name: "gateway"}, Server: Node{Name: "reviews.db", Kind: Database}}, true},
	} {
		counts := NewTable(Finest)
		counts.row(c.key).count(call{client: noDuration})
		if _, serves := info.Serves(rules, Operations, &View{Weighted: true}, counts.Pack()); serves != c.serves {
			t.Errorf("%+v: want %t", c.key, c.serves)
		}
	}
}
