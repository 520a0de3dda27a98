package rollups

import (
	"unsafe"

	"github.com/clewtrace/clew/internal/grow"
)

// A block of a large fleet has hundreds of thousands of points, and its spans come in no order of time.
// Nearly every span would then get a point of its own before the Builder's table is full, at ten times the
// size of the span's numbers. Such a table logs the calls of each row instead, and makes the points of one
// row at a time when it is packed.

// loggedCall is a call that is not yet in a point.
type loggedCall struct {
	duration, client                     int64
	minute                               Minute
	failed, httpFailed, excused, sampled bool
}

const (
	loggedBytes = int64(unsafe.Sizeof(loggedCall{}))
	pieceBytes  = 2 * int64(unsafe.Sizeof([]loggedCall{})) // an element of row.logged, which grows by doubling
)

// recentCalls has the calls that are not yet in the logs of their rows. Consecutive calls belong to different
// rows, so appending each to its row at once would miss the CPU's cache, and copy the log whenever it grows.
type recentCalls struct {
	rows  []*row // by row.slot - 1
	calls []loggedCall
	slots []uint32 // of the calls
}

// maxRecent is enough for some calls in each row of a large fleet.
const maxRecent = 1 << 17

func (c *recentCalls) bytes() int64 {
	return int64(cap(c.calls))*(loggedBytes+4) + 8*int64(cap(c.rows))
}

// log records a call that counts once. The table's view must be Finest.
func (r *row) log(c *call) {
	recent := &r.table.recent
	if r.slot == 0 {
		recent.rows = append(recent.rows, r)
		r.slot = uint32(len(recent.rows))
	}
	recent.calls = append(grow.Doubling(recent.calls, 1), loggedCall{c.duration, c.client, OfNanos(c.start), c.failed, c.httpFailed, c.excused, c.weight > 1})
	recent.slots = append(grow.Doubling(recent.slots, 1), r.slot)
	if len(recent.calls) == maxRecent {
		r.table.flushLog()
	}
}

// flushLog gives each row its recent calls, as one piece of its log.
func (t *Table) flushLog() {
	recent := &t.recent
	if len(recent.calls) == 0 {
		return
	}
	ends := make([]uint32, len(recent.rows)+2) // a counting sort by slot
	for _, slot := range recent.slots {
		ends[slot+1]++
	}
	for i := range ends[1:] {
		ends[i+1] += ends[i]
	}
	sorted := make([]loggedCall, len(recent.calls))
	for i, slot := range recent.slots {
		sorted[ends[slot]] = recent.calls[i]
		ends[slot]++
	}
	for i, r := range recent.rows {
		r.slot, r.logged = 0, append(r.logged, sorted[ends[i]:ends[i+1]])
	}
	t.bytes += int64(len(sorted))*loggedBytes + int64(len(recent.rows))*pieceBytes
	clear(recent.rows) // the next table may reuse the memory
	recent.rows, recent.calls, recent.slots = recent.rows[:0], recent.calls[:0], recent.slots[:0]
}

// withLogged returns a row that has the points of r and its logged calls. It is valid until s is used again.
func (r *row) withLogged(s *scratchPoints) *row {
	if len(r.logged) == 0 {
		return r
	}
	sum := r.table.scratchRow(r.key, s)
	for p := range r.each {
		sum.add(p)
	}
	for _, piece := range r.logged {
		for i := range piece {
			piece[i].addTo(s.point(piece[i].minute))
		}
	}
	return sum
}

func (c *loggedCall) addTo(p *Point) {
	p.addCalls(&call{failed: c.failed, httpFailed: c.httpFailed, excused: c.excused}, 1)
	if c.sampled {
		p.Sampled++
	}
	p.Durations.Observe(c.duration)
	if c.client != noDuration {
		p.ClientDurations.Observe(c.client)
	}
}
