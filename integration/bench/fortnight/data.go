package fortnight

import (
	"time"
)

// Data describes the stored part of a plan.
type Data struct {
	*Truth
	g *generator
	// The stored spans have arrived in [From, To).
	From, To time.Time
}

// Open returns the description of the first periods of a plan, whose truth is in dir.
func Open(p Plan, dir string, periods int) (*Data, error) {
	truth, err := readTruth(dir, periods)
	return &Data{truth, newGenerator(p), p.From, p.startOf(periods)}, err
}

// Last returns the totals of the spans that start in the last whole hours: of each service, and of all.
func (d *Data) Last(length time.Duration) (services []Totals, all Totals) {
	services = make([]Totals, Services)
	end := int(d.To.Sub(d.From) / time.Hour)
	for h := max(0, end-int(length/time.Hour)); h < end; h++ {
		for s := range d.hour(h) {
			services[s].Add(&d.Hours[h][s])
		}
	}
	for s := range services {
		all.Add(&services[s])
	}
	return services, all
}

// Example is one stored trace.
type Example struct {
	ID    string
	Order string // its order.id
	Start time.Time
	Spans int // that are stored
	// Root is the ID of its root span, Service the service of that span, and User its user.id.
	Root          uint64
	Service, User int
}

// Example returns a trace that starts in a time range and in the period of from. If possible it has paused,
// so that it lies in several blocks. Its ID is empty if there is none.
func (d *Data) Example(from, to time.Time) (best Example) {
	var t trace
	period := int(from.Sub(d.From) / d.g.Period)
	for _, every := range []int{pausedEvery, orderEvery} {
		for number := 0; number < d.g.traces; number += every {
			d.g.makeTrace(&t, period, number)
			if t.spans[0].start < from.UnixNano() || t.spans[0].arrives >= to.UnixNano() {
				continue
			}
			e, split := Example{ID: t.hexID(), Order: t.orderID(), Start: time.Unix(0, t.spans[0].start)}, false
			e.Root, e.Service, e.User = t.spans[0].id, t.tree.steps[0].service, t.user
			for _, s := range t.spans {
				if s.arrives < d.To.UnixNano() {
					e.Spans++
					split = split || s.arrives >= d.g.startOf(period+1).UnixNano()
				}
			}
			if split {
				return e
			}
			if best.ID == "" {
				best = e
			}
		}
	}
	return best
}

// ErrorsBelowEarlier returns the part of Totals.ErrorsBelow since from whose server spans start before from.
// A structural query over that time does not see those server spans.
func (d *Data) ErrorsBelowEarlier(from time.Time) (n int64) {
	var t trace
	at, last := from.UnixNano(), int(from.Sub(d.From)/d.g.Period)
	for period := max(0, last-int(maxPause/d.g.Period)-2); period <= last; period++ {
		every := pausedEvery
		if period >= last-1 {
			every = 1
		}
		for number := 0; number < d.g.traces; number += every {
			if start, _ := d.g.begin(period, number); start >= at || !paused(number) && start < at-int64(time.Minute) {
				continue
			}
			d.g.makeTrace(&t, period, number)
			for i, s := range t.spans {
				if i == 0 || !s.failed || s.start < at {
					continue
				}
				if server, linked := t.serverAbove(i); t.spans[server].start < at && linked < d.To.UnixNano() {
					n++
				}
			}
		}
	}
	return n
}
