package traffic

import (
	"maps"
	"math"
	"slices"

	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
)

// amount has a number of spans for each outcome.
type amount [slots]float64

// The slots of an amount. Where layers disagree, an earlier one counts in place of a later one.
const (
	failedSlot = iota
	refusedSlot
	cancelledSlot
	okSlot
	slots
)

func slotOf(o derived.Outcome) int {
	switch o {
	case derived.OutcomeFailed:
		return failedSlot
	case derived.OutcomeRefused:
		return refusedSlot
	case derived.OutcomeCancelled:
		return cancelledSlot
	}
	return okSlot
}

func only(slot int, n float64) (a amount) {
	a[slot] = n
	return a
}

func (a amount) total() (sum float64) {
	for _, n := range a {
		sum += n
	}
	return sum
}

func (a amount) unserved() float64 { return a[refusedSlot] + a[cancelledSlot] }

func (a amount) plus(other amount, sign float64) amount {
	for slot := range a {
		a[slot] += sign * other[slot]
	}
	return a
}

// amountOf takes the failures from the point, because the keys of edges and of earlier formats do not show them.
func amountOf(o derived.Outcome, p *rollups.Point) amount {
	a := amount{failedSlot: p.Errors}
	rest := slotOf(o)
	if rest == failedSlot {
		rest = okSlot
	}
	a[rest] = p.Calls - p.Errors
	return a
}

// amounts has an amount for each step.
type amounts map[rollups.Minute]amount

func (m amounts) add(step rollups.Minute, a amount, sign float64) { m[step] = m[step].plus(a, sign) }

func (m amounts) addAll(other amounts, sign float64) {
	for step, a := range other {
		m.add(step, a, sign)
	}
}

func (m amounts) only(slot int) amounts {
	some := amounts{}
	for step, a := range m {
		some[step] = only(slot, a[slot])
	}
	return some
}

func (m amounts) limitTo(most amounts) {
	for step, a := range m {
		for slot := range a {
			a[slot] = min(a[slot], most[step][slot])
		}
		m[step] = a
	}
}

// excess returns the spans that one layer has beyond another.
func excess(more, other amounts) amounts {
	more = difference(maps.Clone(more), other)
	for step, a := range more {
		more[step] = a.unseen()
	}
	return more
}

// unseen takes the difference of two layers, and returns the spans that the second lacks altogether.
func (a amount) unseen() (unseen amount) {
	left := max(a.total(), 0)
	for slot, n := range a {
		unseen[slot] = min(max(n, 0), left)
		left -= unseen[slot]
	}
	return unseen
}

// noSpan is the count below which a number is only an error of rounding.
const noSpan = 1e-6

func (p *part) amountAt(point *rollups.Point) amount {
	outcome := p.Facts.Outcome()
	if p.rejected && outcome == derived.OutcomeOK {
		outcome = derived.OutcomeRefused
	}
	return amountOf(outcome, point)
}

func amountsOf(parts []*part) amounts {
	sum := amounts{}
	for _, p := range parts {
		for i := range p.Points {
			sum.add(p.Points[i].Minute, p.amountAt(&p.Points[i]), 1)
		}
	}
	return sum
}

// Replaced is added to the facts of requests that have become repeats, because a span of another layer shows better how
// they have ended, and stands for them. It is never stored.
const Replaced derived.Facts = 1 << 63

// repeat makes repeats of a layer of requests, of which other spans have seen some amounts. The spans beyond those stay
// requests. So do those whose outcome only this layer shows: they replace some of the standing requests. repeat returns
// the new parts.
func repeat(layer []*part, seen amounts, standing []*part) []*part {
	if len(layer) == 0 {
		return nil
	}
	for _, p := range layer {
		p.Role = derived.RoleRepeat
	}
	// A failure yields to a refusal or a cancellation only if it has no code, as in the table of outcomes.
	standing = selectParts(standing, func(p *part) bool { return !p.Facts.Has(derived.Failed) || lacksCode(p) })
	replaceable := amountsOf(standing)
	kept := amounts{}
	replaced := amounts{}
	for step, more := range difference(amountsOf(layer), seen) {
		unseen := more.unseen()
		var better amount
		better, replaced[step] = more.plus(unseen, -1).exchange(replaceable[step])
		if all := unseen.plus(better, 1); all.total() > noSpan {
			kept[step] = all
		}
	}
	return append(take(layer, kept, derived.RoleRequest), replace(standing, replaced)...)
}

