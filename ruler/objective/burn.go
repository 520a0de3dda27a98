package objective

import (
	"slices"
	"time"
)

// Burn is a reason for an alert: the burn rate is above Rate in both windows. The long one makes sure
// that it matters, the short one that it still goes on.
type Burn struct {
	Long, Short time.Duration
	Rate        float64
	Fast        bool // somebody should be woken
}

// burns spend 2, 5, 10 and 10 % of the budget of 30 days.
var burns = []Burn{
	{time.Hour, 5 * time.Minute, 14.4, true},
	{6 * time.Hour, 30 * time.Minute, 6, true},
	{24 * time.Hour, 2 * time.Hour, 3, false},
	{72 * time.Hour, 6 * time.Hour, 1, false},
}

// Burns returns the fast or the slow ones that fit into the window, the fastest first.
func (o *Objective) Burns(fast bool) []Burn {
	return slices.DeleteFunc(slices.Clone(burns), func(b Burn) bool { return b.Fast != fast || b.Long > o.Window })
}

// Windows returns those of all Burns, ascending.
func (o *Objective) Windows() (windows []time.Duration) {
	for _, b := range append(o.Burns(true), o.Burns(false)...) {
		windows = append(windows, b.Short, b.Long)
	}
	slices.Sort(windows)
	return slices.Compact(windows)
}

// Burning reports whether the calls of a Burn's windows are a reason for an alert. It is not sure if
// undecided calls could make them one.
func (o *Objective) Burning(b Burn, long, short Count) (burning, sure bool) {
	if long.Calls < o.MinCalls {
		return false, true
	}
	burning = o.BurnRate(long) > b.Rate && o.BurnRate(short) > b.Rate
	atWorst := o.burnRate(long.Bad()+long.Undecided, long.Calls) > b.Rate && o.burnRate(short.Bad()+short.Undecided, short.Calls) > b.Rate
	return burning, burning == atWorst
}
