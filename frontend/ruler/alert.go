package ruler

import (
	"maps"
	"slices"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/clewtrace/clew/frontend/notify/receivers"
	"github.com/clewtrace/clew/storage/rollups"
)

const (
	// countedGap is how much of the time between two evaluations counts towards for and keep_firing_for,
	// unless the interval is longer. It covers a handover or a restart. What held during a longer gap is
	// unknown.
	countedGap = 2 * time.Minute
	// outageTolerance is the gap between evaluations after which pending alerts start over.
	outageTolerance = time.Hour
)

// alert is an alert of a rule for one label set. Its maps are immutable.
type alert struct {
	Labels, Annotations map[string]string
	Value               float64
	Link                string // to the traces behind it
	ActiveAt            time.Time
	// URLs lists those in Labels and Annotations that the operator has written; see addURLs.
	URLs []string `cbor:",omitempty"`
	// FiredAt is zero while the alert is pending, ResolvedAt while it is active, and KeepFiringSince while the
	// query returns its series.
	FiredAt, ResolvedAt, KeepFiringSince time.Time
	// Held is how long the alert is known to have been active, and Absent how long it has been kept firing.
	// Both are sums of gaps, so clock skew between processes does not matter.
	Held, Absent time.Duration
	// Nonce is set only in the alerts that 0.4.0 has fired, and is a part of their IDs; see distinguish.
	Nonce uint64 `cbor:",omitempty"`
	// Unconfirmed is set from a deletion until an evaluation finds the alert again.
	Unconfirmed bool `cbor:",omitempty"`
	// Unsent is set if the alert would repeat that of an incident; see rulefile.Set.RepeatsIncidents.
	Unsent bool `cbor:",omitempty"`
	// Unasked names the labels that must be masked when it is sent. Masked is set if that is known, and Annotations and
	// Link have nothing of their values. 0.6.0 drops both.
	Unasked []string `cbor:",omitempty"`
	Masked  bool     `cbor:",omitempty"`
	// LastCalls says which operations of the rule had calls when the alert was last found; see subject.lastCalls.
	LastCalls map[string]rollups.Minute `cbor:",omitempty"`
	// Owed is how much longer it fires for the late spans that have raised it. OnlyLate is set until a regular evaluation
	// finds it. 0.6.0 drops both.
	Owed     time.Duration `cbor:",omitempty"`
	OnlyLate bool          `cbor:",omitempty"`
	// Edited is set from a change of its rule's condition until an evaluation finds it again. Former is ruleState.Former, once
	// it is resolved. 0.6.0 drops both.
	Edited bool               `cbor:",omitempty"`
	Former []receivers.Former `cbor:",omitempty"`
}

func (a *alert) firing() bool { return !a.FiredAt.IsZero() }

// firedAt returns FiredAt without what distinguish has added.
func (a *alert) firedAt() time.Time { return a.FiredAt.Truncate(time.Millisecond) }

func (a *alert) state() string {
	if a.firing() {
		return "firing"
	}
	return "pending"
}

// id is equal for alerts that Alertmanager treats as the same.
func (a *alert) id() string { return labels.FromMap(a.Labels).String() }

// bytes estimates the memory that the alert uses.
func (a *alert) bytes() int64 {
	n := 256*(1+len(a.Former)) + len(a.Link)
	for _, link := range a.URLs {
		n += 16 + len(link)
	}
	for name := range a.LastCalls {
		n += 32 + len(name)
	}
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

// refresh takes the value and the texts of a newer alert with the same labels.
func (a *alert) refresh(fresh *alert) {
	a.Value, a.Annotations, a.Link = fresh.Value, fresh.Annotations, fresh.Link
	a.URLs = fresh.URLs
	a.Unasked = fresh.Unasked
	a.Masked = fresh.Masked
	a.Unsent = fresh.Unsent && (a.Unsent || !a.firing()) // one that was sent must be resolved
}

// timing holds the durations that decide when the alerts of a rule fire and resolve.
type timing struct{ interval, hold, keep time.Duration }

// advance applies an evaluation that has found some alerts, gap after the previous one. It returns the active
// and the newly resolved alerts. The states are those of Prometheus:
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
		a.Owed = max(0, a.Owed-min(passed, t.interval)) // after a restart, it may have been raised a moment ago
		switch {
		case !a.firing() && (!still || gap > t.interval+outageTolerance):
			continue
		case still:
			a.refresh(&fresh)
			a.Held = max(a.Held, fresh.Held)
			a.LastCalls = fresh.LastCalls
			a.OnlyLate, a.Edited = false, false
			a.KeepFiringSince, a.Absent, a.Unconfirmed = time.Time{}, 0, false
		case a.KeepFiringSince.IsZero():
			a.KeepFiringSince = now
		case a.Owed == 0:
			a.Absent += passed
		}
		if !still && a.Owed == 0 && a.Absent >= t.keep {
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

// owedSlack keeps an alert firing from one discovery of late spans to the next.
const owedSlack = 2 * time.Minute

// withRaised returns the active alerts after late spans have shown that some should have fired. These fire at once, and
// for their Owed, but for no longer than most.
func withRaised(old, raised []alert, now time.Time, most time.Duration) (active []alert) {
	next := make(map[string]alert, len(old))
	for _, a := range old {
		next[a.id()] = a
	}
	for _, fresh := range raised {
		a, isActive := next[fresh.id()]
		switch {
		case !isActive:
			a = fresh
			a.ActiveAt, a.Owed, a.OnlyLate = now, 0, true
		case a.OnlyLate || !a.KeepFiringSince.IsZero():
			a.refresh(&fresh)
		}
		a.Owed = min(max(a.Owed, owedSlack)+fresh.Owed, most+owedSlack)
		a.Absent, a.Unconfirmed, a.Edited = 0, false, false
		if !a.firing() {
			a.FiredAt = now
		}
		next[fresh.id()] = a
	}
	for _, id := range slices.Sorted(maps.Keys(next)) {
		active = append(active, next[id])
	}
	return active
}
