package promeval

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/value"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"
	promstorage "github.com/prometheus/prometheus/storage"

	"github.com/clewtrace/clew/storage/tenant"
)

// The metrics of events, whose series have the value 1 while an event lasts.
const (
	MetricIncident   = "clew_incident"
	MetricDeployment = "clew_deployment"
)

var eventFamilies = []Family{
	{MetricDeployment, "gauge", "", "1 in the minute in which a service began to run a version."},
	{MetricIncident, "gauge", "", "1 while an incident lasts, with the labels of its alert."},
}

// Events returns the events that a request asks for, as the user in the context may see them. It may return more.
type Events func(context.Context, tenant.ID, EventRequest) ([]Event, Notes, error)

// EventRequest asks for the events of a metric that overlap the time from Start up to End.
type EventRequest struct {
	Metric     string
	Start, End time.Time
	// Services, if not empty, are the only values of the label service that the query can use.
	Services []string
}

// Event lasts from From up to To, in milliseconds since the Unix epoch.
type Event struct {
	Labels   map[string]string
	From, To int64
}

// EventFamilies returns the metrics of events, if the Engine has a source for them.
func (e *Engine) EventFamilies() []Family {
	if e.opts.Events == nil {
		return nil
	}
	return eventFamilies
}

// NamesEvents reports whether a selector spells out the name of a metric of events. Any other selector gets no events,
// so that a selector that matches many names does not scan spans for them.
func NamesEvents(matchers []*labels.Matcher, metric string) bool {
	return slices.Contains(onlyValues(matchers, nameLabel), metric) && accepts(matchers, nameLabel, metric)
}

// selectEvents returns the metrics of events that a selector gets. A recording rule of the same name takes precedence.
func (c *catalog) selectEvents(matchers []*labels.Matcher, extra Describer) (metrics []string) {
	for _, f := range eventFamilies {
		isRecorded := func(s Shape) bool { return s.name() == f.Name }
		if NamesEvents(matchers, f.Name) && !slices.ContainsFunc(c.describeExtra(matchers, extra), isRecorded) {
			metrics = append(metrics, f.Name)
		}
	}
	return metrics
}

// eventSelection is a selector of events in a query.
type eventSelection struct {
	matchers []*labels.Matcher
	// times are those at which the selector is evaluated, and over is its range, or 0.
	times grid
	over  time.Duration
}

// planEvents notes a selector if it gets events. g has its offset and its @ modifier applied.
func (q *query) planEvents(v *parser.VectorSelector, g grid, over time.Duration) error {
	if len(q.selectEvents(v.LabelMatchers, q)) == 0 {
		return nil
	}
	if v.Timestamp != nil {
		g.step = 1
	}
	q.eventSelections = append(q.eventSelections, eventSelection{v.LabelMatchers, g, over})
	return q.checkRange(max(g.length(), over))
}

// period returns the time whose events can give a sample.
func (s *eventSelection) period() (from, to int64) {
	if s.over == 0 {
		return s.times.first, s.times.last() + s.times.step
	}
	return s.times.first - s.over.Milliseconds(), s.times.last() + 1
}

// samplesOf returns the times at which an event has a sample.
//
// A selector without a range has one at each step within the event. An event that lies between two steps has it at the
// first of them, so that no step is long enough to skip it. The second would not do: Grafana rounds the end of its range
// down to a step.
func (s *eventSelection) samplesOf(e Event) []grid {
	from, to := s.period()
	if s.over > 0 {
		step := max(min(s.over, time.Minute), time.Second).Milliseconds()
		return []grid{{e.From, 1, 1}, multiples(max(e.From, from), min(e.To, to)-1, step)}
	}
	g := s.times
	first := floorDiv(max(e.From, from)-g.first-1, g.step) + 1
	last := floorDiv(min(e.To, to)-g.first-1, g.step)
	first = min(first, last)
	return []grid{{g.at(int(first)), g.step, int(last-first) + 1}}
}

// eventSeries is the events that have the same labels.
type eventSeries struct {
	labels labels.Labels
	events []Event
}

