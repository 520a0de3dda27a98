// Package logouts keeps the browser sessions that have ended before their cookies expire.
//
//	gateway: Cache ─ Spooled ─ Ask ─► frontend: Cache ─ InStore ─► ~logouts
//
// A List only grows until its entries expire, and lists merge in any order. Each Cache sends its Source the entries
// that the Source lacks, and merges the answer. So a logout survives an outage, and a lost object is written again.
package logouts

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"
)

// Session identifies a login. It stays the same when the login's cookie is renewed.
type Session struct {
	// User is a hash that tells users apart.
	User string `json:"user"`
	// Began is the time of the login in Unix nanoseconds. The digits below a millisecond are random.
	Began int64 `json:"began"`
}

func (s Session) compare(other Session) int {
	return cmp.Or(cmp.Compare(s.User, other.User), cmp.Compare(s.Began, other.Began))
}

// Entry ends a session.
type Entry struct {
	Session
	// AndEarlier also ends the user's sessions that began earlier, or those of all users if User is everybody.
	AndEarlier bool `json:"and_earlier,omitempty"`
	// Until is when the entry expires, in Unix seconds.
	Until int64 `json:"until"`
}

const everybody = ""

// A full list never forgets a logout. It folds its oldest entries into one with AndEarlier, which ends more sessions.
const (
	maxPerUser = 50
	maxEntries = 50_000
)

// List is immutable, and sorted by user and time. Only a user's first entry can have AndEarlier.
type List []Entry

// Ended reports whether a session has ended.
func (l List) Ended(s Session) bool {
	_, listed := l.find(s)
	return listed || s.Began <= l.cutoff(s.User)
}

func (l List) find(s Session) (int, bool) {
	return slices.BinarySearchFunc(l, s, Entry.compare)
}

// cutoff returns the time up to which all logins of a user have ended.
func (l List) cutoff(user string) (began int64) {
	for _, of := range []string{everybody, user} {
		i, _ := l.find(Session{User: of})
		if i < len(l) && l[i].User == of && l[i].AndEarlier {
			began = max(began, l[i].Began)
		}
	}
	return began
}

// Begin returns a new session. It has not ended even if another gateway's clock is ahead.
func (l List) Begin(user string, now time.Time) Session {
	began := max(now.Truncate(time.Millisecond).UnixNano(), l.cutoff(user)+1)
	return Session{user, began + rand.Int64N(int64(time.Millisecond))}
}

// lacking returns the entries of other that end a session which l does not end.
func (l List) lacking(other List) List {
	return slices.DeleteFunc(slices.Clone(other), func(e Entry) bool {
		return e.Began <= l.cutoff(e.User) || !e.AndEarlier && l.Ended(e.Session)
	})
}

// merge returns a List that ends all sessions of the unexpired entries, which may be in any order.
func merge(now time.Time, entries ...[]Entry) List {
	all := slices.DeleteFunc(slices.Concat(entries...), func(e Entry) bool { return e.Until <= now.Unix() || e.Began <= 0 })
	slices.SortFunc(all, compareEntries)
	var out List
	for len(all) > 0 {
		n := 1
		for n < len(all) && all[n].User == all[0].User {
			n++
		}
		out = append(out, mergeUser(all[:n])...)
		all = all[n:]
	}
	return foldUsers(out)
}

func compareEntries(a, b Entry) int { return a.compare(b.Session) }

// mergeUser removes the redundant entries of one user, which are sorted, and applies maxPerUser.
func mergeUser(entries []Entry) (out List) {
	for _, e := range entries {
		last := len(out) - 1
		switch {
		case e.AndEarlier:
			out = List{fold(e.User, append(out, e))}
		case last >= 0 && out[last].Began == e.Began:
			out[last].Until = max(out[last].Until, e.Until)
		default:
			out = append(out, e)
		}
	}
	if excess := len(out) - maxPerUser; excess > 0 {
		out[excess] = fold(out[0].User, out[:excess+1])
		return out[excess:]
	}
	return out
}

// foldUsers applies maxEntries, and removes the entries that the one for everybody covers.
func foldUsers(l List) List {
	cutoff := l.cutoff(everybody)
	if len(l) <= maxEntries && cutoff == 0 {
		return l
	}
	slices.SortFunc(l, func(a, b Entry) int { return cmp.Compare(a.Began, b.Began) })
	last := max(len(l)-maxEntries, 0)
	for last+1 < len(l) && l[last+1].Began <= max(cutoff, l[last].Began) {
		last++
	}
	l[last] = fold(everybody, l[:last+1])
	slices.SortFunc(l[last:], compareEntries)
	return l[last:]
}

// fold returns one entry that covers some others.
func fold(user string, entries []Entry) Entry {
	out := Entry{User: user, AndEarlier: true}
	for _, e := range entries {
		out.Began = max(out.Began, e.Began)
		out.Until = max(out.Until, e.Until)
	}
	return out
}
