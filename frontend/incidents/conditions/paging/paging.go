// Package paging decides whether somebody should be woken. It judges the harm at the entries of a fleet, where
// requests, messages and runs of jobs begin. Package findings explains that harm, and is only minor without it.
//
// A [Condition] is one [Signal] of one entry. It fires when a rule holds, and freezes its [Baseline]. It is recovering
// once the harm stops, and ends after a hold. One that has an [Excuse] wakes nobody. docs/findings.md quotes the numbers.
//
// The decision has no I/O. Read it in this order:
//
//	step.go      the life of a condition, minute by minute
//	harm.go      when failed, refused and slow requests fire
//	baseline.go  what is normal for them
//	recovery.go  when they become critical, and when they end
//	falls.go     requests that do not finish
//	absence.go   missing requests, messages and runs
//	lag.go       messages that wait
//
// [Judge] in judge.go reads the counts for it, and then the spans that may excuse a new condition:
//
//	entries.go counts.go waits.go  which entries there are, and their minutes
//	hangs.go pods.go idle.go       spans that show that unfinished requests hang, and where
//	excuses.go samples.go          one customer's harm, and failures that a retry makes good
//	ends.go                        long work that a restart has cut
//	refutations.go moves.go        spans that refute an absence
//	percentiles.go                 the p95 that people are shown
//
// Nothing is kept between calls. Each replays the last [History] minutes, and the caller passes in the conditions that
// it has stored. Those are called known. They win over the replay, which may no longer reach back to their start.
package paging

