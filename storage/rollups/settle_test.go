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

// A refused call that converted counts have as an error is subtracted as none.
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
