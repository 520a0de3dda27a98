package paging

import (
	"cmp"
	"slices"

	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
)

// Minute has the requests of an entry that start in one minute. Errors counts those that have failed.
type Minute struct {
	traffic.Sample
	// Refused includes the cancelled requests.
	Refused float64
	// Durations are those of the successful and the cancelled requests. A failure may be quick, and its repair is no slowdown.
	Durations rollups.Histogram
	// Seconds is the time that the successful requests took.
	Seconds float64
	// Hung is the requests that have no span yet. They are among Calls and Errors.
	Hung float64
	// Probes counts those that a service answers.
	Probes float64
	// Sent counts the messages that go into a queue. Wait is the shortest wait in seconds, or 0 if it is not known.
	Sent, Wait float64
}

func (m *Minute) succeeded() float64 { return m.Calls - m.Errors - m.Refused }

// Entry has the counts of one entry. Rules name its minutes by their indexes.
type Entry struct {
	Key
	First rollups.Minute
	// Minutes ends with the one that is still running.
	Minutes []Minute
	// Watched is the first minute in which any spans arrived. The time before Clew's first start says nothing.
	Watched int
	// Partial is set if some spans could not be read. Then no condition ends, and nothing counts as missing.
	Partial bool

	// among is the number of entries that share the risk of a page by chance. Each service has an equal part of that
	// risk, so this is the number of services with entries times that of the entries in this one.
	among int
	// isOutside is set for a Service if no traced service would show that its requests are lost.
	isOutside bool
	// isPart is set if the sum of its service includes the entry. The sum has the conditions of those in ofParts.
	isPart  bool
	ofParts []*Condition
	// hung has the falls whose missing requests hang, the latest first.
	hung []*suspect
	// discount is set while an excuse is tried. See excuses.go.
	discount *discount
}

// discount keeps only some shares of the harm and of the requests in the minutes [from, to).
type discount struct {
	from, to       int
	harm, requests float64
}

// with returns the entry with a discount in the minutes [from, to).
func (e *Entry) with(d *discount, from, to int) *Entry {
	discounted := *e
	discounted.discount = &discount{from: from, to: to, harm: d.harm, requests: d.requests}
	return &discounted
}

func (e *Entry) running() int                { return len(e.Minutes) - 1 }
func (e *Entry) index(m rollups.Minute) int  { return int(m) - int(e.First) }
func (e *Entry) minute(i int) rollups.Minute { return rollups.Minute(int(e.First) + i) }

// firstRequest returns the first minute with a request, or the number of minutes.
func (e *Entry) firstRequest() int {
	for i := range e.Minutes {
		if e.Minutes[i].Calls > 0 {
			return i
		}
	}
	return len(e.Minutes)
}

// shownByParts reports for each minute whether a part of a sum has a condition. The sum does not fire meanwhile.
func (e *Entry) shownByParts(signal Signal) []bool {
	isShown := make([]bool, len(e.Minutes))
	for _, c := range e.ofParts {
		last := min(e.index(cmp.Or(c.Until, e.minute(e.running()))), e.running())
		for i := max(e.index(c.Since), 0); i <= last && c.Signal == signal; i++ {
			isShown[i] = true
		}
	}
	return isShown
}

// sum adds up a count of the minutes [from, to), as far as the entry has them.
func (e *Entry) sum(from, to int, count func(*Minute) float64) (total float64) {
	for i := max(from, 0); i < min(to, len(e.Minutes)); i++ {
		total += count(&e.Minutes[i])
	}
	return total
}

func requests(m *Minute) float64       { return m.Calls }
func storedRequests(m *Minute) float64 { return m.StoredCalls }
func probes(m *Minute) float64         { return m.Probes }
func sent(m *Minute) float64           { return m.Sent }

// add counts a series of requests, which is grouped by facts.
func (e *Entry) add(s *rollups.Series, withDurations bool) {
	outcome := s.Facts.Outcome()
	for i := range s.Points {
		p := &s.Points[i]
		m := &e.Minutes[e.index(p.Minute)]
		m.AddPoint(p)
		refused, cancelled := traffic.Outcomes(&s.Key, p)
		m.Refused += refused + cancelled
		if succeeded := p.Calls - p.Errors - refused - cancelled; succeeded > 0 {
			m.Seconds += p.Durations.Seconds() * succeeded / p.Calls
		}
		// Under rules without outcomes, a series can have failures among its successes.
		if withDurations && outcome != derived.OutcomeRefused && 2*p.Errors <= p.Calls {
			m.Durations.Add(&p.Durations)
		}
	}
}

// prepare completes the weights of sampled requests, once an entry has all its counts.
func (e *Entry) prepare() {
	if slices.ContainsFunc(e.Minutes, func(m Minute) bool { return m.Estimated() }) {
		traffic.Prepare(len(e.Minutes), func(i int) *traffic.Sample { return &e.Minutes[i].Sample })
	}
}
