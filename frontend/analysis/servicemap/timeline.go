package servicemap

import (
	"maps"
	"slices"

	"github.com/clewtrace/clew/storage/rollups"
)

// Activity has the stored calls of a version by the first minute of each point. It lacks the points without calls.
type Activity map[rollups.Minute]float64

// Add adds the calls of some points.
func (a Activity) Add(points []rollups.Point) {
	for i := range points {
		stored, _ := points[i].Stored()
		a[points[i].Minute] += stored
	}
}

// Minutes returns the minutes that have calls, oldest first.
func (a Activity) Minutes() []rollups.Minute { return slices.Sorted(maps.Keys(a)) }

// Timeline says when each version of one service ran in one environment. No Activity may be empty.
type Timeline map[string]Activity

// Replaced returns the version that served most calls when another one started at some minute. That need not be
// the version that started before it, which may have been rolled back.
func (t Timeline) Replaced(version string, at rollups.Minute) (name string, found bool) {
	var older []string
	together := Activity{}
	for _, other := range slices.Sorted(maps.Keys(t)) {
		if other == version || t[other].Minutes()[0] >= at {
			continue
		}
		older = append(older, other)
		for minute, calls := range t[other] {
			if minute <= at {
				together[minute] += calls
			}
		}
	}
	// A few calls may all have gone to a canary, so it looks back until there are many.
	served, sum := map[string]float64{}, 0.0
	for _, minute := range slices.Backward(together.Minutes()) {
		for _, other := range older {
			served[other] += t[other][minute]
		}
		sum += together[minute]
		if sum >= manyCalls {
			break
		}
	}
	for _, other := range older {
		if !found || served[other] > served[name] {
			name, found = other, true
		}
	}
	return name, found
}
