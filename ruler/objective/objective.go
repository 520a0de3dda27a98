// Package objective works out how a service does against an objective (SLO): which share of its calls
// is good, how much of the budget for bad ones is left, and how fast that burns.
//
//	minutes ─► calls, errors, calls that are slow for sure ─┐
//	spans   ─► which of those near the threshold are slow  ─┴► Ledger ─► Count of a window ─► Burn
//
// The Ledger is kept, so spans are read once, and a window may be longer than spans are.
package objective

import (
	"fmt"
	"math"
	"time"
)

// Bounds of an Objective.
const (
	DefaultWindow = 30 * 24 * time.Hour
	MaxWindow     = 92 * 24 * time.Hour // a quarter
	MaxTarget     = 0.99999999
)

// Kinds is a set of kinds of spans, with a bit for each number that OTLP gives them. None is all.
type Kinds uint8

// Incoming are the calls that a service answers: SERVER and CONSUMER.
const Incoming Kinds = 1<<2 | 1<<5

// KindNames are those of TraceQL, by number. Do not write.
var KindNames = []string{"unspecified", "internal", "server", "client", "producer", "consumer"}

func (k Kinds) has(kind int32) bool { return k == 0 || kind >= 0 && kind < 8 && k&(1<<kind) != 0 }

// Names returns those of the kinds in the set.
func (k Kinds) Names() (names []string) {
	for kind, name := range KindNames {
		if k&(1<<kind) != 0 {
			names = append(names, name)
		}
	}
	return names
}

// Indicator says which spans are calls, and which of these are good.
type Indicator struct {
	Service   string
	Operation string // empty: all
	Kinds     Kinds
	// FasterThan is the shortest duration of a call that is bad; 0: none is too slow.
	FasterThan time.Duration
	// IgnoreErrors lets calls with status error be good.
	IgnoreErrors bool
}

// Key is the same for indicators that count the same. It is stored.
func (i *Indicator) Key() string {
	return fmt.Sprintf("%q %q %d %d %t", i.Service, i.Operation, i.Kinds, int64(i.FasterThan), i.IgnoreErrors)
}

// Objective is that the share Target of the calls of a Window be good.
type Objective struct {
	Indicator
	Target float64
	Window time.Duration // whole hours
	// MinCalls is how many the long window of a Burn has to have for an alert.
	MinCalls uint64
}

// Count is the calls of some time. Errors, Slow and Undecided have none in common.
type Count struct {
	From                time.Time
	Calls, Errors, Slow uint64
	// Undecided have a duration near the threshold, and their spans were not read. They count as good.
	Undecided uint64
}

// Bad returns how many calls are known to be.
func (c *Count) Bad() uint64 { return c.Errors + c.Slow }

// burnRate returns how many times the allowed share of calls is bad.
func (o *Objective) burnRate(bad, calls uint64) float64 {
	if calls == 0 {
		return 0
	}
	// In whole numbers as far as it goes: 1 - 0.999 is not 0.001, and one bad call of 1,000 must
	// not be more than is allowed.
	const parts = 1e8
	return float64(bad) * parts / (float64(calls) * math.Round((1-o.Target)*parts))
}

// BurnRate returns how fast calls spend the budget: at 1 it lasts for just the window.
func (o *Objective) BurnRate(c Count) float64 { return o.burnRate(c.Bad(), c.Calls) }

// BudgetLeft returns the share of the budget that the calls of the whole window have left: 1 without
// bad calls, below 0 if the objective is missed.
func (o *Objective) BudgetLeft(c Count) float64 { return 1 - o.BurnRate(c) }
