package scale

import (
	"bytes"
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/clewtrace/clew/internal/loadgen"
)

// TestDayTruth compares counts by minute with those of all spans.
func TestDayTruth(t *testing.T) {
	to := time.Unix(1_750_000_320, 0)
	cfg := loadgen.DefaultConfig()
	cfg.Spans, cfg.PausedTraces, cfg.Retried = 60_000, 0.01, 0.1
	cfg.SpansPerSecond, cfg.Origin = float64(cfg.Spans)/scaleWindow.Seconds(), to.Add(-30*time.Second-scaleWindow)
	d := newDayTruth(1, to, 24*time.Hour)
	in := (&Day{to: to}).Newest(3 * time.Hour)
	after := uint64(to.Add(-in.Length).UnixNano())
	var want minuteTruth
	users := map[string]bool{}
	cfg.Watch = func(s *loadgen.Span) {
		d.watch(s)
		if s.Start <= after {
			return
		}
		want.Spans++
		if s.Error {
			want.Errors++
		}
		if s.User != "" {
			users[s.User] = true
		}
	}
	g, err := loadgen.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	for {
		if _, ok := g.Next(nil); !ok {
			break
		}
	}
	if all := d.last(24 * time.Hour); d.Outside != 0 || all.Spans != g.Stats().Spans || all.Calls == 0 || all.Calls >= all.Spans || all.Servers == 0 {
		t.Errorf("%d spans outside, %+v of %d", d.Outside, all, g.Stats().Spans)
	}
	dir := t.TempDir()
	if err := d.save(dir); err != nil {
		t.Fatal(err)
	}
	if d, err = readTruth(dir); err != nil {
		t.Fatal(err)
	}
	if got := d.last(in.Length); got.Spans != want.Spans || got.Errors != want.Errors || d.usersOf(in.Length) != len(users) {
		t.Errorf("%+v and %d users, want %+v and %d", got, d.usersOf(in.Length), want, len(users))
	}
	checkAnswers(t, d, in)
	if d, err := readTruth(t.TempDir()); d != nil || err != nil || d.last(time.Hour) != nil {
		t.Errorf("data of which nothing is known: %v, %v", d, err)
	}
}

// checkAnswers tests the checks with correct answers, and with answers that have one extra span.
func checkAnswers(t *testing.T, d *dayTruth, in Interval) {
	want := d.last(in.Length)
	perSecond := func(n int64) float64 { return float64(n) / in.Step.Seconds() }
	for what, c := range map[string]struct {
		check func([]byte, Interval, *dayTruth) error
		body  func(more int64) string
	}{
		"errors": {checkSeries(sameErrors), func(more int64) string {
			return fmt.Sprintf(`{"series":[{"samples":[{"value":1},{"value":%v}]}]}`, perSecond(want.Errors+more)-1)
		}},
		"calls": {checkCalls, func(more int64) string {
			return fmt.Sprintf(`{"data":[{"parent":"a","callCount":1},{"child":"b","callCount":%d},{"parent":"a","connectionType":"database","callCount":5}]}`, want.Calls+more-1)
		}},
		"compare": {checkSeries(sameCompared), func(more int64) string {
			return fmt.Sprintf(`{"series":[{"labels":[{"key":"__meta_type","value":{"stringValue":"baseline"}},{"key":"kind","value":{"stringValue":"server"}}],"value":%d}]}`, want.Servers+more)
		}},
		"rates": {checkSeries(sameRates), func(more int64) string {
			var all []map[string]any
			for name, n := range want.Services {
				all = append(all, map[string]any{"labels": []any{map[string]any{"key": "resource.service.name", "value": map[string]string{"stringValue": name}}}, "value": perSecond(n + more)})
			}
			b, _ := json.Marshal(map[string]any{"series": all})
			return string(b)
		}},
		"users": {checkUsers, func(more int64) string {
			return fmt.Sprintf(`{"tagValues":[%s{}]}`, bytes.Repeat([]byte("{},"), d.usersOf(in.Length)-1+int(more)))
		}},
	} {
		if err := c.check([]byte(c.body(0)), in, d); err != nil {
			t.Errorf("%s: a right answer: %v", what, err)
		}
		if c.check([]byte(c.body(1)), in, d) == nil {
			t.Errorf("%s: one too many is not found", what)
		}
	}
}

