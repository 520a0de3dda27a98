package retention

import "time"

// Source says where the value of a setting comes from. A higher Source is more specific. The numbers are stored.
type Source int

// The sources.
const (
	Unset    Source = iota + 1 // the key is not set, so it has its default
	General                    // the key is set for all tenants
	OfTenant                   // the tenant has an entry of its own
)

// SourceOf returns the Source of a key for all tenants.
func SourceOf(isSet bool) Source {
	if isSet {
		return General
	}
	return Unset
}

// Unlimited is the value of a Setting that removes nothing.
const Unlimited = int64(Forever)

// Setting is the configured value of a key that removes data, such as a retention or a size limit. A larger value
// keeps more.
type Setting struct {
	Value int64  `json:"value"`
	From  Source `json:"from"`
}

// Limit is the stored record of a Setting. It keeps a slip from removing data in two ways:
//
//   - A value that was set is never lowered by one from a less specific Source, such as the default.
//   - After any other lowering, the earlier value still applies for a delay.
//
// The zero Limit has recorded nothing.
type Limit struct {
	Configured Setting `json:"configured"`
	// Set is the last value that was set, and that no setting has replaced.
	Set Setting `json:"set,omitzero"`
	// UnsetAt is since when the key is not set, if it ever was.
	UnsetAt time.Time `json:"unset_at,omitzero"`
	// Earlier is a higher value that applies until the delay has passed since ReplacedAt.
	Earlier    int64     `json:"earlier,omitempty"`
	ReplacedAt time.Time `json:"replaced_at,omitzero"`
}

// briefly is how long a key may be unset so that its value applies again without a delay. Otherwise one start without
// the configuration would suspend the size limits for a day.
const briefly = 24 * time.Hour

// With returns the record after a setting was configured.
func (l Limit) With(s Setting, now time.Time, delay time.Duration) Limit {
	before := l.Target()
	isBack := s == l.Set && !l.UnsetAt.IsZero() && now.Sub(l.UnsetAt) < briefly
	switch {
	case s.From != Unset:
		l.UnsetAt = time.Time{}
		if s.From >= l.Set.From || s.Value >= l.Set.Value {
			l.Set = s
		}
	case l.Configured.From > Unset:
		l.UnsetAt = now
	}
	l.Configured = s
	if l.Target() < before && !isBack {
		l.Earlier = max(l.Earlier, before)
		l.ReplacedAt = now
	}
	if l.Earlier <= l.Target() || now.Sub(l.ReplacedAt) >= delay {
		l.Earlier = 0
		l.ReplacedAt = time.Time{}
	}
	return l
}

// Target returns the value that applies when the delay is over.
func (l Limit) Target() int64 { return max(l.Configured.Value, l.Set.Value) }

// Value returns the value that applies now.
func (l Limit) Value() int64 { return max(l.Target(), l.Earlier) }

// IsHeld reports whether a value that is no longer set applies in place of the configured one.
func (l Limit) IsHeld() bool { return l.Set.Value > l.Configured.Value }

// IsPending reports whether a lower value waits for the delay.
func (l Limit) IsPending() bool { return l.Earlier > 0 }

// IsZero reports whether nothing is recorded.
func (l Limit) IsZero() bool { return l.Configured.From == 0 }

// OverdueAfter is how long after its retention data is certainly gone while Clew runs.
const OverdueAfter = 3 * time.Hour

// Inferred returns what the data says about a retention that has no record. outlived reports whether some data had
// outlived the retention at a time. lastRun is when the previous process is known to have run.
//
// Data that was overdue while that process ran proves a longer retention, of unknown length, so the default must remove
// nothing. Data that is overdue only now may be due to an outage, so it waits for the delay.
func Inferred(from Source, outlived func(at time.Time) bool, lastRun, now time.Time) Limit {
	if lastRun.After(now) {
		lastRun = now
	}
	switch {
	case from == Unset && outlived(lastRun.Add(-OverdueAfter)):
		return Limit{Configured: Setting{Unlimited, Unset}, Set: Setting{Unlimited, General}}
	case outlived(now.Add(-OverdueAfter)):
		return Limit{Configured: Setting{Unlimited, Unset}}
	}
	return Limit{}
}
