package objective

import (
	"slices"
	"time"
)

// Burn is an alert condition: the burn rate is above Rate in both windows. The long window ensures that the
// problem matters, and the short one that it is still going on.
type Burn struct {
	Long, Short time.Duration
	Rate        float64
	Fast        bool // it should page somebody
}

// burns correspond to 2, 5, 10 and 10 % of a 30-day budget.
var burns = []Burn{
	{time.Hour, 5 * time.Minute, 14.4, true},
	{6 * time.Hour, 30 * time.Minute, 6, true},
	{24 * time.Hour, 2 * time.Hour, 3, false},
	{72 * time.Hour, 6 * time.Hour, 1, false},
}

// Burns returns the fast or the slow conditions that fit into the window, fastest first.
func (o *Objective) Burns(fast bool) []Burn {
	return slices.DeleteFunc(slices.Clone(burns), func(b Burn) bool { return b.Fast != fast || b.Long > o.Window })
}

// Windows returns the windows of all Burns, in ascending order.
func (o *Objective) Windows() (windows []time.Duration) {
	for _, b := range append(o.Burns(true), o.Burns(false)...) {
		windows = append(windows, b.Short, b.Long)
	}
	slices.Sort(windows)
	return slices.Compact(windows)
}

// Burning reports whether the calls in a Burn's windows meet the condition. sure is false if undecided calls
// could make them meet it.
func (o *Objective) Burning(b Burn, long, short Count) (burning, sure bool) {
	if long.Stored < Number(o.MinCalls) {
		return false, true
	}
	burning = o.BurnRate(long) > b.Rate && o.BurnRate(short) > b.Rate
	atWorst := o.burnRate(long.Bad()+long.Undecided, long.Calls) > b.Rate && o.burnRate(short.Bad()+short.Undecided, short.Calls) > b.Rate
	return burning, burning == atWorst
}
