package notify

import (
	"maps"
	"reflect"
	"slices"
	"sync"

	"github.com/clewtrace/clew/internal/wait"
)

// maxCarried bounds the resolved alerts that wait for the store after their source has stopped offering them.
const maxCarried = 2000

// offered is an Offer by the keys of its alerts. It is immutable.
type offered struct {
	alerts  map[string]*Alert
	unsaved bool
	// partial is set if the source has only added some alerts, and has not told of the others.
	partial bool
}

// inbox hands the newest offer from a source to its courier. It is safe for concurrent use.
type inbox struct {
	changed chan struct{}
	// lost counts an alert that was resolved and never entered the outbox.
	lost func()

	mu       sync.Mutex
	newest   *offered // nil before the first offer, and after a deletion
	recorded bool     // the outbox has the openings and resolutions of newest
}

// put replaces the offer. Resolved alerts of the previous one stay until the outbox has them.
func (b *inbox) put(o Offer, keyOf func(id string) string) {
	next := &offered{alerts: make(map[string]*Alert, len(o.Alerts)), unsaved: o.Unsaved}
	for i := range o.Alerts {
		key := keyOf(o.Alerts[i].ID)
		if next.alerts[key] == nil || !o.Alerts[i].resolved() {
			next.alerts[key] = &o.Alerts[i]
		}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	old := b.newest
	if old != nil && !b.recorded {
		b.carry(old, next)
	}
	sameState := func(a, b *Alert) bool {
		hasSameRoutes := maps.Equal(a.Labels, b.Labels) && reflect.DeepEqual(a.Affected, b.Affected) && slices.Equal(a.StandIns, b.StandIns)
		return a.resolved() == b.resolved() && a.Lapsed == b.Lapsed && hasSameRoutes
	}
	b.newest = next
	if old == nil || old.partial || old.unsaved != next.unsaved || !maps.EqualFunc(old.alerts, next.alerts, sameState) {
		b.recorded = false
	}
	if !b.recorded {
		wait.Wake(b.changed)
	}
}

// add adds an alert to the offer.
func (b *inbox) add(key string, a *Alert) {
	b.mu.Lock()
	defer b.mu.Unlock()
	next := offered{alerts: map[string]*Alert{}, partial: true}
	if b.newest != nil {
		next = *b.newest
		next.alerts = maps.Clone(next.alerts)
	}
	next.alerts[key] = a
	b.newest = &next
	b.recorded = false
	wait.Wake(b.changed)
}

func (b *inbox) carry(old, next *offered) {
	carried := 0
	for key, a := range old.alerts {
		switch {
		case !a.resolved() || next.alerts[key] != nil:
		case carried < maxCarried:
			next.alerts[key] = new(*a) // a copy, which does not keep the rest of its offer in memory
			carried++
		default:
			b.lost()
		}
	}
}

// get returns the newest offer, or nil.
func (b *inbox) get() *offered {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.newest
}

// setRecorded notes that the outbox has all of an offer.
func (b *inbox) setRecorded(o *offered) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.newest == o {
		b.recorded = true
	}
}

func (b *inbox) hasUnrecorded() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.newest != nil && len(b.newest.alerts) > 0 && !b.recorded
}

// clear drops the offer.
func (b *inbox) clear() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.newest = nil
}
