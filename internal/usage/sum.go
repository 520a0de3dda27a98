package usage

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/clewtrace/clew/internal/memory"
)

const (
	maxPoints = 120
	// rowBytes is the memory of a row in sums. Its names belong to a profile.
	rowBytes = 128
)

var steps = []time.Duration{5 * time.Second, 15 * time.Second, time.Minute, 5 * time.Minute, 15 * time.Minute, time.Hour, 3 * time.Hour, 6 * time.Hour, 24 * time.Hour}

// stepAfter returns the next longer step, in milliseconds. Each step is a multiple of the one before.
func stepAfter(step int64) int64 {
	for _, s := range steps {
		if s.Milliseconds() > step {
			return s.Milliseconds()
		}
	}
	return 2 * step
}

// axis divides the time range of a report into points. Its times are Unix milliseconds.
type axis struct {
	within      interval // what counts
	start, step int64
	points      int
}

func newAxis(blocks []blockUsage, within interval) axis {
	if len(blocks) == 0 {
		return axis{within: within, step: steps[0].Milliseconds()}
	}
	data := interval{math.MaxInt64, 0}
	for _, b := range blocks {
		r := extentOf(b.Entry)
		data = interval{min(data.from, r.from), max(data.to, r.to)}
	}
	a := axis{within: interval{max(within.from, data.from), min(within.to, data.to)}}
	for a.points == 0 || a.points > maxPoints {
		a.step = stepAfter(a.step)
		a.start = a.within.from - a.within.from%a.step
		a.points = int((a.within.to-1-a.start)/a.step) + 1
	}
	return a
}

// resolves reports whether the times of spans within an interval make a difference.
func (a axis) resolves(when interval) bool {
	return when.to-when.from > a.step || when.overlap(a.within) < when.to-when.from
}

// spread divides an amount evenly over an interval, and calls add with the part in each point.
func (a axis) spread(when interval, all amount, add func(point int, part amount)) {
	for at, to := max(when.from, a.within.from), min(when.to, a.within.to); at < to; {
		point := (at - a.start) / a.step
		next := min(to, a.start+(point+1)*a.step)
		add(int(point), all.scaled(float64(next-at)/float64(when.to-when.from)))
		at = next
	}
}

// Dimension is what rows are grouped by.
type Dimension string

// The dimensions.
const (
	ByService   Dimension = "service"
	ByNamespace Dimension = "namespace"
	ByOperation Dimension = "operation"
	ByAttribute Dimension = "attribute"
)

var dimensions = []Dimension{ByService, ByNamespace, ByOperation, ByAttribute}

// rowKey identifies a row. Only operations have a service.
type rowKey struct{ name, service label }

func (o *origin) key(d Dimension) rowKey {
	switch {
	case d == ByService || d == ByOperation && o.service.summary:
		return rowKey{name: o.service}
	case d == ByNamespace:
		return rowKey{name: o.namespace}
	}
	return rowKey{o.operation, o.service}
}

func (o *origin) selectedBy(req *Request) bool {
	return (req.Service == nil || o.service == label{name: *req.Service}) && (req.Namespace == nil || o.namespace == label{name: *req.Namespace})
}

// scaled is a profile with the sizes of all blocks that use it. Multiplying an amount of the profile by a
// size gives spans and bytes.
type scaled struct {
	*profile
	own      *blockUsage // the block that was sampled; nil for a profile without times
	borrowed []pointSize // the size of the other blocks
	size     []amount    // by origin: of all blocks, within the time range; 0 unless it is selected
}

type pointSize struct {
	point int
	amount
}

// lend adds the size of another block at a point.
func (p *scaled) lend(point int, size amount) {
	i, found := slices.BinarySearchFunc(p.borrowed, point, func(s pointSize, point int) int { return s.point - point })
	if !found {
		p.borrowed = slices.Insert(p.borrowed, i, pointSize{point: point})
	}
	p.borrowed[i].add(size)
}

func sizeOf(b *blockUsage) amount {
	return amount{float64(b.Rows()), float64(b.Rows()), float64(b.Bytes())}
}

// sums are the totals of a report.
type sums struct {
	profiles []*scaled
	total    amount
	rows     map[Dimension]map[rowKey]*amount
	// services has the stored bytes of each attribute by service.
	services map[rowKey]*amount
	// healthChecks is by condition.
	healthChecks map[rowKey]*amount
}

