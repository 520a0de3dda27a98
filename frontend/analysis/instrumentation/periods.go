package instrumentation

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/servicemap"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/semconv"
)

const (
	// longestPeriod is the most time that is checked.
	longestPeriod = 24 * time.Hour
	// searchedSpans is how many spans of all services the period of a search has at most. A sample of traces would
	// not do instead of a short period: it would have only one of the two halves of a broken trace.
	searchedSpans = 2_000_000
	// firstMinutes is the time in which those spans are looked for first.
	firstMinutes rollups.Minute = 60
)

// period is the time that a check covers.
type period struct {
	storage.TimeRange
	// shortened is set if the service may have earlier spans in the requested range.
	shortened bool
}

// recent is what the rollups say about the newest part of the requested range in which the service has spans.
type recent struct {
	from, to rollups.Minute
	// hasEarlier is set if the service has spans in the requested range before from.
	hasEarlier bool
	// minutes has the service's visible spans. It is empty if there are none.
	minutes map[rollups.Minute]*minute
	// summedTo, unless it is 0, is the end of a time whose spans all count in the minute from. See readSummed.
	summedTo rollups.Minute
	// estimated is set if retention rules have removed some of them.
	estimated bool
	// hasRevision is set if a mesh names the service's versions.
	hasRevision bool
	// fleet has the results of fleetIn.
	fleet map[[2]rollups.Minute][]rollups.Point
}

// minute counts stored spans.
type minute struct{ spans, requests, withoutVersion float64 }

func nanos(t time.Time) uint64 { return uint64(max(t.UnixNano(), 1)) }

func (c *checker) rollups(ctx context.Context, source rollups.Source, r rollups.Request) (*rollups.Answer, error) {
	got, err := source.Rollups(ctx, c.tenant, &r)
	if err == nil {
		c.onRead(&got.Completeness)
	}
	return got, err
}

// ownRollups answers a request for the spans of the service.
func (c *checker) ownRollups(ctx context.Context, r rollups.Request) (*rollups.Answer, error) {
	r.Services = []string{c.Service.Name}
	r.By |= rollups.ByService | rollups.ByNamespace
	got, err := c.rollups(ctx, c.roles, r)
	if err == nil && c.Service.Ambiguous {
		got.Series = slices.DeleteFunc(got.Series, func(s rollups.Series) bool { return s.Namespace != c.Service.Namespace })
	}
	return got, err
}

// mostMinutes returns the length of the longest time range that the checks ask for.
func (c *checker) mostMinutes() rollups.Minute {
	most := min(longestPeriod, cmp.Or(c.MaxRange, longestPeriod))
	return rollups.Minute(max(most/time.Minute, 1))
}

// chooseRecent sets c.from, c.to and c.hasEarlier. The range is empty if the service has no spans.
func (c *checker) chooseRecent(ctx context.Context) error {
	w, most := c.Window, c.mostMinutes()
	c.from, c.to = w.From, w.To
	if w.To-w.From <= most {
		return nil
	}
	got, err := c.ownRollups(ctx, rollups.Request{From: w.From, To: w.To, Step: w.Step})
	if err != nil {
		return err
	}
	c.from, c.to = w.To, w.From
	for _, s := range got.Series {
		c.from = min(c.from, s.Points[0].Minute)
		c.to = max(c.to, s.Points[len(s.Points)-1].Minute+rollups.Minute(w.Step))
	}
	if c.to > c.from+most {
		c.from, c.hasEarlier = c.to-most, true
	}
	return nil
}

// readRecent sets c.recent.
func (c *checker) readRecent(ctx context.Context) error {
	if err := c.chooseRecent(ctx); err != nil || c.from >= c.to {
		return err
	}
	c.fleet = map[[2]rollups.Minute][]rollups.Point{}
	c.minutes = map[rollups.Minute]*minute{}
	if c.to-c.from <= 3*firstMinutes {
		return c.readSteps(ctx, c.from, c.to, 1)
	}
	// The minutes of a day are costly to read in a large fleet, and the checks seldom need any but the last.
	c.summedTo = (c.to - 2*firstMinutes) / 60 * 60
	if err := c.readSteps(ctx, c.from, c.summedTo, uint32(c.summedTo-c.from)); err != nil {
		return err
	}
	return c.readSteps(ctx, c.summedTo, c.to, 1)
}

// readSummed reads the time before c.summedTo by the minute, if it includes a minute.
func (c *checker) readSummed(ctx context.Context, needed rollups.Minute) error {
	to := c.summedTo
	if needed >= to {
		return nil
	}
	c.summedTo = 0
	delete(c.minutes, c.from)
	return c.readSteps(ctx, c.from, to, 1)
}

