package remotewrite

import (
	"math"
	"slices"
	"time"

	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/rollups/promnames"
)

// A call that was sent can turn out to belong to another series: the span of its server arrives late, a later copy of
// its span has another status, or the compactor counts its block again. No counter may fall, so the call stays where it
// was counted, and the other series does not get it. Only counts are known, so a move is a loss of one entry and a gain
// of another.
//
// A server whose spans are always late would then never get a call, and jobs that are also sent at their start would never
// fail. So a virtual node, or a series of an operation, owes the calls that it has kept, and its next calls count for the
// right series instead. To send those at once would count a call twice if no next one comes. Debts are not saved, because
// no sum depends on them.

// maxDebtAge is for how long the next calls of an operation stand in for those that have moved. Later ones belong to
// another batch of jobs, whose failures would page although none of them has failed.
const maxDebtAge = 15 * time.Minute

// change is a difference in the counters of an entry.
type change struct {
	*entry
	by *counters
}

// changeOf returns what an entry has gained or lost. A call that has only moved to another bucket stays in the first.
func changeOf(e *entry, was, now *counters) change {
	by := now.clone()
	by.subtract(was)
	for _, d := range by.distributions() {
		net := d.count()
		for _, b := range d.buckets {
			if *b*net <= 0 {
				*b = 0
			}
		}
		d.scaleTo(net)
	}
	return change{e, by}
}

// take moves n calls with their durations, or n errors, out of a change. at is atCalls or atErrors.
func (c change) take(at int, n float64) change {
	part := c.by.clone()
	if all := math.Abs(part.classic[at]); sameCount(n, all) {
		n = all
	}
	if at == atErrors {
		part.clear()
	} else {
		share := n / math.Abs(part.calls())
		for _, d := range part.distributions() {
			d.scaleTo(share * d.count())
			*d.sum *= share
		}
		part.classic[atErrors] = 0
	}
	part.classic[at] = math.Copysign(n, c.by.classic[at])
	c.by.remove(part)
	return change{c.entry, part}
}

// The labels that two entries must share for a move between them. The service and the kind of a span never change, but
// both ends of a call can.
var (
	sameKind   = []string{"service", "span_kind"}
	sameName   = append(slices.Clip(sameKind), "span_name", promnames.LabelOperation)
	sameClient = []string{"client", promnames.LabelClientNamespace, promnames.LabelEnvironment}
	sameEnds   = append(slices.Clip(sameClient), "server")
)

// removeMoves takes the moves out of the changes in a tier, the likeliest first. It reports whether spans are gone: a
// loss may then have nothing to do with a gain, which is of late calls, so only the usual moves count.
func removeMoves(s rollups.Subject, changes []change, spansAreGone bool) bool {
	if s == rollups.Operations {
		matchMoves(changes, keepMoved, sameName)
		net := map[string]float64{}
		for _, c := range changes {
			net[c.labelsNamed(sameKind)] += c.by.calls()
		}
		lost := slices.ContainsFunc(changes, func(c change) bool { return c.by.calls() < 0 })
		matchMoves(slices.DeleteFunc(slices.Clone(changes), func(c change) bool { return net[c.labelsNamed(sameKind)] < -0.5 }), keepMoved, sameKind)
		return lost
	}
	matchMoves(slices.DeleteFunc(slices.Clone(changes), func(c change) bool { return !c.mayBeAnswered() }), keepMoved, sameEnds, sameClient)
	if !spansAreGone {
		matchMoves(changes, keepMoved, sameEnds, sameClient, []string{"server"}, nil)
	}
	return spansAreGone
}

// mayBeAnswered reports whether a change can come from the late spans of a server.
func (c change) mayBeAnswered() bool {
	return c.isVirtual() && c.by.calls() <= 0 || c.isDirect() && c.by.calls() >= 0
}

func (e *entry) labelsNamed(names []string) (key string) {
	for _, name := range names {
		key += valueOf(e.labels, name) + "\xff"
	}
	return key
}

func (e *entry) connection() rollups.Connection {
	return rollups.Connection(valueOf(e.labels, "connection_type"))
}

func (e *entry) isVirtual() bool {
	return e.subject == rollups.Edges && e.connection() == rollups.VirtualNode
}

// isDirect reports whether an entry is an edge between two services.
func (e *entry) isDirect() bool {
	return e.subject == rollups.Edges && e.level == ownSeries && e.connection() == rollups.Direct
}

// matchMoves takes the moves out of some changes, and passes both sides of each to moved. Errors move by themselves,
// because only one end of a call may know that it has failed. alike has the labels to match by, in turn.
func matchMoves(changes []change, moved func(lost, gained change), alike ...[]string) {
	for _, at := range [...]int{atCalls, atErrors} {
		losers := slices.DeleteFunc(slices.Clone(changes), func(c change) bool { return c.by.classic[at] >= 0 })
		if len(losers) == 0 {
			continue
		}
		gainers := slices.DeleteFunc(slices.Clone(changes), func(c change) bool { return c.by.classic[at] <= 0 })
		for _, names := range alike {
			groups := map[string][]change{}
			for _, c := range gainers {
				key := c.labelsNamed(names)
				groups[key] = append(groups[key], c)
			}
			for _, from := range losers {
				key := from.labelsNamed(names)
				groups[key] = matchLoss(from, groups[key], at, moved)
			}
		}
	}
}

