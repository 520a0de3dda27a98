package servicemap

import "github.com/clewtrace/clew/storage/rollups"

// strayShare is the share of the later rate below which the spans before a minute are strays.
const strayShare = 0.01

// Presence collects the evidence that a tenant was sending spans at some time. A few spans are none: they may be a
// trial, or have a wrong clock. Neither are long ones, which are sent when they end.
type Presence float64

// Add adds the spans of a point. Without durations, they count as short.
func (n *Presence) Add(p *rollups.Point) {
	if !n.IsSure() && p.Durations.Seconds() <= 60*p.Durations.Count() {
		*n += Presence(p.Calls)
	}
}

// IsSure reports whether the spans so far cannot all be strays.
func (n *Presence) IsSure() bool { return *n >= manyCalls }

// Beginning returns the minute before which some points have next to nothing of the later rate. They must be sorted,
// before end, and at least one. The earlier ones are strays unless their Presence is sure.
func Beginning(points []rollups.Point, end rollups.Minute) rollups.Minute {
	var all, earlier, widest float64
	for i := range points {
		all += points[i].Calls
	}
	first := points[0].Minute
	for i := range points {
		p := &points[i]
		rate := (all - earlier) / float64(end-p.Minute)
		if margin := strayShare*rate*float64(p.Minute-points[0].Minute) - earlier; margin > widest {
			first = p.Minute
			widest = margin
		}
		earlier += p.Calls
	}
	return first
}
