package servicemap

import (
	"math"

	"github.com/clewtrace/clew/storage/rollups"
)

// Coverage says how far an earlier period can be compared.
type Coverage string

// The coverages. Only a whole period has figures, because what is missing would otherwise look like a change.
const (
	// CoverageWhole is a period that can be compared.
	CoverageWhole Coverage = "whole"
	// CoverageOverlap is a period that shares more than a tenth of its time with the later one.
	CoverageOverlap Coverage = "overlap"
	// CoveragePart is a period that lacks calls for a part of its time.
	CoveragePart Coverage = "part"
	// CoverageNone is a period without calls.
	CoverageNone Coverage = "none"
	// CoverageUnread is a period of which, or of whose later period, not everything could be read.
	CoverageUnread Coverage = "unread"
)

// Comparison describes the calls of an earlier period, beside those of a later one.
type Comparison struct {
	Coverage Coverage `json:"coverage"`
	// Expired is set if calls are missing from a time that is beyond the retention.
	Expired bool `json:"expired,omitempty"`
	// Lines has the points of the earlier period, if it has calls. They have no values where calls are missing.
	Lines *Lines `json:"lines,omitempty"`
	// Figures is set if the coverage is whole.
	Figures *Figures `json:"figures,omitempty"`
	// Changes then has the largest significant change in errors or durations, and that of the rate.
	Changes []Change `json:"changes,omitempty"`
}

// Period collects the calls of one service, operation or dependency in a window.
type Period struct {
	window Window
	points []total
	all    total
}

// NewPeriod returns a period without calls.
func NewPeriod(w Window) *Period { return &Period{window: w, points: make([]total, w.Points())} }

// AddSpans adds a series of operations, with the points of the window.
func (p *Period) AddSpans(s *rollups.Series) {
	for i := range s.Points {
		point := &s.Points[i]
		p.points[p.window.pointOf(point.Minute)].addSpans(&s.Key, point)
		p.all.addSpans(&s.Key, point)
	}
}

// AddEdge is like AddSpans, for a series of edges.
func (p *Period) AddEdge(s *rollups.Series) {
	for i := range s.Points {
		point := &s.Points[i]
		durations := latencyOf(&s.Key, &point.Durations)
		p.points[p.window.pointOf(point.Minute)].add(&s.Key, point, durations)
		p.all.add(&s.Key, point, durations)
	}
}

// Compare compares a period with one from Window.Earlier. Calls before the minute kept may have expired.
func Compare(now, earlier *Period, kept rollups.Minute) Comparison {
	w := earlier.window
	if earlier.all.Calls == 0 {
		return Comparison{Coverage: CoverageNone, Expired: w.From < kept}
	}
	c := Comparison{Coverage: CoverageWhole, Lines: new(earlier.lines())}
	// Rounding alone lets the last 24 hours overlap those of yesterday.
	if w.To > now.window.From && 10*uint32(w.To-now.window.From) > w.minutes() {
		c.Coverage = CoverageOverlap
	}
	for _, g := range earlier.gaps() {
		isExpired := g.from == 0 && w.From < kept
		if !isExpired && !now.isBusyIn(g) {
			continue
		}
		c.Coverage, c.Expired = CoveragePart, c.Expired || isExpired
		// The points at its ends have only some of their calls.
		for i := max(g.from-1, 0); i < min(g.to+1, len(c.Lines.Rate)); i++ {
			c.Lines.Rate[i] = Value(math.NaN())
		}
	}
	if c.Coverage != CoverageWhole {
		return c
	}
	both := counts{now.all, earlier.all}
	periods := [2]extent{{now.window.since(0), true}, {w.since(0), true}}
	h := healthOf(&both, periods)
	c.Figures = h.Before
	for _, change := range []*Change{changeOf(&both, &h), changeOfRate(&both, &h, periods)} {
		if change != nil {
			c.Changes = append(c.Changes, *change)
		}
	}
	return c
}

func (p *Period) lines() Lines {
	points := make([]linePoint, len(p.points))
	for i := range p.points {
		from, _ := p.window.point(i)
		points[i] = p.points[i].linePoint(from)
	}
	return new(Overview).lines(p.window, points)
}

// gap is a run of points without calls. It ends before to.
type gap struct{ from, to int }

func (p *Period) gaps() (all []gap) {
	for i := range p.points {
		switch last := len(all) - 1; {
		case p.points[i].Calls > 0:
		case last >= 0 && all[last].to == i:
			all[last].to++
		default:
			all = append(all, gap{i, i + 1})
		}
	}
	return all
}

// isBusyIn reports whether the gap of another period is no pause of such calls: p has many at that time, and never
// pauses as long. Calls that come in bursts, as those of a job do, have pauses at other times each day.
func (p *Period) isBusyIn(other gap) bool {
	for _, own := range p.gaps() {
		// A gap at either end may be when the calls began or ended, or still be in the future.
		if own.from > 0 && own.to < len(p.points) && 2*(own.to-own.from) >= other.to-other.from {
			return false
		}
	}
	var stored float64
	for i := other.from; i < other.to; i++ {
		stored += p.points[i].StoredCalls
	}
	return stored >= manyCalls
}