// endOfLast returns the end of the last minute that passes a test, or 0. A sum must pass it if one of its minutes does.
func (c *checker) endOfLast(ctx context.Context, passes func(rollups.Minute, *minute) bool) (end rollups.Minute, _ error) {
	for at, m := range c.minutes {
		if passes(at, m) {
			end = max(end, at+1)
		}
	}
	if end == 0 || end > c.summedTo {
		return end, nil
	}
	if err := c.readSummed(ctx, end-1); err != nil {
		return 0, err
	}
	return c.endOfLast(ctx, passes)
}

// readSteps adds to c.minutes.
func (c *checker) readSteps(ctx context.Context, from, to rollups.Minute, step uint32) error {
	r := rollups.Request{From: from, To: to, Step: step, By: traffic.ByReason, Attributes: []storage.Field{servicemap.VersionField}}
	restricted := isRestricted(ctx)
	if restricted {
		r.Attributes = append(r.Attributes, storage.Field{Of: storage.OfResource, Key: semconv.K8sNamespace})
	}
	got, err := c.ownRollups(ctx, r)
	if err != nil {
		return err
	}
	c.estimated = c.estimated || got.Completeness.Estimated
	for i := range got.Series {
		s := &got.Series[i]
		values := append(s.AttributeValues(), "", "")
		if !restricted || slices.Contains(namespacesOfUser(ctx), values[1]) {
			c.addSeries(s, values[0])
		}
	}
	return nil
}

func (r *recent) addSeries(s *rollups.Series, version string) {
	r.hasRevision = r.hasRevision || s.Revision != "" && s.Revision == version
	for _, p := range s.Points {
		m := cmp.Or(r.minutes[p.Minute], &minute{})
		r.minutes[p.Minute] = m
		m.spans += p.Calls
		if s.Role == derived.RoleRequest {
			m.requests += p.Calls
		}
		if version == "" && !s.Facts.Has(derived.Proxy) {
			m.withoutVersion += p.Calls
		}
	}
}

// whole returns all of the recent time as a period.
func (c *checker) whole() period {
	return period{storage.TimeRange{Start: nanos(c.from.Time()), End: nanos(c.to.Time())}, c.hasEarlier}
}

// searchable returns the newest period before a minute that a search can afford. ok is false if the service has no
// spans before that minute.
func (c *checker) searchable(ctx context.Context, before rollups.Minute) (p period, ok bool, err error) {
	after, err := c.endOfLast(ctx, func(at rollups.Minute, _ *minute) bool { return at < before })
	if after == 0 {
		return p, false, err
	}
	left := cmp.Or(c.maxSpans, searchedSpans)
	// The minutes of a large fleet are costly to read, and few of them have enough spans.
	for to, length := after, firstMinutes; to > c.from; length *= 8 {
		from := to - min(length, to-c.from)
		fleet, err := c.fleetIn(ctx, from, to)
		if err != nil {
			return p, false, err
		}
		for _, all := range slices.Backward(fleet) {
			if all.Calls > left {
				return period{storage.TimeRange{Start: c.startOfLast(left, &all), End: nanos(after.Time())}, true}, true, nil
			}
			left -= all.Calls
		}
		to = from
	}
	p = c.whole()
	p.End = min(p.End, nanos(before.Time()))
	return p, true, nil
}

// fleetIn returns the spans of all services by minute, oldest first.
func (c *checker) fleetIn(ctx context.Context, from, to rollups.Minute) ([]rollups.Point, error) {
	key := [2]rollups.Minute{from, to}
	known, ok := c.fleet[key]
	if ok {
		return known, nil
	}
	got, err := c.rollups(ctx, c.q, rollups.Request{From: from, To: to, Step: 1})
	if err != nil {
		return nil, err
	}
	c.fleet[key] = nil
	if len(got.Series) > 0 {
		c.fleet[key] = got.Series[0].Points
	}
	return c.fleet[key], nil
}

// startOfLast returns about when the last so many spans of a minute begin.
func (c *checker) startOfLast(spans float64, of *rollups.Point) uint64 {
	start, end := nanos(of.Minute.Time()), nanos((of.Minute + 1).Time())
	if now := nanos(c.Window.Now); start < now {
		end = min(end, now)
	}
	return end - uint64(float64(end-start)*spans/of.Calls)
}

// callsIn returns about how many requests the service had in a period. It needs readSummed for its start.
func (c *checker) callsIn(p period) float64 {
	var requests float64
	for at, m := range c.minutes {
		start, end := max(p.Start, nanos(at.Time())), min(p.End, nanos((at+1).Time()))
		if start < end {
			share := float64(end-start) / float64(time.Minute)
			requests += share * m.requests
		}
	}
	return requests
}
