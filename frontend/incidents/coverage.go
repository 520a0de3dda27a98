package incidents

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/storage/rollups"
)

const (
	// overlap is how much of the examined time is examined again with the newest minutes. It lets an incident that
	// has ended get its final form.
	overlap = findings.Aftermath + time.Minute
	// inFlight is how long spans are expected to arrive, so that their number means nothing.
	inFlight = 2 * time.Minute
	// An hour stays covered if it gains fewer spans than a finding needs, or the share lateShare: long spans
	// always arrive late.
	lateCount, lateShare = 4, 0.001
	// The hours of maxCovered are kept, and at least those of minCovered, which a round examines.
	minCovered, maxCovered = 3 * time.Hour, 31 * 24 * time.Hour
	bytesOfHour            = 22
)

// coverage says which spans the history is based on. One rule finds every kind of gap: an hour that has more spans
// now than were examined.
type coverage struct {
	// Until is the end of the examined time, in milliseconds.
	Until int64 `json:"until"`
	// Spans counts the stored spans by hour, up to inFlight before Until. The key is the hour's first minute.
	Spans map[rollups.Minute]int64 `json:"spans"`
	Lacks []lack                   `json:"lacks,omitempty"`
}

// coverageOf counts the spans of a period that begins with an hour.
func (d *detector) coverageOf(ctx context.Context, p findings.Period) (coverage, error) {
	c := coverage{Until: p.End.UnixMilli(), Spans: map[rollups.Minute]int64{}}
	from, to := rollups.Of(p.Start), rollups.Of(p.End.Add(-inFlight))
	// Whole hours come from a rollup that is far smaller.
	for _, r := range []rollups.Request{{From: from, To: hourOf(to), Step: 60}, {From: max(from, hourOf(to)), To: to, Step: 1}} {
		if r.From >= r.To {
			continue
		}
		a, err := d.q.Rollups(frontend.AllEnvironments(ctx), d.id, &r)
		if err != nil {
			return c, err
		}
		for i := range a.Series {
			for _, point := range a.Series[i].Points {
				c.Spans[hourOf(point.Minute)] += int64(point.Calls)
			}
		}
	}
	return c, nil
}

// update adds what a round has examined, and forgets the hours before a time. A tenant without spans has nothing
// to add, so its state is not written.
func (c *coverage) update(o *observation, first time.Time) {
	if len(o.examined.Spans) > 0 {
		spans := map[rollups.Minute]int64{}
		maps.Copy(spans, c.Spans)
		maps.Copy(spans, o.examined.Spans)
		c.Until, c.Spans = o.examined.Until, spans
		c.note(o.examined.Lacks, o.start, o.hourly)
	}
	now := time.Now()
	c.forget(later(earlier(first, now.Add(-minCovered)), now.Add(-maxCovered)))
	if len(c.Spans) == 0 {
		*c = coverage{}
	}
}

// forget turns the hours that begin before a time into gaps.
func (c *coverage) forget(before time.Time) {
	maps.DeleteFunc(c.Spans, func(hour rollups.Minute, _ int64) bool { return hour.Time().Before(before) })
	c.Lacks = slices.DeleteFunc(c.Lacks, func(l lack) bool { return l.Until < before.UnixMilli() })
}

// gapsIn returns the parts of a period before Until whose spans were not all examined. It empties the coverage if
// the context selects an environment whose findings a limit may have left out.
func (c *coverage) gapsIn(ctx context.Context, d *detector, p findings.Period) (gaps []findings.Period, err error) {
	_, selected := frontend.EnvironmentOf(ctx)
	if lacks := c.lacksIn(p); selected && (lacks.Has(findings.LackEnvironmentsOmitted) || lacks.Has(findings.LackIncidentLimit)) {
		*c = coverage{}
	}
	until := time.UnixMilli(c.Until)
	if !p.Start.Before(until) {
		return nil, nil
	}
	lastHour := p.End.Add(-1).Truncate(time.Hour)
	now, err := d.coverageOf(ctx, findings.Period{Start: p.Start.Truncate(time.Hour), End: earlier(until, lastHour.Add(time.Hour+inFlight))})
	for hour, spans := range now.Spans {
		if known := c.Spans[hour]; float64(spans-known) > max(lateCount, lateShare*float64(known)) {
			gaps = append(gaps, findings.Period{Start: later(hour.Time(), p.Start), End: earlier((hour + 60).Time(), p.End)})
		}
	}
	return gaps, err
}

// unrecordedIn names the first time in a period of which the history has nothing. It reads no rollups, so it does not
// know whether that time has spans, or whether other spans have arrived late. The newest minutes are no gap
// if there has been a round since lately.
func (c *coverage) unrecordedIn(p findings.Period, lately time.Time, advice string) findings.Lacks {
	until := time.UnixMilli(c.Until)
	if until.After(lately) {
		p.End = earlier(p.End, until.Add(-inFlight-time.Minute))
	}
	first := p.Start
	for c.Spans[hourOf(rollups.Of(first))] > 0 {
		first = first.Truncate(time.Hour).Add(time.Hour)
	}
	first = later(p.Start, earlier(first, until))
	if !first.Before(p.End) {
		return nil
	}
	gap := findings.NewLack(findings.LackUnrecorded, "the incident history has a gap at %s", first.UTC().Format(time.RFC3339))
	return findings.Lacks{gap.So(advice).During(findings.Period{Start: first, End: p.End})}
}

// newest returns the part of a period that is not examined yet, with the overlap.
func (c *coverage) newest(p findings.Period) findings.Period {
	return findings.Period{Start: later(p.Start, earlier(time.UnixMilli(c.Until), p.End).Add(-overlap)), End: p.End}
}

// period returns the time of an incident's finding, up to a time at most.
func (r *incident) period(end time.Time) findings.Period {
	if r.end() != 0 {
		end = earlier(end, time.UnixMilli(r.end()))
	}
	return findings.Period{Start: time.UnixMilli(r.Finding.Since), End: end}
}

// request returns the request for the findings in some gaps, as they are at a time. It has no Gaps if all are empty.
func (s *state) request(gaps []findings.Period, end time.Time) findings.Request {
	r := findings.Request{End: end, SkipHourly: s.Examined.Until >= end.Add(-time.Hour).UnixMilli()}
	slices.SortFunc(gaps, func(a, b findings.Period) int { return a.Start.Compare(b.Start) })
	for _, gap := range gaps {
		gap.End = earlier(gap.End, end)
		switch last := len(r.Gaps) - 1; {
		case !gap.Start.Before(gap.End):
		case last >= 0 && !gap.Start.After(r.Gaps[last].End):
			r.Gaps[last].End = later(r.Gaps[last].End, gap.End)
		default:
			r.Gaps = append(r.Gaps, gap)
		}
	}
	if len(r.Gaps) == 0 {
		return r
	}
	r.Start = r.Gaps[0].Start
	// The newest gap overlaps the round before, so the detection would take an incident at its start for unknown.
	lately := findings.Period{Start: end.Add(-overlap - time.Minute), End: end}
	for _, known := range s.Incidents {
		if (known.overlaps(lately) || known.hasOpenCondition()) && known.isListed() {
			f := known.Finding.From(known.earliestSince()).Copy()
			f.Conditions = known.Conditions
			r.Ongoing = append(r.Ongoing, f)
		}
	}
	r.Known = s.knownConditions(r.Start)
	r.SkipHourly = r.SkipHourly && !slices.ContainsFunc(r.Ongoing, func(f *findings.Finding) bool { return f.Hourly })
	return r
}
