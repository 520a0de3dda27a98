package rollups

import (
	"cmp"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"sort"
	"unsafe"
)

// Table accumulates rollups. Subtracting can make its numbers negative. Such a table is a correction,
// which is meant to be added to another table. A Table is not safe for concurrent use.
//
// A table counts stored spans. If its view is weighted, it has a row for each weight of each key, so that
// its numbers are whole and cancel exactly. Only a total multiplies by the weights. See also maxWeights.
type Table struct {
	view     View
	total    bool
	settles  bool // see settleGuesses
	services map[string]bool
	rows     map[weightedKey]*row
	byPacked map[string]*row // rows by packed key; nil for keys that the view excludes
	bytes    int64
	hash     uint64 // a random seed for hashes that include the table
	pending  pending
	recent   recentCalls
	logs     bool // see loggedCall
	adapts   bool // see row.testDensity
	// moreTimes is the number of further spans that each added span stands for; see AddTimes.
	moreTimes float64
	slabs     slabs // of a total
	folding
}

type weightedKey struct {
	Key
	weight float64
}

// row is one series of a Table.
type row struct {
	table    *Table
	key      weightedKey
	points   map[Minute]*Point // nil as long as last is the only point, or list has all
	last     *Point            // the most recently used point
	list     []*Point          // of a total with 2 to maxListed points, in time order
	at       int               // the place of last in list
	siblings []*row            // the rows of the same key with other weights; see ofWeight
	logged   [][]loggedCall    // in pieces; see flushLog
	slot     uint32            // not 0 while the table has recent calls for the row
	isDense  bool              // further calls are not logged
	scratch  *scratchPoints    // if not nil, it has the points

	loggedCalls, testAt int // in logged: now, and for the next testDensity
}

// scratchRow returns an empty row that is not in the table. It is valid until s is used again.
func (t *Table) scratchRow(k weightedKey, s *scratchPoints) *row {
	s.reset()
	return &row{table: t, key: k, scratch: s}
}

// calls returns the number of calls in a row. ok is false if no point has any.
func (r *row) calls() (n float64, ok bool) {
	n = float64(r.loggedCalls)
	ok = n > 0
	for p := range r.each {
		if !isZero(p.Calls) {
			n, ok = n+p.Calls, true
		}
	}
	return n, ok
}

// moveTo adds a row that has been removed from its table to another row of that table.
func (r *row) moveTo(to *row) {
	t := r.table
	for p := range r.each {
		to.add(p)
		t.bytes -= pointBytes + p.bucketBytes()
	}
	to.logged = append(to.logged, r.logged...)
	to.loggedCalls += r.loggedCalls
	t.bytes -= rowBytes
}

// NewTable returns an empty table.
func NewTable(v View) *Table {
	return &Table{view: v, services: serviceSet(v.Services), rows: map[weightedKey]*row{}, hash: rand.Uint64()}
}

// serviceSet returns nil for an empty list, which stands for all services.
func serviceSet(names []string) (set map[string]bool) {
	if len(names) > 0 {
		set = make(map[string]bool, len(names))
	}
	for _, name := range names {
		set[name] = true
	}
	return set
}

// NewTotal returns a table for the answer to a request. It sums Packed tables that have the request's
// view, and cannot be packed itself.
func NewTotal(r *Request) *Table {
	v := r.View().Unfiltered()
	v.Step, v.Phase = 1, 0
	t := NewTable(v)
	t.total = true
	t.settles = r.Subject == Edges
	return t
}

// Estimated sizes of the parts of a table.
const (
	rowBytes    = 2*int64(unsafe.Sizeof(weightedKey{})) + 200
	pointBytes  = int64(unsafe.Sizeof(Point{})) + 32
	bucketBytes = int64(unsafe.Sizeof(BucketCount{}))
)

// Bytes estimates the size of the table.
func (t *Table) Bytes() int64 { return t.bytes + t.pending.bytes() + t.recent.bytes() }

// SeriesBytes estimates the size that the table would have with one empty point in each series.
func (t *Table) SeriesBytes() int64 { return int64(len(t.rows)) * (rowBytes + pointBytes) }

// row returns the row for the unsampled spans of a key, or nil if the view excludes the key.
func (t *Table) row(k Key) *row { return t.weightedRow(k, 1) }

func (t *Table) weightedRow(k Key, weight float64) *row {
	if !t.includes(&k) {
		return nil
	}
	if !t.view.Weighted || t.total {
		weight = 1
	}
	return t.rowOf(weightedKey{k.Only(t.view.By), weight})
}

// rowOf returns the row for a key that is in the table's view.
func (t *Table) rowOf(k weightedKey) *row {
	r := t.rows[k]
	if r == nil {
		t.bytes += k.clone()
		r = &row{table: t, key: k}
		t.rows[k] = r
		t.bytes += rowBytes
	}
	return r
}

// includes reports whether a key has the services and the environment of the view.
func (t *Table) includes(k *Key) bool {
	return (t.services == nil || t.wanted(k)) && t.view.hasEnvironment(k.Environment)
}

