// Package objective measures a service against an objective (SLO): the share of good calls, the remaining
// error budget, and the burn rate.
//
//	coarse rollups         ─► calls, errors, calls that are slow for sure ─┐
//	fine rollups, or spans ─► which of those near the threshold are slow  ─┴► Ledger ─► Count of a window ─► Burn
//
// The Ledger is stored, so spans are read once, and a window may be longer than the retention.
package objective

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/clewtrace/clew/storage/derived"
)

// Bounds of an Objective.
const (
	DefaultWindow = 30 * 24 * time.Hour
	MaxWindow     = 92 * 24 * time.Hour // a quarter
	MaxTarget     = 0.99999999
)

// Kinds is a set of span kinds, with one bit per OTLP number. The empty set matches all kinds.
type Kinds uint8

// Incoming are the calls that a service answers: SERVER and CONSUMER.
const Incoming Kinds = 1<<2 | 1<<5

// KindNames are the TraceQL names of the kinds, by number. Do not modify.
var KindNames = []string{"unspecified", "internal", "server", "client", "producer", "consumer"}

func (k Kinds) has(kind int32) bool { return k == 0 || kind >= 0 && kind < 8 && k&(1<<kind) != 0 }

// Names returns the names of the kinds in the set.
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
	Service string
	// SpanName is the exact name, and Operation the result of package derived. Empty means all.
	SpanName, Operation string
	Kinds               Kinds
	// Requests counts only the spans to which the Source gives that role.
	Requests bool
	// Environment is the only one that counts, or derived.NoEnvironment. Empty means all.
	Environment string
	// FasterThan is the latency threshold: a call that takes this long or longer is bad. 0 means no threshold.
	FasterThan time.Duration
	// IgnoreErrors makes the error status irrelevant.
	IgnoreErrors bool
}

// Key is equal for indicators that count the same calls. It is stored.
func (i *Indicator) Key() string {
	key := fmt.Sprintf("%q %q %d %d %t", i.Service, i.SpanName, i.Kinds, int64(i.FasterThan), i.IgnoreErrors)
	if i.Operation != "" {
		key += fmt.Sprintf(" %q", i.Operation)
	}
	if i.Requests {
		key += " requests"
	}
	if i.Environment != "" {
		key += fmt.Sprintf("%s%q", environmentSeparator, i.Environment)
	}
	return key
}

// Conditions returns the TraceQL conditions for the name, the operation and the kinds, as far as they are set.
func (i *Indicator) Conditions() (conditions []string) {
	if i.SpanName != "" {
		conditions = append(conditions, "name = "+strconv.Quote(i.SpanName))
	}
	if i.Operation != "" {
		conditions = append(conditions, "span:operation = "+strconv.Quote(i.Operation))
	}
	if i.Kinds != 0 {
		conditions = append(conditions, "(kind = "+strings.Join(i.Kinds.Names(), " || kind = ")+")")
	}
	return conditions
}

// environmentSeparator occurs nowhere else in a key, because quoting escapes it.
const environmentSeparator = "\n"

// NamesEnvironment reports whether the Key of an indicator has an environment.
func NamesEnvironment(key string) bool { return strings.Contains(key, environmentSeparator) }

// environment returns the value for rollups.Request.Environment.
func (i *Indicator) environment() *string {
	switch i.Environment {
	case "":
		return nil
	case derived.NoEnvironment:
		return new("")
	}
	return &i.Environment
}

// Objective requires that the share Target of the calls in a Window is good.
type Objective struct {
	Indicator
	Target float64
	Window time.Duration // whole hours
	// MinCalls is the number of stored calls that the long window of a Burn needs for an alert.
	MinCalls uint64
}

// Count holds the calls of a time range. Errors, Slow and Undecided are disjoint.
type Count struct {
	From                time.Time
	Calls, Errors, Slow Number
	// Undecided calls have a duration near the threshold, and their spans were not read. They count as good.
	Undecided Number
	// Stored is Calls without weights.
	Stored Number
}

// Bad returns the number of calls that are known to be bad.
func (c *Count) Bad() Number { return c.Errors + c.Slow }

// burnRate returns the share of bad calls divided by the allowed share.
func (o *Objective) burnRate(bad, calls Number) float64 {
	if calls == 0 {
		return 0
	}
	// Integers avoid rounding: in floating point, 1 - 0.999 is not 0.001, and one bad call in 1,000 must not
	// exceed the allowed share.
	const parts = 1e8
	return float64(bad) * parts / (float64(calls) * math.Round((1-o.Target)*parts))
}

// BurnRate returns how fast calls spend the budget. At 1 the budget lasts exactly the window.
func (o *Objective) BurnRate(c Count) float64 { return o.burnRate(c.Bad(), c.Calls) }

// BudgetLeft returns the remaining share of the budget, given the calls of the whole window. It is 1 without
// bad calls, and negative if the objective is missed.
func (o *Objective) BudgetLeft(c Count) float64 { return 1 - o.BurnRate(c) }
