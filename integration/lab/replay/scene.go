package replay

import (
	"math/rand/v2"
	"slices"
	"time"
)

const (
	// calmPast is how much traffic Clew has stored before a drill.
	calmPast = 45 * time.Minute
	// The spans of the past come in large pushes, which cost less. pushInterval is that of the SDKs.
	pastInterval = 10 * time.Minute
	pushInterval = 5 * time.Second
)

// scene is what happens in the kiosk during one drill. The drill describes it, and record makes its spans.
type scene struct {
	name string
	rng  *rand.Rand
	// times multiplies the rate of all requests.
	times float64
	// The past is the time from opened to origin, when the detection starts. The first event begins at start.
	opened, origin, start time.Time
	// ownPast is set if the past is not the calm one that drills share.
	ownPast bool

	added   []*request
	changes []func(*request)
	arrival func(from pod, end time.Time) time.Time
	faults  []Fault
	// spell, if set, is the length of the first spell of a fault that has several. That one decides what it demands.
	spell time.Duration
}

// period is the time from one instant until another.
type period struct{ from, until time.Time }

func (p period) has(at time.Time) bool { return !at.Before(p.from) && at.Before(p.until) }

// between returns a random time from least to most minutes.
func (s *scene) between(least, most float64) time.Duration {
	return time.Duration((least + (most-least)*s.rng.Float64()) * float64(time.Minute)).Round(time.Second)
}

// first returns the period of the first event, which lasts from least to most minutes.
func (s *scene) first(least, most float64) period {
	return period{s.start, s.start.Add(s.between(least, most))}
}

func (s *scene) oneOf(services ...string) string { return services[s.rng.IntN(len(services))] }

// during changes the requests of a period.
func (s *scene) during(p period, change func(*request)) {
	s.changes = append(s.changes, func(r *request) {
		if p.has(r.at) {
			change(r)
		}
	})
}

// fromStart changes all requests from the first event on.
func (s *scene) fromStart(change func(*request)) {
	s.during(period{s.start, s.start.Add(maxLength)}, change)
}

// add adds requests to a period, at a multiple of the rate of a flow, and returns them.
func (s *scene) add(p period, f flow, times float64) []*request {
	added := f.requests(s.rng, p.from, p.until, times*s.times)
	s.added = append(s.added, added...)
	return added
}

// event notes the truth about a period. An event without blame is harmless. The result is valid until the next call.
func (s *scene) event(p period, blame ...string) *Fault {
	s.faults = append(s.faults, Fault{Name: s.name, Blame: append([]string{}, blame...), Environment: kioskEnvironment, Start: p.from, End: p.until})
	return &s.faults[len(s.faults)-1]
}

// requests returns the usual requests of a period, and the added ones, with all changes.
func (s *scene) requests(p period) (all []*request) {
	for _, f := range usualFlows {
		all = append(all, f.requests(s.rng, p.from, p.until, s.times)...)
	}
	all = append(all, slices.DeleteFunc(slices.Clone(s.added), func(r *request) bool { return !p.has(r.at) })...)
	slices.SortStableFunc(all, func(a, b *request) int { return a.at.Compare(b.at) })
	for _, r := range all {
		for _, change := range s.changes {
			change(r)
		}
	}
	return all
}

func (s *scene) past() (*Past, error) {
	e := &exporter{rng: s.rng, interval: pastInterval}
	pushes, err := e.pushes(s.requests(period{s.opened, s.origin}))
	return &Past{pushes: pushes, end: s.origin}, err
}

// record returns the traffic after the past, for as long as a page may be about the last event.
func (s *scene) record() (*Recording, error) {
	end := s.faults[len(s.faults)-1].End.Add(aftermath)
	requests := s.requests(period{s.origin, end})
	var outcomes []outcome
	for _, r := range requests {
		outcomes = append(outcomes, r.outcomes()...)
	}
	for i := range s.faults {
		f := &s.faults[i]
		end := f.End
		if s.spell > 0 {
			f.End = f.Start.Add(s.spell)
		}
		f.demand(slices.DeleteFunc(slices.Clone(outcomes), func(o outcome) bool { return s.isOfAnother(o, f) }))
		f.End = end
	}
	e := &exporter{rng: s.rng, interval: pushInterval, arrival: s.arrival, offset: s.origin.Unix()}
	pushes, err := e.pushes(requests)
	pushes = slices.DeleteFunc(pushes, func(p Push) bool { return p.Received.After(end) })
	return &Recording{Pushes: pushes, Faults: s.faults}, err
}

// isOfAnother reports whether an outcome is of a service that only another fault blames.
func (s *scene) isOfAnother(o outcome, own *Fault) bool {
	blames := func(f Fault) bool { return slices.Contains(f.Blame, o.entry.service) }
	return !blames(*own) && slices.ContainsFunc(s.faults, blames)
}
