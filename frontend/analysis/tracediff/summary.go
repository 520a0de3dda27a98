package tracediff

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/internal/figure"
	"github.com/clewtrace/clew/internal/shorten"
	"github.com/clewtrace/clew/storage/semconv"
	"github.com/clewtrace/clew/storage/trace"
)

var sideNames = [2]string{"A", "B"}

// explanation holds the paths that a summary mentions. -1 means no path.
type explanation struct {
	// failing is the path on which trace failingSide fails and the other trace does not.
	failing, failingSide int
	// fatal is set if that error reached the request.
	fatal bool
	// longer is the side that took longer, and causes are the paths where most of the extra time went.
	// causes is empty if both sides took about equally long.
	longer int
	causes []cause
	// ownTimeOutlier is a path whose self time differs greatly although the total durations are similar.
	ownTimeOutlier int
	// queue is the path whose time in a queue differs most, if that is a large part of the durations.
	queue int
}

type cause struct {
	path int
	more float64 // nanoseconds added to the root's duration
}

func (e *explanation) paths() (list []int) {
	list = append(list, e.failing)
	for _, c := range e.causes {
		list = append(list, c.path)
	}
	return slices.DeleteFunc(append(list, e.ownTimeOutlier, e.queue), func(at int) bool { return at < 0 })
}

// similarRatio is the ratio up to which two durations are about the same.
const similarRatio = 1.15

func (m *merged) explain() *explanation {
	e := &explanation{failing: -1, ownTimeOutlier: -1, queue: -1}
	// Prefer an error that reached the request to one that a caller recovered from.
	reaches := make([][2]bool, len(m.paths))
	for i := range m.paths {
		p := &m.paths[i]
		for side, c := range p.calls {
			reaches[i][side] = c.errors > 0 && (p.parent < 0 || i == m.requests[side] || reaches[p.parent][side])
			if c.origins > 0 && p.calls[1-side].errors == 0 && (e.failing < 0 || reaches[i][side] && !e.fatal) {
				e.failing, e.failingSide, e.fatal = i, side, reaches[i][side]
			}
		}
	}
	if m.duration(1) > m.duration(0) {
		e.longer = 1
	}
	long, short := m.duration(e.longer), m.duration(1-e.longer)
	least := max((similarRatio-1)*long, float64(time.Millisecond))
	for i := range m.paths {
		if p := &m.paths[i]; p.inBoth() && p.queueDiffers(least) {
			e.queue, least = i, math.Abs(p.queueDiff())
		}
	}
	if long <= similarRatio*short {
		most := 0.5 * long
		for i := range m.paths {
			if more := math.Abs(m.paths[i].selfTimeDiff()); more > most {
				e.ownTimeOutlier, most = i, more
			}
		}
		return e
	}
	// A subtree that only one trace has is attributed entirely to its top path.
	all := make([]cause, len(m.paths))
	for i := range slices.Backward(m.paths) {
		p := &m.paths[i]
		all[i].path = i
		all[i].more += p.calls[e.longer].critical - p.calls[1-e.longer].critical
		if p.parent >= 0 && !m.paths[p.parent].inBoth() {
			all[p.parent].more, all[i].more = all[p.parent].more+all[i].more, 0
		}
	}
	slices.SortFunc(all, func(a, b cause) int { return cmp.Or(cmp.Compare(b.more, a.more), a.path-b.path) })
	if e.causes = all[:1]; len(all) > 1 && all[0].more < 0.7*(long-short) && all[1].more >= 0.2*(long-short) {
		e.causes = all[:2]
	}
	return e
}

// firstOperations returns the paths of the requests if both trees name one and these differ, and otherwise those of the roots.
func (m *merged) firstOperations() [2]int {
	a, b := m.trees[0], m.trees[1]
	if a.chosen.IsUnnamed || b.chosen.IsUnnamed || a.operation(a.request) == b.operation(b.request) {
		return m.roots
	}
	return m.requests
}

