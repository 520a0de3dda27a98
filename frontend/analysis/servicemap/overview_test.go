package servicemap

import (
	"math"
	"slices"
	"testing"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
)

func TestHarmHeadsTheList(t *testing.T) {
	type period struct {
		calls, errors int
		took          time.Duration
	}
	const ms = time.Millisecond
	w := Window{From: 1001, To: 1002, Step: 1, Now: rollups.Minute(2000).Time()}
	o := NewOverview(w, traffic.NewReader(nil, traffic.Rules{}, w.From, w.To), false)
	for name, periods := range map[string][2]period{
		"outage":         {{5000, 0, 50 * ms}, {5000, 4000, 50 * ms}},
		"small and slow": {{100, 0, time.Microsecond}, {100, 0, 900 * ms}},
		"twice as slow":  {{9000, 0, 50 * ms}, {9000, 0, 100 * ms}},
		"always failing": {{500, 300, 50 * ms}, {500, 300, 50 * ms}},
		"almost dead":    {{4000, 800, 50 * ms}, {200, 0, 50 * ms}},
		"calm":           {{8000, 0, 50 * ms}, {8000, 0, 50 * ms}},
		"far faster":     {{300, 0, 30 * time.Second}, {300, 0, 400 * time.Microsecond}},
		"recovered":      {{200, 100, 50 * ms}, {200, 0, 50 * ms}},
	} {
		s := rollups.Series{Service: name, Kind: 2, Role: derived.RoleRequest}
		for i, p := range periods {
			point := rollups.Point{Minute: rollups.Minute(1000 + i), Calls: float64(p.calls), Errors: float64(p.errors)}
			for range p.calls {
				point.Durations.Observe(int64(p.took))
			}
			s.Points = append(s.Points, point)
		}
		o.Add([]rollups.Series{s})
	}
	rows, _ := o.Services(nil, 100)
	var got []string
	for _, r := range rows {
		if got = append(got, r.Name); r.Change != nil {
			got[len(got)-1] += ": " + r.Change.Of
		}
	}
	want := []string{"outage: errors", "small and slow: p95", "twice as slow: p95", "always failing", "almost dead: rate", "calm", "far faster: p95", "recovered: errors"}
	if !slices.Equal(got, want) {
		t.Errorf("got  %q\nwant %q", got, want)
	}
}

// A running minute is left out of the rates, unless the line would then have no calls.
func TestRateOfTheFirstSeconds(t *testing.T) {
	const from = rollups.Minute(29_000_000)
	w := Window{From: from, To: from + 2, Step: 1, Now: (from + 1).Time().Add(10 * time.Second)}
	o := &Overview{window: w, first: from}
	young := o.lines(w, []linePoint{{minute: from + 1, calls: 50}})
	if !slices.Equal(young.Rate, []Value{0, 5}) {
		t.Errorf("ten seconds of calls: %v", young.Rate)
	}
	older := o.lines(w, []linePoint{{minute: from, calls: 300}, {minute: from + 1, calls: 20}})
	if older.Rate[0] != 5 || !math.IsNaN(float64(older.Rate[1])) {
		t.Errorf("70 seconds of calls: %v", older.Rate)
	}
}