// yielding has for each outcome of a layer those of the standing requests that it replaces.
var yielding = [slots][]int{
	failedSlot:    {cancelledSlot, refusedSlot, okSlot},
	refusedSlot:   {okSlot, failedSlot},
	cancelledSlot: {okSlot, failedSlot},
}

// exchange takes the difference of a layer and the standing requests. It returns the spans of the layer that replace
// some of those, and the ones that they replace.
func (a amount) exchange(replaceable amount) (better, replaced amount) {
	for slot, others := range yielding {
		for _, other := range others {
			n := min(a[slot]-better[slot], min(-a[other], replaceable[other])-replaced[other])
			if n > noSpan {
				better[slot] += n
				replaced[other] += n
			}
		}
	}
	return better, replaced
}

// replace moves some requests into new parts that are Replaced.
func replace(requests []*part, some amounts) []*part {
	taken := take(requests, some, derived.RoleRepeat)
	for _, p := range taken {
		p.Facts |= Replaced
	}
	return taken
}

// difference subtracts the spans of another layer from some amounts, and returns those. The two spans of a request may
// start in successive steps, so what is too much in one step cancels what the next one lacks.
func difference(more, other amounts) amounts {
	more.addAll(other, -1)
	steps := slices.Sorted(maps.Keys(more))
	for i := 1; i < len(steps); i++ {
		before := more[steps[i-1]]
		after := more[steps[i]]
		most := cancelled(before.total(), after.total())
		var crossed amount
		for slot := range crossed {
			crossed[slot] = cancelled(cancelled(before[slot], after[slot]), crossed.total()-most)
		}
		more.add(steps[i-1], crossed, -1)
		more.add(steps[i], crossed, 1)
	}
	return more
}

// cancelled returns the part of a that b cancels.
func cancelled(a, b float64) float64 {
	if a*b >= 0 {
		return 0
	}
	return math.Copysign(min(math.Abs(a), math.Abs(b)), a)
}

// take moves some spans out of parts into new parts of a role. Which spans they are is not known, so each part gives
// its share, with a share of its durations. take uses up wanted.
func take(parts []*part, wanted amounts, role derived.Role) (taken []*part) {
	if len(wanted) == 0 {
		return nil
	}
	left := amountsOf(parts)
	for _, p := range parts {
		moved := *p
		moved.Role = role
		moved.Points = nil
		kept := make([]rollups.Point, 0, len(p.Points))
		for _, point := range p.Points {
			step := point.Minute
			has := p.amountAt(&point)
			var share amount
			for slot := range share {
				share[slot] = shareOf(wanted[step][slot], has[slot], left[step][slot])
			}
			wanted.add(step, share, -1)
			left.add(step, has, -1)
			moved.Points = appendPart(moved.Points, &point, has, share)
			kept = appendPart(kept, &point, has, has.plus(share, -1))
		}
		p.Points = kept
		if len(moved.Points) > 0 {
			taken = append(taken, &moved)
		}
	}
	return taken
}

// shareOf returns how many of the wanted spans come from some of all that are left. It keeps whole numbers whole.
func shareOf(wanted, some, all float64) float64 {
	if wanted < noSpan || some < noSpan {
		return 0
	}
	return min(max(math.Round(wanted*some/all), wanted-(all-some)), some, wanted)
}

// appendPart appends some of all spans of a point, unless they are none.
func appendPart(points []rollups.Point, p *rollups.Point, all, some amount) []rollups.Point {
	switch {
	case some.total() < noSpan:
		return points
	case some == all:
		return append(points, *p)
	}
	out := p.Times(some.total() / p.Calls)
	out.Calls = some.total()
	if all[failedSlot] > 0 {
		out.Errors = p.Errors / all[failedSlot] * some[failedSlot]
		out.ExtrapolatedErrors = p.ExtrapolatedErrors / all[failedSlot] * some[failedSlot]
	}
	return append(points, out)
}