func (t *Table) wanted(k *Key) bool {
	if k.Service != "" {
		return t.services[k.Service]
	}
	return t.services[k.Client.Name] || t.services[k.Server.Name]
}

// point returns the point for a minute, or nil if the view excludes the minute.
func (r *row) point(m Minute) *Point {
	m, ok := r.table.view.StepOf(m)
	if !ok {
		return nil
	}
	if r.scratch != nil {
		return r.scratch.point(m)
	}
	if r.last != nil && r.last.Minute == m {
		return r.last
	}
	if r.table.total && r.last != nil && r.points == nil {
		return r.listed(m)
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
		r.table.bytes += pointBytes
	}
	r.last = p
	return p
}

// maxListed limits the points that a row keeps in a list, in which adding one moves all that are later.
const maxListed = 512

// listed is point for a row of a total that has a point already. Each partial aggregate has its points in time order,
// so the next one is seldom far, and a list saves hashing and sorting them.
func (r *row) listed(m Minute) *Point {
	if r.list == nil {
		r.list = append(make([]*Point, 0, 4), r.last)
	}
	at := r.at + 1
	if r.last.Minute > m || at < len(r.list) && r.list[at].Minute < m {
		at = sort.Search(len(r.list), func(i int) bool { return r.list[i].Minute >= m })
	}
	if at == len(r.list) || r.list[at].Minute != m {
		r.list = slices.Insert(r.list, at, r.table.slabs.point(m))
		r.table.bytes += pointBytes
	}
	r.at, r.last = at, r.list[at]
	if len(r.list) > maxListed {
		r.points = make(map[Minute]*Point, 2*maxListed)
		for _, p := range r.list {
			r.points[p.Minute] = p
		}
		r.list = nil
	}
	return r.last
}

// add adds a point whose histograms have the table's resolution.
func (r *row) add(p *Point) {
	if to := r.point(p.Minute); to != nil {
		before := to.bucketBytes()
		if r.table.total && to.Calls > 8*math.Abs(p.Calls) { // the sum of many blocks, and more will follow
			to.Durations.fillGaps()
			to.ClientDurations.fillGaps()
		}
		if r.table.total && to.Calls == 0 {
			r.table.slabs.reserve(&to.Durations, len(p.Durations.Counts))
			r.table.slabs.reserve(&to.ClientDurations, len(p.ClientDurations.Counts))
		}
		to.Add(p)
		r.table.bytes += to.bucketBytes() - before
	}
}

func (p *Point) bucketBytes() int64 {
	return int64(p.Durations.heldBuckets()+p.ClientDurations.heldBuckets()) * bucketBytes
}

// each yields the points, in no order.
func (r *row) each(yield func(*Point) bool) {
	list := r.list
	if r.scratch != nil {
		list = r.scratch.all[:r.scratch.used]
	}
	for _, p := range list {
		if !yield(p) {
			return
		}
	}
	if r.points == nil && r.list == nil && r.last != nil {
		yield(r.last)
	}
	for _, p := range r.points {
		if !yield(p) {
			return
		}
	}
}

// sorted appends the points that are not all zero to an empty list, in time order.
func (r *row) sorted(list []*Point) []*Point {
	for p := range r.each {
		if p.trim(r.zero()) {
			list = append(list, p)
		}
	}
	if r.list == nil {
		slices.SortFunc(list, func(a, b *Point) int { return cmp.Compare(a.Minute, b.Minute) })
	}
	return list
}

// Series returns the sorted counts of a table that is a total or is not weighted, without points that have
// no calls. The table must not be used again.
func (t *Table) Series() []Series {
	t.fold()
	if t.settles {
		t.settleGuesses()
	}
	rows := slices.AppendSeq(make([]*row, 0, len(t.rows)), maps.Values(t.rows))
	slices.SortFunc(rows, func(a, b *row) int { return a.key.Compare(&b.key.Key) })
	out := make([]Series, 0, len(rows))
	var list []*Point
	for _, r := range rows {
		list = slices.DeleteFunc(r.sorted(list[:0]), func(p *Point) bool { return p.Calls < 0.5 })
		if len(list) == 0 {
			continue
		}
		points := make([]Point, len(list))
		for i, p := range list {
			p.Durations.reserved, p.ClientDurations.reserved = 0, 0 // they depend on the order of the parts
			points[i] = *p
			points[i].Sampled = max(p.Sampled, 0) // an old block's rollup lacks the hidden spans that were subtracted here
		}
		out = append(out, Series{r.key.Key, points})
	}
	t.slabs.releasePoints()
	t.rows, t.byPacked = nil, nil
	return out
}

// trim removes the numbers of a point that are closer to 0 than zero, and reports whether any is left.
func (p *Point) trim(zero float64) bool {
	p.Durations.trim(zero)
	p.ClientDurations.trim(zero)
	if math.Abs(p.Errors) < zero {
		p.Errors, p.ExtrapolatedErrors = 0, 0
	}
	return math.Abs(p.Calls) >= zero || p.Errors != 0 || p.httpErrors != 0 || p.Sampled != 0 || !p.Durations.empty() || !p.ClientDurations.empty()
}