// readEvents returns the series that match a selector, and have an event from one time up to another.
func (q *query) readEvents(ctx context.Context, matchers []*labels.Matcher, from, to int64) ([]eventSeries, error) {
	from = max(from, 0)
	to = min(to, q.now.UnixMilli()+1)
	if q.opts.Events == nil || from >= to {
		return nil, nil
	}
	byLabels := map[string]eventSeries{}
	for _, metric := range q.selectEvents(matchers, q) {
		request := EventRequest{Metric: metric, Start: time.UnixMilli(from), End: time.UnixMilli(to), Services: onlyValues(matchers, "service")}
		events, notes, err := q.opts.Events(ctx, q.id, request)
		if err != nil {
			return nil, err
		}
		q.addCompleteness(&notes.Completeness)
		for _, warning := range notes.Warnings {
			addNote(&q.notes.Warnings, warning)
			q.caveats.omit(warning)
		}
		for _, e := range events {
			own := labelsOfEvent(metric, e)
			differs := func(m *labels.Matcher) bool { return !Matches(m, own.Get(m.Name)) }
			e.To = min(e.To, q.now.UnixMilli()+1)
			if max(e.From, from) < min(e.To, to) && !slices.ContainsFunc(matchers, differs) {
				key := own.String()
				byLabels[key] = eventSeries{own, append(byLabels[key].events, e)}
			}
		}
	}
	all := slices.SortedFunc(maps.Values(byLabels), func(a, b eventSeries) int { return labels.Compare(a.labels, b.labels) })
	return all, q.reserve(len(all), 0)
}

func labelsOfEvent(metric string, e Event) labels.Labels {
	b := labels.NewBuilder(labels.FromStrings(nameLabel, metric))
	for name, text := range e.Labels {
		b.Set(name, labelValue(text)) // leaves out an empty value
	}
	return b.Labels()
}

// fetchEvents builds the series of all selectors of events.
func (q *query) fetchEvents(ctx context.Context) error {
	q.events = map[*labels.Matcher][]promstorage.Series{}
	for _, s := range q.eventSelections {
		from, to := s.period()
		found, err := q.readEvents(ctx, s.matchers, from, to)
		if err != nil {
			return err
		}
		for _, one := range found {
			points, err := q.pointsOf(&s, one.events)
			if err != nil {
				return err
			}
			series := promql.NewStorageSeries(promql.Series{Metric: one.labels, Floats: points})
			q.events[s.matchers[0]] = append(q.events[s.matchers[0]], series)
		}
	}
	return nil
}

// pointsOf returns the samples of one series. A stale marker at the step after each event keeps the engine from
// repeating its value.
func (q *query) pointsOf(s *eventSelection, events []Event) ([]promql.FPoint, error) {
	var ones, markers []promql.FPoint
	for _, e := range events {
		for _, g := range s.samplesOf(e) {
			if err := cmp.Or(q.checkSteps(g), q.reserve(0, g.n)); err != nil {
				return nil, err
			}
			for i := range g.n {
				ones = append(ones, promql.FPoint{T: g.at(i), F: 1})
			}
			if s.over == 0 {
				markers = append(markers, promql.FPoint{T: g.at(g.n), F: math.Float64frombits(value.StaleNaN)})
			}
		}
	}
	// Where another event continues the series, its sample comes first and replaces the marker.
	points := slices.Concat(ones, markers)
	slices.SortStableFunc(points, func(a, b promql.FPoint) int { return cmp.Compare(a.T, b.T) })
	return slices.CompactFunc(points, func(a, b promql.FPoint) bool { return a.T == b.T }), nil
}

// listEvents adds the series of a selector that have an event between two times to a listing.
func (q *query) listEvents(ctx context.Context, matchers []*labels.Matcher, start, end time.Time) error {
	found, err := q.readEvents(ctx, matchers, start.UnixMilli(), end.UnixMilli()+1)
	for _, one := range found {
		q.listedEvents = append(q.listedEvents, one.labels)
	}
	return err
}
