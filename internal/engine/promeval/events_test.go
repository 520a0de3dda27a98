package promeval

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
	promstorage "github.com/prometheus/prometheus/storage"

	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
)

// withIncidents returns an Engine that has some incidents, and counts how often it reads them.
func withIncidents(o Options, reads *int, events ...Event) *Engine {
	o.Source = &source{}
	o.Events = func(_ context.Context, _ tenant.ID, r EventRequest) ([]Event, Notes, error) {
		*reads++
		isOutside := func(e Event) bool {
			return r.Metric != MetricIncident || e.To <= r.Start.UnixMilli() || e.From >= r.End.UnixMilli()
		}
		return slices.DeleteFunc(slices.Clone(events), isOutside), Notes{}, nil
	}
	return New(DefaultConfig(), o)
}

func TestEventsAtEveryStep(t *testing.T) {
	r := rand.New(rand.NewPCG(testseed.New(t), 0))
	seconds := func(n int) int64 { return noon.UnixMilli() + 1000*int64(n) }
	for range 200 {
		var events []Event
		for range 8 { // some share their labels, as the deployments of one version do
			from := r.IntN(3*3600) / pick(r, 1, 60) * pick(r, 1, 60)
			name := map[string]string{"incident": fmt.Sprint(r.IntN(5))}
			events = append(events, Event{Labels: name, From: seconds(from), To: seconds(from + pick(r, 1, 60, 61, 600, 5000))})
		}
		now := seconds(r.IntN(4 * 3600))
		e := withIncidents(Options{Now: func() time.Time { return time.UnixMilli(now) }}, new(int), events...)
		step := int64(pick(r, 15, 60, 77, 300, 3600)) * 1000
		start := seconds(r.IntN(60) * pick(r, 1, 60))
		steps := int64(r.IntN(3 * 3600_000 / int(step)))
		offset := int64(pick(r, 0, 0, 90_000))
		want := map[string]float64{}
		for _, event := range events {
			event.To = min(event.To, now+1)
			for i := range steps + 1 {
				at := start + i*step - offset
				isWithin := event.From <= at && at < event.To
				isBetweenSteps := at < event.From && event.From < event.To && event.To <= at+step
				if isWithin || isBetweenSteps || i == steps && at < event.From && event.From < min(event.To, at+step) {
					want[fmt.Sprint(event.Labels["incident"], " ", at+offset)] = 1
				}
			}
		}
		query := MetricIncident
		if offset != 0 {
			query += " offset 90s"
		}
		res, err := e.Range(t.Context(), tenant.Single, query, time.UnixMilli(start), time.UnixMilli(start+steps*step), millis(step))
		if err != nil || len(res.Warnings) > 0 {
			t.Fatal(res, err)
		}
		got := map[string]float64{}
		for _, s := range res.Value.(promql.Matrix) {
			for _, p := range s.Floats {
				got[fmt.Sprint(s.Metric.Get("incident"), " ", p.T)] = p.F
			}
		}
		if fmt.Sprint(got) != fmt.Sprint(want) {
			t.Fatalf("%s from %d, %d steps of %d, now %d, with %v:\n got %v\nwant %v", query, start, steps, step, now, events, got, want)
		}
	}
}

func TestEventsInExpressions(t *testing.T) {
	at := func(second int) int64 { return noon.Add(time.Duration(second) * time.Second).UnixMilli() }
	var reads int
	e := withIncidents(Options{}, &reads,
		Event{Labels: map[string]string{"service": "a", "team": "x"}, From: at(70), To: at(80)},
		Event{Labels: map[string]string{"service": "b", "team": ""}, From: at(60), To: at(240)})
	for query, want := range map[string]string{
		`sum(clew_incident) or vector(0)`:                       "{} 0 2 1 1 0 0",
		`group by (team) (clew_incident{team!=""})`:             `{team="x"} 1`,
		`sum(max_over_time(clew_incident[1m])) or vector(0)`:    "{} 0 1 2 1 0 0",
		`sum(count_over_time(clew_incident{service="b"}[10m]))`: "{} 1 2 3 3 3",
		`sum(max_over_time(clew_incident[2m:1m])) or vector(0)`: "{} 0 2 2 1 1 0",
		fmt.Sprintf(`sum(clew_incident @ %d)`, at(65)/1000):     "{} 1 1 1 1 1 1",
		`count({__name__=~"clew_incident|clew_deployment"})`:    "{} 2 1 1",
		`absent(clew_deployment)`:                               "{} 1 1 1 1 1 1",
	} {
		if got := graph(t, e, query, 0, 300, 60); got != want {
			t.Errorf("%s: %s, want %s", query, got, want)
		}
	}
	// A range below a minute must not leave holes.
	if got := graph(t, e, `sum(max_over_time(clew_incident{service="b"}[15s]))`, 60, 225, 15); got != "{}"+strings.Repeat(" 1", 12) {
		t.Errorf("with a range of 15s: %s", got)
	}
	for second, want := range map[int]int{59: 0, 60: 1, 75: 2, 80: 1, 240: 0} {
		res, err := e.Instant(t.Context(), tenant.Single, MetricIncident, time.UnixMilli(at(second)))
		if err != nil || len(res.Value.(promql.Vector)) != want {
			t.Errorf("at second %d: %v, %v, want %d series", second, res, err, want)
		}
	}
	reads = 0
	if got := graph(t, e, `{service="b"} or {__name__=~"clew.*"}`, 0, 300, 60); got != "" || reads > 0 {
		t.Errorf("selectors that do not name the metric get %q, after %d reads", got, reads)
	}

	recorded := promql.Series{Metric: labels.FromStrings(nameLabel, MetricIncident), Floats: []promql.FPoint{{T: at(60), F: 7}}}
	rules := func(context.Context, tenant.ID) promstorage.Queryable { return ruleOfIncidents{stored{recorded}} }
	if got := graph(t, withIncidents(Options{Extra: rules}, &reads), "sum(clew_incident)", 60, 60, 1); got != "{} 7" || reads > 0 {
		t.Errorf("with a recording rule of that name: %s, after %d reads", got, reads)
	}
}

// ruleOfIncidents is a recording rule with the name of the metric of incidents.
type ruleOfIncidents struct{ stored }

func (ruleOfIncidents) Describe([]*labels.Matcher) []Shape {
	return []Shape{AnyShape().Named(MetricIncident)}
}
