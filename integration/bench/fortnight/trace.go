package fortnight

import (
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"math"
	"time"
)

const (
	// Every retriedEvery-th trace has some of its spans sent again, up to maxRetry later.
	retriedEvery, maxRetry = 100, 10 * time.Minute
	// Every pausedEvery-th trace has a call that continues after a minute to maxPause.
	pausedEvery, maxPause = 1000, 72 * time.Hour
	// Every orderEvery-th trace has an order.id that no other trace has.
	orderEvery = 8
	// maxExport is how long a service may wait before it exports a span that has ended.
	maxExport = 5 * time.Second
	// users is the number of values of user.id.
	users = 100_000
	// errorsPerMillion is the usual error ratio of a server span.
	errorsPerMillion = 1000
	// Incident is how long before the end the service Failing begins to fail 30 % of its requests.
	Incident = 30 * time.Minute
)

// UserID returns a value of user.id. Higher numbers are rarer.
func UserID(n int) string { return fmt.Sprintf("u%07d", n) }

// span holds what differs between the spans of one step. Times are in Unix nanoseconds.
type span struct {
	id                  uint64
	start, end, arrives int64
	failed              bool
}

// trace is a pure function of the plan, its period and its number, so any block can compute any trace.
type trace struct {
	id     [16]byte
	tree   *tree
	spans  []span // by step
	weight int64
	user   int
	order  uint64 // 0 if there is none
	// The steps from retriedFrom on arrive a second time after retriedAfter, unless that is 0.
	retriedFrom  int
	retriedAfter int64
}

func (t *trace) hexID() string   { return hex.EncodeToString(t.id[:]) }
func (t *trace) orderID() string { return fmt.Sprintf("ord-%012x", t.order) }

func paused(number int) bool  { return number%pausedEvery == 0 }
func retried(number int) bool { return number%retriedEvery == 1 }

// begin returns the start time of a trace, and its generator.
func (g *generator) begin(period, number int) (int64, random) {
	r := newRandom(g.Seed, period+1, number)
	return g.startOf(period).UnixNano() + 1000*int64(r.float()*float64(g.Period.Microseconds())), r
}

// makeTrace fills t. The IDs of a period's traces ascend with their numbers, so that the block writer reads
// memory almost sequentially.
func (g *generator) makeTrace(t *trace, period, number int) {
	start, r := g.begin(period, number)
	width := math.MaxUint64 / uint64(g.traces)
	binary.BigEndian.PutUint64(t.id[:], uint64(number)*width+r.next()%width)
	binary.BigEndian.PutUint64(t.id[8:], r.next())
	t.tree = g.fleet.pick(r.float())
	steps := t.tree.steps
	t.spans = append(t.spans[:0], make([]span, len(steps))...)
	u := r.float()
	t.user, t.weight, t.order, t.retriedAfter = int(u*u*u*users), t.tree.weight, 0, 0
	if number%orderEvery == 0 {
		t.order = r.next()>>16 | 1
	}
	g.run(t, 0, start, 0, &r)
	if paused(number) {
		t.pause(&r)
	}
	if retried(number) {
		t.retriedFrom, t.retriedAfter = r.below(len(steps)), 1+int64(r.float()*float64(maxRetry))
	}
	for i := range t.spans {
		// Metrics queries and rollups put a span that starts exactly on a minute into different minutes.
		if s := &t.spans[i]; s.start%int64(time.Minute) == 0 {
			s.start += 1000
		}
	}
}

// run gives a step and its descendants their times, in whole microseconds, and returns the step's end.
func (g *generator) run(t *trace, i int, start, export int64, r *random) int64 {
	st, s, bits := &t.tree.steps[i], &t.spans[i], r.next()
	s.id, s.start = r.next()|1, start
	if st.op == opServe {
		export = int64(bits>>48) * (int64(maxExport) >> 16)
		ratio := errorsPerMillion
		if st.service == Failing && start > g.incident {
			ratio = 300_000
		}
		if r.below(1_000_000) < ratio {
			s.failed, t.weight = true, 1 // the sampler keeps all traces with errors
			if st.parent >= 0 {
				t.spans[st.parent].failed = true
			}
		}
	}
	at := start + 1000*int64(20+bits&31)
	for child := i + 1; child < st.end; child = t.tree.steps[child].end {
		at = g.run(t, child, at, export, r)
	}
	own := int64(bits >> 8 & 255)
	s.end = at + 1000*(100+own*own>>7)
	s.arrives = s.end + export
	return s.end
}

// pause moves one call of the trace, with everything below it, to a later time.
func (t *trace) pause(r *random) {
	steps := t.tree.steps
	at := 2 + r.below(len(steps)-2)
	for steps[at].op != opServe || at == 0 {
		at = (at + 1) % len(steps)
	}
	by := 1000 * int64(float64(time.Minute.Microseconds())*math.Pow(maxPause.Minutes(), r.float()))
	for i := at; i < steps[at].end; i++ {
		s := &t.spans[i]
		s.start, s.end, s.arrives = s.start+by, s.end+by, s.arrives+by
	}
}