// TestColumns checks that every column begins and ends on a step boundary, so that it covers whole
// minutes.
func TestColumns(t *testing.T) {
	d := &Day{to: time.Unix(1_750_000_320, 0), Length: 24 * time.Hour}
	for _, share := range shares {
		in := d.Newest(time.Duration(share * float64(d.Length)))
		if in.To.Unix()%int64(in.Step.Seconds()) != 0 || in.Length%in.Step != 0 || in.Step%time.Minute != 0 || in.Length/in.Step > 240 {
			t.Errorf("%v of a day: %+v", share, in)
		}
	}
}

func TestGrowth(t *testing.T) {
	spans := []float64{1, 3, 10}
	for want, costs := range map[string][]time.Duration{
		"none":  {time.Millisecond, 3 * time.Millisecond, 90 * time.Millisecond}, // nothing that could be told from chance
		"1 ×":   {time.Second, 3 * time.Second, 10 * time.Second},
		"3 ×":   {time.Second, 9 * time.Second, 9 * time.Second},
		"0.3 ×": {time.Second, time.Second / 2, 500 * time.Millisecond},
	} {
		if got := growth(costs, spans); got != want {
			t.Errorf("%v: %s, want %s", costs, got, want)
		}
	}
}

// TestBusyRange checks that sparse points outside the traffic are ignored.
func TestBusyRange(t *testing.T) {
	all, err := seriesOf([]byte(`{"series":[{"samples":[{"timestampMs":"1000","value":3},{"timestampMs":"2000","value":200},{"timestampMs":3000,"value":100}]},
		{"samples":[{"timestampMs":"3000","value":1},{"timestampMs":"9000","value":7},{"timestampMs":"4000","value":0}]}]}`))
	if err != nil {
		t.Fatal(err)
	}
	if from, to := busyRange(all); from.UnixMilli() != 2000 || to.UnixMilli() != 3000 {
		t.Errorf("from %v to %v", from, to)
	}
	if from, _ := busyRange(nil); !from.IsZero() {
		t.Errorf("nothing is busy, but from %v", from)
	}
}

// TestSlowerCells checks that only a median above the bound is listed, and that one noisy round is not.
func TestSlowerCells(t *testing.T) {
	of := func(milliseconds ...time.Duration) (s samples) {
		for _, ms := range milliseconds {
			s.add(outcome{cpu: ms * time.Millisecond})
		}
		return s
	}
	rows := []queryRow{
		{visitOf("rate"), []cell{{of(200, 700, 210), of(200, 200, 60), ""}, {of(90, 90, 90), of(10, 10, 10), "/a .b: 1 against 2"}}},
		{visitOf("… refreshed"), []cell{{of(230, 230, 230), of(200, 200, 200), ""}, {of(240, 100, 310), of(200, 900, 190), ""}}},
	}
	var out bytes.Buffer
	printComparison(&out, rows, []Interval{{Length: time.Hour}, {Length: 24 * time.Hour}})
	want := "\nCells above 1.15 times the CPU time of the other binary: 1\n\n" +
		"- rate … refreshed, 24 h: 1.20 × (240 ms, 100 ms, 310 ms against 200 ms, 900 ms, 190 ms)\n" +
		"\nCells whose answers differ from those of the other binary: 1\n\n- rate, 24 h: /a .b: 1 against 2\n"
	if out.String() != want {
		t.Errorf("got %q, want %q", out.String(), want)
	}
}

func TestNoRatioToAnIncompleteAnswer(t *testing.T) {
	var c cell
	c.ours.add(outcome{cpu: time.Second})
	c.theirs.add(outcome{cpu: 500 * time.Millisecond, partial: true})
	if got := c.comparison(); c.ratio() != 0 || got != "; the other binary: incomplete" {
		t.Errorf("ratio %v, %q", c.ratio(), got)
	}
	c.ours.partial = true
	if c.ratio() != 2 {
		t.Errorf("both are incomplete: ratio %v", c.ratio())
	}
}

func TestDifferenceOfAnswers(t *testing.T) {
	ours := []answer{{"/a", []byte(`{"series": [{"value": 0.3}], "metrics": {"inspectedBytes": 1}}`)}}
	for theirs, want := range map[string]string{
		`{"series": [{"value": 0.30000000000000004}], "metrics": {"inspectedBytes": 2}}`: "",
		`{"series": [{"value": 0.4}]}`:                      "/a .series[0].value: 0.3 against 0.4",
		`{"series": []}`:                                    "/a .series: 1 elements against 0",
		`{"series": [{"value": 0.3}], "status": "PARTIAL"}`: "/a .status: <nil> against PARTIAL",
	} {
		if got := differenceOf(ours, []answer{{"/a", []byte(theirs)}}); got != want {
			t.Errorf("%s: %q, want %q", theirs, got, want)
		}
	}
}
