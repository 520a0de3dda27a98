package duty

import (
	"maps"
	"sync"
	"time"

	"github.com/clewtrace/clew/storage/tenant"
)

// Work that has nothing to do until a tenant gets new spans returns Idle. The tenant then costs no goroutine and
// no request. Its work starts again when
//
//   - Runner.Wake is called for it, which ingesters cause for every tenant with new spans;
//   - the time that it has asked for has come;
//   - this process may miss notifications, because it does not know all ingesters yet; or
//   - it has been idle the longest. One tenant is checked per recheckInterval, for the spans that no ingester
//     reports, such as imports.

const (
	// minQuiet is how long the work of a tenant keeps running after Wake. It exceeds the time that a
	// notification takes.
	minQuiet = 2 * time.Minute
	// wakeLifetime is how long the time of a call of Wake is kept.
	wakeLifetime = 2 * time.Hour
	// recheckInterval is how often one idle tenant is checked, if it has been idle for recheckAfter.
	recheckInterval, recheckAfter = 10 * time.Minute, time.Hour
	// maxStarts limits the tenants without new spans whose work starts in one second. After a restart, the
	// idle tenants therefore do not need their memory all at once.
	maxStarts = 100
)

// idleError is the result of Idle.
type idleError struct{ until time.Time }

func (idleError) Error() string { return "the tenant is idle" }

// Idle returns the error with which Work pauses until the tenant has new spans, or at most until a time. The
// zero time sets no limit. Work may return it only if State.Quiet allows that.
func Idle(until time.Time) error { return idleError{until} }

// activity records which tenants have had new spans recently.
type activity struct {
	hearsAll func() bool

	mu      sync.Mutex
	wokenAt map[tenant.ID]time.Time
	wakes   uint64 // counts the tenants that became active
	pruned  time.Time
}

// Wake reports that a tenant has new spans, or that its duties have other work. It does not block.
func (r *Runner) Wake(id tenant.ID) {
	a, now := &r.activity, time.Now()
	a.mu.Lock()
	defer a.mu.Unlock()
	if now.Sub(a.wokenAt[id]) >= minQuiet {
		a.wakes++
	}
	a.wokenAt[id] = now
}

func (a *activity) reliable() bool { return a != nil && a.hearsAll != nil && a.hearsAll() }

// lastWake returns when Wake was last called for a tenant, or the zero time if that is long ago.
func (a *activity) lastWake(id tenant.ID) time.Time {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.wokenAt[id]
}

// wakeCount changes whenever a tenant that may be idle is woken.
func (a *activity) wakeCount() uint64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	if now := time.Now(); now.Sub(a.pruned) >= recheckInterval {
		a.pruned = now
		maps.DeleteFunc(a.wokenAt, func(_ tenant.ID, at time.Time) bool { return now.Sub(at) > wakeLifetime })
	}
	return a.wakes
}

// anyAwake reports whether a recently woken tenant matches.
func (a *activity) anyAwake(matches func(tenant.ID) bool) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	for id := range a.wokenAt {
		if matches(id) {
			return true
		}
	}
	return false
}

// Quiet reports whether the work may return Idle: this process hears of all new spans, and has heard of none for
// the given time, which may be at most two hours. lastWake is when it last did, or zero if that is not known.
func (s *State) Quiet(atLeast time.Duration) (lastWake time.Time, ok bool) {
	if !s.activity.reliable() {
		return time.Time{}, false
	}
	lastWake = s.activity.lastWake(s.tenant)
	return lastWake, time.Since(lastWake) >= max(atLeast, minQuiet)
}

// IdleUntil returns a time up to which the tenant has had no new spans since its work returned Idle. It is zero
// if the work does not continue after Idle.
func (s *State) IdleUntil() time.Time { return s.idleUntil }

// pause is the state of an idle tenant, in Unix seconds. until is 0 if there is no limit.
type pause struct{ since, until int64 }

// idleTenants holds the tenants for which one duty has returned Idle.
type idleTenants struct {
	activity *activity
	paused   map[tenant.ID]pause

	// These say when resume has to look at the tenants again.
	wakes     uint64
	next      time.Time
	rechecked time.Time
}

// add pauses the work of a tenant, unless it has been woken meanwhile.
func (t *idleTenants) add(id tenant.ID, until, now time.Time) {
	if now.Sub(t.activity.lastWake(id)) < minQuiet {
		return
	}
	p := pause{since: now.Unix()}
	if !until.IsZero() {
		if p.until = until.Unix(); until.Before(t.next) {
			t.next = until
		}
	}
	t.paused[id] = p
}

// resume removes the tenants whose work must start again, and calls fn for each. idleUntil is for
// State.IdleUntil.
func (t *idleTenants) resume(now time.Time, fn func(id tenant.ID, idleUntil time.Time)) {
	wakes := t.activity.wakeCount()
	if len(t.paused) == 0 {
		return
	}
	reliable := t.activity.reliable()
	if reliable && wakes == t.wakes && now.Before(t.next) {
		return
	}
	idleUntil := now.Add(-minQuiet)
	if !reliable {
		idleUntil = time.Time{}
	}
	t.wakes, t.next = wakes, now.Add(recheckInterval)
	longest, longestSince := tenant.ID(""), now.Add(-recheckAfter).Unix()
	for id, p := range t.paused {
		if !reliable || p.until != 0 && p.until <= now.Unix() || t.activity.lastWake(id).Unix() >= p.since {
			delete(t.paused, id)
			fn(id, idleUntil)
			continue
		}
		if p.until != 0 && p.until < t.next.Unix() {
			t.next = time.Unix(p.until, 0)
		}
		if p.since <= longestSince {
			longest, longestSince = id, p.since
		}
	}
	if longest != "" && now.Sub(t.rechecked) >= recheckInterval {
		t.rechecked = now
		delete(t.paused, longest)
		fn(longest, idleUntil)
	}
}