func addTo(rows map[rowKey]*amount, k rowKey, a amount) {
	if rows[k] == nil {
		rows[k] = new(amount)
	}
	rows[k].add(a)
}

// add adds up the blocks. Its time depends on the number of profiles, and hardly on that of blocks.
// The limits of the profiles also bound the rows, so all are kept until they are ranked.
func add(ctx context.Context, blocks []blockUsage, a axis, req *Request) (*sums, error) {
	s := &sums{rows: map[Dimension]map[rowKey]*amount{}, services: map[rowKey]*amount{}, healthChecks: map[rowKey]*amount{}}
	for _, d := range dimensions {
		s.rows[d] = map[rowKey]*amount{}
	}
	s.profiles = scale(blocks, a, req)
	for _, p := range s.profiles {
		before := s.countRows()
		s.addRows(p)
		if err := memory.Of(ctx).Charge(rowBytes * int64(s.countRows()-before)); err != nil {
			return nil, err
		}
	}
	return s, nil
}

func (s *sums) countRows() int {
	n := len(s.services) + len(s.healthChecks)
	for _, rows := range s.rows {
		n += len(rows)
	}
	return n
}

// scale returns the distinct profiles of some blocks.
func scale(blocks []blockUsage, a axis, req *Request) (out []*scaled) {
	byProfile := map[*profile]*scaled{}
	for i := range blocks {
		b := &blocks[i]
		p := byProfile[b.profile]
		if p == nil {
			p = &scaled{profile: b.profile}
			byProfile[b.profile], out = p, append(out, p)
		}
		if b.own && p.timelines != nil {
			p.own = b
		} else {
			a.spread(startsOf(b.Entry), sizeOf(b), p.lend)
		}
	}
	for _, p := range out {
		p.size = make([]amount, len(p.origins))
		for i := range p.origins {
			if p.origins[i].selectedBy(req) {
				p.eachPoint(a, i, func(_ int, size amount) { p.size[i].add(size) })
			}
		}
	}
	return out
}

// eachPoint calls fn with the sizes that apply to an origin over time.
func (p *scaled) eachPoint(a axis, origin int, fn func(point int, size amount)) {
	for _, b := range p.borrowed {
		fn(b.point, b.amount)
	}
	if p.own == nil {
		return
	}
	size := sizeOf(p.own)
	t := p.timelines[origin]
	for _, s := range t.slots {
		a.spread(p.slot(s.number), size.times(t.share(s)), fn)
	}
}

func (s *sums) addRows(p *scaled) {
	for i := range p.origins {
		if p.size[i].stored == 0 {
			continue
		}
		o, a := &p.origins[i], p.totals[i].times(p.size[i])
		s.total.add(a)
		for _, d := range dimensions[:3] {
			addTo(s.rows[d], o.key(d), a)
		}
		if o.healthCheck != "" {
			addTo(s.healthChecks, rowKey{name: label{name: o.healthCheck}}, a)
		}
	}
	for i := range p.cells {
		if c := &p.cells[i]; p.size[c.origin].stored > 0 {
			a, name := c.times(p.size[c.origin]), p.attributes[c.attribute]
			addTo(s.rows[ByAttribute], rowKey{name: name}, a)
			addTo(s.services, rowKey{name, p.origins[c.origin].service}, a)
		}
	}
}

// overTime returns the amounts by point of several series. seriesOf adds the amounts of a profile's origins
// to the series that they belong to.
func (s *sums) overTime(a axis, series int, seriesOf func(p *profile, add func(origin int32, series int, a amount))) [][]amount {
	out := make([][]amount, series)
	for i := range out {
		out[i] = make([]amount, a.points)
	}
	type part struct {
		series int
		amount
	}
	for _, p := range s.profiles {
		parts := make([][]part, len(p.origins))
		seriesOf(p.profile, func(origin int32, series int, a amount) { parts[origin] = append(parts[origin], part{series, a}) })
		for origin, own := range parts {
			if len(own) == 0 || p.size[origin].stored == 0 {
				continue
			}
			p.eachPoint(a, origin, func(point int, size amount) {
				for _, part := range own {
					out[part.series][point].add(part.times(size))
				}
			})
		}
	}
	return out
}