// matchLoss matches one loss with the first of some gains, and returns those that are not used up.
func matchLoss(from change, to []change, at int, moved func(lost, gained change)) []change {
	for len(to) > 0 && from.by.classic[at] < 0 {
		if n := min(-from.by.classic[at], to[0].by.classic[at]); n > 0 {
			moved(from.take(at, n), to[0].take(at, n))
		}
		if to[0].by.classic[at] <= 0 {
			to = to[1:]
		}
	}
	return to
}

// mayOwe reports whether the next calls of an entry can stand in for those that have moved to another.
func (e *entry) mayOwe(to *entry) bool {
	if e.subject == rollups.Operations {
		hasFailed := valueOf(e.labels, "status_code") == "STATUS_CODE_ERROR" // a real failure must never be sent as a success
		return !hasFailed && e.level == ownSeries && to.level == ownSeries && e.labelsNamed(sameName) == to.labelsNamed(sameName)
	}
	return e.isVirtual() && to.isDirect() && e.labelsNamed(sameClient) == to.labelsNamed(sameClient)
}

// expireDebts forgets those of an operation that has had no new one for maxDebtAge.
func (e *entry) expireDebts() {
	if e.subject == rollups.Operations && time.Since(e.owedAt) > maxDebtAge {
		e.owes = nil
	}
}

// keepMoved records the debt for a move that is in no total.
func keepMoved(lost, gained change) {
	if !lost.mayOwe(gained.entry) {
		return
	}
	lost.expireDebts()
	lost.owedAt = time.Now()
	if i := slices.IndexFunc(lost.owes, func(c change) bool { return c.entry == gained.entry }); i >= 0 {
		lost.owes[i].by.add(gained.by)
	} else {
		lost.owes = append(lost.owes, gained)
	}
}

// mayTakeOlderCalls reports whether a new table of the last minute's edges has late calls that may have counted for a virtual
// node in the hours. A call is in the minute of its client's span until that of its server arrives.
func (l *ledger) mayTakeOlderCalls(t *table) bool {
	gained := map[string]float64{} // by client, apart from moves within the minute
	for _, e := range l.entries {
		more := -e.tier[lastMinute].calls()
		if now := t.of[e]; now != nil {
			more += now.calls()
		}
		if e.isDirect() && more > 0 || e.isVirtual() && more < 0 {
			gained[e.labelsNamed(sameClient)] += more
		}
	}
	return slices.ContainsFunc(l.entries, func(e *entry) bool {
		return e.isVirtual() && e.tier[hours].calls() > 0 && gained[e.labelsNamed(sameClient)] > 0.5
	})
}

// settleMoves is called before the totals are sent. It pays debts, and finds the moves of edges from one tier to another,
// which no refresh sees whole.
func (l *ledger) settleMoves() {
	var unsent []change
	for _, e := range l.entries {
		if len(e.owes) > 0 {
			l.repay(e)
		}
	}
	for _, e := range l.entries {
		if e.isVirtual() && e.sent.exceeds(e.total) || e.isDirect() && e.total.exceeds(e.sent) {
			unsent = append(unsent, changeOf(e, e.sent, e.total))
		}
	}
	matchMoves(unsent, func(lost, gained change) {
		if lost.isVirtual() && gained.isDirect() {
			lost.total.remove(lost.by)
			gained.total.remove(gained.by)
			keepMoved(lost, gained)
		}
	}, sameEnds, sameClient)
}

// repay gives the calls of an entry that are not sent yet to those that it owes.
func (l *ledger) repay(e *entry) {
	e.expireDebts()
	unsent := changeOf(e, e.sent, e.total)
	e.owes = slices.DeleteFunc(e.owes, func(debt change) bool {
		if l.byID[debt.id] != debt.entry {
			return true
		}
		for _, at := range [...]int{atCalls, atErrors} {
			if n := min(unsent.by.classic[at], debt.by.classic[at]); n > 0 {
				e.total.remove(unsent.take(at, n).by)
				debt.total.add(debt.take(at, n).by)
			}
		}
		return debt.by.calls()+debt.by.classic[atErrors] == 0
	})
}

// forgiveVirtualNodes is for a stored ledger, in which release 0.6.0 has sent moved calls twice. To take them from new
// calls would make the rates of those wrong too.
func (l *ledger) forgiveVirtualNodes() {
	for _, e := range l.entries {
		if e.isVirtual() {
			e.total.raiseTo(e.sent)
		}
	}
}