import (
	"cmp"

	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

// Type says what an entry is.
type Type string

// The types. They are stored.
const (
	// Operation has requests from outside, or from a proxy that names no routes.
	Operation Type = "operation"
	// Service is the sum of a service's entry operations. It shows failures that are spread over thin or renamed routes.
	Service Type = "service"
	// Consumer is an operation that processes messages, and Queue is what a service takes from one queue.
	Consumer Type = "consumer"
	Queue    Type = "queue"
	// Job is an operation that begins without a caller.
	Job Type = "job"
	// Environment is the sum of all entries.
	Environment Type = "environment"
)

// Key names an entry. Name is that of its operation or its queue.
type Key struct {
	Type      Type   `json:"type"`
	Service   string `json:"service,omitempty"`
	Namespace string `json:"namespace,omitempty"`
	Name      string `json:"name,omitempty"`
}

func (k Key) node() rollups.Node { return rollups.Node{Name: k.Service, Namespace: k.Namespace} }

func (k Key) compare(o Key) int {
	return cmp.Or(k.node().Compare(o.node()), cmp.Compare(k.Type, o.Type), cmp.Compare(k.Name, o.Name))
}

// Signal is a kind of harm. Each is judged by itself, so that a slowdown cannot hide a later outage.
type Signal string

// The signals. They are stored.
const (
	Failed  Signal = "failed"
	Refused Signal = "refused" // or cancelled
	Slow    Signal = "slow"
	Lag     Signal = "lag"
	Absent  Signal = "absent"
)

// IsHarm reports whether spans show the signal. Those of the others may only be missing.
func (s Signal) IsHarm() bool { return s != Lag && s != Absent }

// Excuse says why something that meets a rule wakes nobody. The API has these values.
type Excuse string

// The excuses.
const (
	Brief       Excuse = "brief"          // it is too small to wake anybody
	OneCustomer Excuse = "one_customer"   // one customer's added requests have the harm
	MadeGood    Excuse = "made_good"      // a later attempt or a fallback has succeeded
	OnTop       Excuse = "on_top"         // the refused requests take no successful ones away
	Sampler     Excuse = "sampling"       // only the share of harmed requests has risen, and not their number
	SteadyWait  Excuse = "steady_wait"    // messages wait, but no longer and longer
	LostSpans   Excuse = "lost_spans"     // other spans show that the requests go on
	Renamed     Excuse = "renamed"        // a new entry has the requests
	Moved       Excuse = "moved"          // another environment has them
	Recurring   Excuse = "recurring"      // they stopped at this time on two earlier days
	Unconfirmed Excuse = "unconfirmed"    // the spans may only be late
	Temporary   Excuse = "temporary_ends" // a temporary environment ends; package findings decides this
)

// Baseline is what is normal for an entry. A condition freezes it, so that no fault becomes normal while it lasts.
type Baseline struct {
	// Harmed is the share of harmed requests. Loss is the same, except that a slow request counts as a fraction.
	Harmed float64 `json:"harmed,omitempty"`
	Loss   float64 `json:"loss,omitempty"`
	// Stored is the number of stored requests behind these shares.
	Stored float64 `json:"stored,omitempty"`
	// A request is slow above SlowAbove. These three are seconds.
	SlowAbove float64 `json:"slowAbove,omitempty"`
	Median    float64 `json:"median,omitempty"`
	P95       float64 `json:"p95,omitempty"`
	// Rate is the requests that an absence expects in a minute. ByProbes is set if only missing probes show it.
	Rate     float64 `json:"rate,omitempty"`
	ByProbes bool    `json:"byProbes,omitempty"`
}

// Condition is one signal of one entry, from when a rule holds until the all-clear. Its JSON is stored with its incident.
type Condition struct {
	Key
	Signal      Signal `json:"signal"`
	Environment string `json:"environment,omitempty"`
	// Critical is set if half of the requests are lost. It is never cleared.
	Critical bool `json:"critical,omitempty"`
	// Since and Last are the first and the last harmed minute. Returned is the first after the latest pause, or 0.
	Since    rollups.Minute `json:"since"`
	Returned rollups.Minute `json:"returned,omitempty"`
	Last     rollups.Minute `json:"last"`
	// Fired is the first minute after those that made the rule hold, and Until the first after the all-clear, or 0.
	Fired rollups.Minute `json:"fired"`
	Until rollups.Minute `json:"until,omitempty"`
	// Recovering is set while the harm has stopped. The condition ends once that has lasted for Hold minutes.
	Recovering bool     `json:"recovering,omitempty"`
	Hold       int      `json:"hold"`
	Usual      Baseline `json:"usual"`
	// Share is that of the harmed requests in the last hour of its harm.
	Share float64 `json:"share,omitempty"`
	// Fall is the latest time in which its requests hung, or nil.
	Fall *Fall `json:"fall,omitempty"`
	// Expired is set if it has ended by becoming the baseline, and Withdrawn if the missing spans have arrived after all.
	Expired   bool `json:"expired,omitempty"`
	Withdrawn bool `json:"withdrawn,omitempty"`

	// The other fields are not stored.

	// Dismissed is set by the caller if somebody has found no problem in it. Its minutes then count as normal.
	Dismissed bool `json:"-"`
	// Excuse is set if it wakes nobody.
	Excuse Excuse `json:"-"`
	// Hang is set if most of its failed requests have no span yet.
	Hang *Hang `json:"-"`
	// MayHaveMovedTo is an environment that has gained some of the missing requests.
	MayHaveMovedTo string `json:"-"`
	// Figures are by minute, from First on.
	First   rollups.Minute `json:"-"`
	Figures []Figure       `json:"-"`
	// Query is the TraceQL for the requests of the entry, and Selection that for the harmed ones.
	Query     string `json:"-"`
	Selection string `json:"-"`

	isKnown bool // the caller has passed it in
}

// Figure is what a condition has measured in one minute.
type Figure struct {
	// For the absence of a consumer, Harmed is the messages that were sent.
	Requests, Harmed float64
	// Hung is those of Harmed that have no span yet, or that were so slow that they count as lost.
	Hung float64
	// Added is the lost requests beyond the baseline. A slow request counts as a fraction.
	Added float64
	// Seconds is the p95 of a slowdown, or the shortest wait of a lag. It is 0 if that is not known.
	Seconds float64
	// Durations is the fine histogram of a slowdown. Without it, a p95 may be off by a factor of 2.
	Durations *rollups.Histogram
}

// Hangs reports whether most of the harmed requests hang.
func (f Figure) Hangs() bool { return 2*f.Hung > f.Harmed }

// IsSame reports whether two values are forms of one condition.
func (c *Condition) IsSame(o *Condition) bool {
	return c.Key == o.Key && c.Signal == o.Signal && c.Environment == o.Environment && c.Since == o.Since
}

// IsOpen reports whether a condition is firing or recovering.
func (c *Condition) IsOpen() bool { return c.Until == 0 }

// IsFiring reports whether the harm goes on.
func (c *Condition) IsFiring() bool { return c.IsOpen() && !c.Recovering }

// Onset returns the first minute of the latest harm without a pause.
func (c *Condition) Onset() rollups.Minute { return max(c.Since, c.Returned) }

// During adds up the figures of the minutes [from, to).
func (c *Condition) During(from, to rollups.Minute) (sum Figure) {
	for i, f := range c.Figures {
		if m := c.First + rollups.Minute(i); m >= from && m < to {
			sum.Add(f)
		}
	}
	return sum
}

// Add adds a figure to a sum. The Seconds of a sum are the p95 of its Durations, or else the last that are known.
func (f *Figure) Add(o Figure) {
	f.Requests += o.Requests
	f.Harmed += o.Harmed
	f.Hung += o.Hung
	f.Added += o.Added
	if f.Durations == nil {
		f.Seconds = cmp.Or(o.Seconds, f.Seconds)
	}
	if o.Durations != nil {
		f.Durations = cmp.Or(f.Durations, &rollups.Histogram{})
		f.Durations.Add(o.Durations)
		f.Seconds = f.Durations.Quantile(0.95)
	}
}

// Settings are what an operator can change. A zero field has its default.
type Settings struct {
	// Hold is for how many minutes the harm must have stopped before the all-clear.
	Hold int
	// SlowBurn is the smallest added share of harmed requests that fires.
	SlowBurn float64
	// Customers are the span attributes that name a customer.
	Customers []string
}

// LastingShare is the added share of failed requests that fires after three minutes.
const LastingShare = 0.05

const defaultHold = 5

func (s Settings) withDefaults() Settings {
	defaults := limits.DefaultFindings()
	s.Hold = cmp.Or(s.Hold, defaultHold)
	s.SlowBurn = cmp.Or(s.SlowBurn, defaults.SlowBurn)
	if s.Customers == nil {
		s.Customers = defaults.CustomerAttributes
	}
	return s
}