// summary names no attribute: two traces differ in many, and only more traces can tell which one matters.
func (m *merged) summary(e *explanation) string {
	var said []string
	say := func(format string, args ...any) { said = append(said, figure.Sprintf(format, args...)) }
	sayQueue := func(lead string) {
		if e.queue >= 0 {
			c := &m.paths[e.queue].calls
			say("%s %s waited in a queue for %s in A, and for %s in B.", lead, m.words(e.queue), figure.Duration(c[0].queued), figure.Duration(c[1].queued))
		}
	}
	first := m.firstOperations()
	// If there is a slowdown to explain, an error that a caller recovered from is mentioned last.
	failsLast := e.failing >= 0 && !e.fatal && len(e.causes) > 0 && first[0] == first[1]
	if e.failing >= 0 && !failsLast {
		say("Only %s fails in %s%s.", sideNames[e.failingSide], m.words(e.failing), m.reason(e.failing, e.failingSide))
	}
	long, short := m.duration(e.longer), m.duration(1-e.longer)
	switch {
	case first[0] != first[1]:
		say("The traces begin with different operations: A with %s (%s), B with %s (%s).", m.words(first[0]), figure.Duration(m.duration(0)), m.words(first[1]), figure.Duration(m.duration(1)))
		return strings.Join(said, " ")
	case len(e.causes) == 0:
		subject := "Both"
		if e.queue >= 0 { // the traces as a whole did not take equally long
			subject = "Both root spans"
		}
		say("%s took about as long: %s and %s.", subject, figure.Duration(m.duration(0)), figure.Duration(m.duration(1)))
		sayQueue("But")
		if e.ownTimeOutlier >= 0 {
			c := &m.paths[e.ownTimeOutlier].calls
			say("But %s has %s of self time in A, and %s in B.", m.words(e.ownTimeOutlier), figure.Duration(c[0].own), figure.Duration(c[1].own))
		} else if e.failing < 0 && e.queue < 0 {
			say("%s", m.shapes())
		}
		return strings.Join(said, " ")
	case short > 0:
		say("%s took %s, %s times as long as %s (%s).", sideNames[e.longer], figure.Duration(long), number(long/short, 2), sideNames[1-e.longer], figure.Duration(short))
	default:
		say("%s took %s, and %s no time.", sideNames[e.longer], figure.Duration(long), sideNames[1-e.longer])
	}
	var parts []string
	for _, c := range e.causes {
		parts = append(parts, figure.Duration(c.more)+" more in "+m.words(c.path)+m.howOften(c.path, e.longer))
	}
	say("It spent %s.", strings.Join(parts, ", and "))
	sayQueue("Also,")
	if failsLast {
		say("Also, only %s fails in %s.", sideNames[e.failingSide], m.words(e.failing))
	}
	return strings.Join(said, " ")
}

// words names a path: `"SELECT rules" of pricing`.
func (m *merged) words(at int) string {
	service, name := m.names(at)
	return "“" + shorten.Bytes(name, 80) + "” of " + shorten.Bytes(service, 80)
}

// reason returns the error message of a path's failed span, preceded by a colon, or "".
func (m *merged) reason(at, side int) string {
	tr := m.trees[side]
	keep := make([]bool, len(tr.t.Spans))
	keep[tr.order[m.paths[at].calls[side].span]] = true
	rs := trace.Decode(tr.t.Only(keep)).ResourceSpans().At(0)
	failed := rs.ScopeSpans().At(0).Spans().At(0)
	f := decoded{rs.Resource(), failed}.fields()
	said := spans.SaidBy(failed)
	text := cmp.Or(f[field{"", "statusMessage"}], f[field{"event", semconv.ExceptionMessage}], f[field{"event", semconv.ExceptionType}], said.Sentence())
	text = cmp.Or(text, f[field{"span", semconv.ErrorType}], tr.endings[tr.order[m.paths[at].calls[side].span]].Code().Label())
	if text, _, _ = strings.Cut(text, "\n"); text == "" {
		return ""
	}
	return ": " + strings.TrimRight(shorten.Bytes(text, 120), ".\r ")
}

func (m *merged) howOften(at, side int) string {
	switch own, other := m.paths[at].calls[side].count, m.paths[at].calls[1-side].count; {
	case other == 0 && own == 1:
		return ", which only " + sideNames[side] + " calls"
	case other == 0:
		return fmt.Sprintf(", which only %s calls (%s)", sideNames[side], times(own))
	case own != other:
		return fmt.Sprintf(", called %s instead of %s", times(own), times(other))
	}
	return ""
}

// shapes describes whether both traces made the same calls.
func (m *merged) shapes() string {
	var only [2]int
	recounted := 0
	for i := range m.paths {
		if p := &m.paths[i]; !p.inBoth() {
			only[p.side()]++
		} else if p.calls[0].count != p.calls[1].count {
			recounted++
		}
	}
	switch {
	case only[0]+only[1] > 0:
		return figure.Sprintf("Of %d call paths, A alone has %d and B alone %d.", len(m.paths), only[0], only[1])
	case recounted > 0:
		return "They make the same calls, but not equally often."
	}
	return "They make the same calls."
}

func times(n int32) string {
	switch n {
	case 1:
		return "once"
	case 2:
		return "twice"
	}
	return figure.Sprintf("%d times", n)
}

// number formats x with the given number of significant digits, or more if its integer part is longer.
func number(x float64, digits int) string {
	if x >= math.Pow10(digits)-0.5 {
		return strconv.FormatFloat(x, 'f', 0, 64)
	}
	return strconv.FormatFloat(x, 'g', digits, 64)
}
