package replay

import (
	"fmt"
	"testing"
	"time"

	"github.com/clewtrace/clew/internal/loadgen"
)

func demanded(f Fault) string {
	if f.Page != Must {
		return string(f.Page)
	}
	return fmt.Sprint(f.Severity, " ", f.Due.Sub(f.Start))
}

func TestDemands(t *testing.T) {
	fail := func(o *outcome) { o.failed = true }
	delay := func(by time.Duration) func(*outcome) { return func(o *outcome) { o.took += by } }
	for _, c := range []struct {
		perMinute, oneIn, seconds int
		harm                      func(*outcome)
		want                      string
	}{
		{100, 1, 30, fail, "never"},
		{100, 1, 120, fail, "may"},
		{10, 1, 180, fail, "critical 3m20s"},
		{6, 1, 600, fail, "may"},
		{10, 2, 180, fail, "may"},
		{10, 2, 240, fail, "major 4m0s"},
		{100, 10, 360, fail, "major 6m0s"},
		{60, 10, 360, fail, "may"},
		{100, 20, 600, fail, "may"},
		{10, 1, 240, delay(time.Second), "major 4m0s"},
		{10, 1, 240, delay(time.Second / 2), "may"},
		{60, 1, 300, func(o *outcome) { o.unserved = true }, "critical 5m0s"},
		{20, 1, 300, func(o *outcome) { o.unserved = true }, "may"},
		{10, 1, 420, func(o *outcome) { o.wait = 2 * time.Minute }, "major 7m0s"},
	} {
		f := Fault{Blame: []string{"db"}, Start: minute(10), End: minute(10).Add(time.Duration(c.seconds) * time.Second)}
		var outcomes []outcome
		for i := range 30 * c.perMinute {
			o := outcome{entry: operation{"web", "GET"}, at: minute(0).Add(time.Duration(i) * time.Minute / time.Duration(c.perMinute)), took: time.Millisecond}
			if i%c.oneIn == 0 && (period{f.Start, f.End}).has(o.at) {
				c.harm(&o)
			}
			outcomes = append(outcomes, o)
		}
		f.demand(outcomes)
		if got := demanded(f); got != c.want {
			t.Errorf("one in %d of %d requests a minute for %d s: got %q, want %q", c.oneIn, c.perMinute, c.seconds, got, c.want)
		}
	}
}

// The harm is read from the spans that loadgen has made.
func TestDemandsOfLoadgen(t *testing.T) {
	traffic := NewTraffic(1, 18*time.Minute)
	var faults []loadgen.Fault
	for _, text := range []string{
		"errors service=catalog share=1 from=1m until=6m",
		"errors service=catalog share=0.02 from=7m until=12m",
		"down service=catalog from=13m until=13m20s",
	} {
		f, err := loadgen.ParseFault(text, traffic.Origin)
		if err != nil {
			t.Fatal(err)
		}
		faults = append(faults, f)
	}
	r, err := traffic.Record(faults...)
	if err != nil {
		t.Fatal(err)
	}
	for i, want := range []Demand{Must, May, Never} {
		if got := r.Faults[i]; got.Page != want {
			t.Errorf("fault %d: got %q, want %q", i+1, demanded(got), want)
		}
	}
}
