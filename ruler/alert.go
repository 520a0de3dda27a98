package ruler

import (
	"maps"
	"slices"
	"time"

	"github.com/prometheus/prometheus/model/labels"
)

const (
	// countedGap is how much of the time between two evaluations counts towards for and
	// keep_firing_for, if the interval is not longer: enough for a takeover or a restart. Nobody knows
	// what held during a longer one.
	countedGap = 2 * time.Minute
	// outageTolerance is after how long without an evaluation pending alerts begin anew.
	outageTolerance = time.Hour
)

// alert is one of a rule, for one set of labels. Its maps never change.
type alert struct {
	Labels, Annotations map[string]string
	Value               float64
	Link                string // to the traces behind it
	ActiveAt            time.Time
	// FiredAt is zero while it is pending, ResolvedAt while it is active, KeepFiringSince while the
	// query has its series.
	FiredAt, ResolvedAt, KeepFiringSince time.Time
	// Held is for how long it is known to be active, Absent for how long to be kept firing. They are
	// added up, so that clocks which differ between processes do not matter.
	Held, Absent time.Duration
}

func (a *alert) firing() bool { return !a.FiredAt.IsZero() }

func (a *alert) state() string {
	if a.firing() {
		return "firing"
	}
	return "pending"
}

// id is the same for alerts that Alertmanager takes for one.
func (a *alert) id() string { return labels.FromMap(a.Labels).String() }

// bytes is about what the alert takes of memory.
func (a *alert) bytes() int64 {
	n := 256 + len(a.Link)
	for _, m := range []map[string]string{a.Labels, a.Annotations} {
		for name, value := range m {
			n += 32 + len(name) + len(value)
		}
	}
	return int64(n)
}

func bytesOf(alerts []alert) (n int64) {
	for i := range alerts {
		n += alerts[i].bytes()
	}
	return n
}

// timing is what decides when the alerts of a rule fire and resolve.
type timing struct{ interval, hold, keep time.Duration }

// advance returns the alerts after an evaluation that has found some, a gap after the one before, and
// those that it resolves. The states are Prometheus's:
//
//	found ─► pending ─ for ─► firing ─ not found, keep_firing_for ─► resolved
func (t timing) advance(old, found []alert, now time.Time, gap time.Duration) (active, resolved []alert) {
	passed := max(0, min(gap, max(t.interval, countedGap)))
	next := make(map[string]alert, len(found))
	for _, a := range found {
		a.ActiveAt = now
		next[a.id()] = a
	}
	for _, a := range old {
		id := a.id()
		fresh, still := next[id]
		a.Held += passed
		switch {
		case !a.firing() && (!still || gap > t.interval+outageTolerance):
			continue
		case still:
			a.Value, a.Annotations, a.Link = fresh.Value, fresh.Annotations, fresh.Link
			a.KeepFiringSince, a.Absent = time.Time{}, 0
		case a.KeepFiringSince.IsZero():
			a.KeepFiringSince = now
		default:
			a.Absent += passed
		}
		if !still && a.Absent >= t.keep {
			resolved = append(resolved, a)
			continue
		}
		next[id] = a
	}
	for _, id := range slices.Sorted(maps.Keys(next)) {
		a := next[id]
		if !a.firing() && a.Held >= t.hold {
			a.FiredAt = now
		}
		active = append(active, a)
	}
	return active, resolved
}
