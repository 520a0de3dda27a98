package rollups

import "unsafe"

// A block of a large fleet has hundreds of thousands of points, and its spans come in no order of time.
// Nearly every span would then get a point of its own before the Builder's table is full, at ten times the
// size of the span's numbers. Such a table logs the calls of each row instead, and makes the points of one
// row at a time when it is packed.

// loggedCall is a call that is not yet in a point.
type loggedCall struct {
	duration, client            int64
	minute                      Minute
	failed, httpFailed, sampled bool
}

const loggedBytes = int64(unsafe.Sizeof(loggedCall{}))

// log records a call that counts once. The table's view must be Finest.
func (r *row) log(c *call) {
	before := cap(r.logged)
	r.logged = append(r.logged, loggedCall{c.duration, c.client, OfNanos(c.start), c.failed, c.httpFailed, c.weight > 1})
	r.table.bytes += int64(cap(r.logged)-before) * loggedBytes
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
	for i := range r.logged {
		c := &r.logged[i]
		p := s.point(c.minute)
		if p.addCalls(&call{failed: c.failed, httpFailed: c.httpFailed}, 1); c.sampled {
			p.Sampled++
		}
		if p.Durations.Observe(c.duration); c.client != noDuration {
			p.ClientDurations.Observe(c.client)
		}
	}
	return sum
}
