package rollups

import (
	"cmp"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"unsafe"
)

// View is the resolution of a Table.
type View struct {
	By       Fields
	Services []string // as in Request
	// Steps begin at minute Phase and every Step minutes after it. If Step is 0, all time is one point, at
	// minute 0.
	Step, Phase uint32
	Durations   bool
}

// Finest is the view from which every other view can be derived.
var Finest = View{By: ByAll, Step: 1, Durations: true}

// View returns the view of the answer.
func (r *Request) View() View {
	return View{By: r.By, Services: r.Services, Step: r.Step, Phase: uint32(r.From) % r.Step, Durations: r.Durations}
}

// StepOf returns the first minute of the step that contains m. ok is false if m is before the first step.
func (v *View) StepOf(m Minute) (first Minute, ok bool) {
	switch {
	case v.Step == 1:
		return m, true
	case v.Step == 0:
		return 0, true
	case uint32(m) < v.Phase:
		return 0, false
	}
	return m - Minute((uint32(m)-v.Phase)%v.Step), true
}

// Table accumulates rollups. Subtracting can make its numbers negative, and they then wrap around. Such a
// table is a correction, which is meant to be added to another table. A Table is not safe for concurrent
// use.
type Table struct {
	view     View
	services map[string]bool
	rows     map[Key]*row
	byPacked map[string]*row // rows by packed key; nil for keys that the view excludes
	bytes    int64
	hash     uint64 // a random seed for hashes that include the table
}

// row is one series of a Table.
type row struct {
	table  *Table
	points map[Minute]*Point // nil as long as last is the only point
	last   *Point            // the most recently used point
}

// NewTable returns an empty table.
func NewTable(v View) *Table {
	t := &Table{view: v, rows: map[Key]*row{}, hash: rand.Uint64()}
	if len(v.Services) > 0 {
		t.services = make(map[string]bool, len(v.Services))
		for _, name := range v.Services {
			t.services[name] = true
		}
	}
	return t
}

// Estimated sizes of the parts of a table.
const (
	rowBytes     = 400
	pointBytes   = int64(unsafe.Sizeof(Point{})) + 32
	bucketsBytes = 128
)

// Bytes estimates the size of the table.
func (t *Table) Bytes() int64 { return t.bytes }

// row returns the row for a key, or nil if the view excludes the key.
func (t *Table) row(k Key) *row {
	if t.services != nil && !t.wanted(&k) {
		return nil
	}
	k = k.Only(t.view.By)
	r := t.rows[k]
	if r == nil {
		for _, s := range []*string{&k.Service, &k.Name, &k.Client.Name, &k.Server.Name} {
			*s = strings.Clone(*s) // otherwise a page of a block would stay in memory
			t.bytes += int64(len(*s))
		}
		r = &row{table: t}
		t.rows[k] = r
		t.bytes += rowBytes + int64(len(k.Attributes))
	}
	return r
}

func (t *Table) wanted(k *Key) bool {
	if k.Service != "" {
		return t.services[k.Service]
	}
	return t.services[k.Client.Name] || t.services[k.Server.Name]
}

// point returns the point for a minute. It returns nil if the view excludes the minute or r is nil.
func (r *row) point(m Minute) *Point {
	if r == nil {
		return nil
	}
	m, ok := r.table.view.StepOf(m)
	if !ok {
		return nil
	}
	if r.last != nil && r.last.Minute == m {
		return r.last
	}
	p := r.points[m]
	if p == nil {
		p = &Point{Minute: m}
		if r.last != nil {
			if r.points == nil {
				r.points = map[Minute]*Point{r.last.Minute: r.last}
			}
			r.points[m] = p
		}
		if r.table.bytes += pointBytes; r.table.view.Durations {
			r.table.bytes += bucketsBytes
		}
	}
	r.last = p
	return p
}

// each yields the points, in no order.
func (r *row) each(yield func(*Point) bool) {
	if r.points == nil && r.last != nil {
		yield(r.last)
	}
	for _, p := range r.points {
		if !yield(p) {
			return
		}
	}
}

// AddSeries adds the result of Series from another process, and validates it.
func (t *Table) AddSeries(list []Series) error {
	for i := range list {
		if slices.ContainsFunc(list[i].Points, func(p Point) bool { return !p.Durations.valid() || !p.ClientDurations.valid() }) {
			return errors.New("a duration histogram has too many buckets")
		}
		t.addSeries(&list[i])
	}
	return nil
}

func (t *Table) addSeries(s *Series) {
	r := t.row(s.Key)
	for i := range s.Points {
		if to := r.point(s.Points[i].Minute); to != nil {
			to.Add(&s.Points[i])
		}
	}
}

// Series returns the counts, sorted, without points that are all zero. The table must not be used again.
func (t *Table) Series() []Series {
	out := make([]Series, 0, len(t.rows))
	for k, r := range t.rows {
		points := make([]Point, 0, max(1, len(r.points)))
		for p := range r.each {
			if p.trim() {
				points = append(points, *p)
			}
		}
		if len(points) > 0 {
			slices.SortFunc(points, func(a, b Point) int { return cmp.Compare(a.Minute, b.Minute) })
			out = append(out, Series{k, points})
		}
	}
	slices.SortFunc(out, func(a, b Series) int { return a.Compare(&b.Key) })
	t.rows, t.byPacked = nil, nil
	return out
}

// trim trims the histograms of a point, and reports whether any of its numbers is not 0.
func (p *Point) trim() bool {
	p.Durations.trim()
	p.ClientDurations.trim()
	return p.Calls != 0 || p.Errors != 0 || !p.Durations.empty() || !p.ClientDurations.empty()
}
