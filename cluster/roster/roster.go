// Package roster is the list of the ingesters that may hold spans which are in no block
// yet. It is an object in the store: gossip says where to write, and forgets the dead;
// the roster says whom to read, and forgets nobody who may have something.
//
// An ingester is in it before it takes its first span, and until nothing that it holds
// is needed. One that lost its disk comes back as another incarnation; the old one is
// then Lost, not gone, until nobody has a portion that names it, and for good if nobody else
// can have had its spans. Rules R1, R2, R16 and R17 of docs/components/replication.md.
package roster

import (
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"github.com/clewtrace/clew/cluster/portion"
	"github.com/clewtrace/clew/storage/versions"
)

// State of an ingester in the roster.
type State string

// States.
const (
	Joining State = "joining" // takes spans as soon as no query goes by an older roster
	Serving State = "serving"
	Leaving State = "leaving" // takes no new spans, and is gone when all that it holds is in blocks
	Lost    State = "lost"    // its data directory is gone, or may lack spans
)

// MaxAge is how old a list may be that a query goes by. An ingester that was in none
// before waits for longer than that before it takes its first span: if all owners of a
// trace were new, nobody would ask them. Both are durations on one clock each.
const (
	MaxAge    = 5 * time.Second
	JoinDelay = 6 * time.Second
)

// Entry is one incarnation of an ingester.
type Entry struct {
	portion.Identity
	Zone  string // what fails together with it; empty: itself alone
	State State
	// Since is the version in which it was lost, and LostAt about when that was, in Unix
	// seconds. An ingester of a version that does not know the latter takes it out: then it is
	// set again, later.
	Since  uint64
	LostAt int64
	// Clear is the newest version of which it knows that nothing in its log names an
	// ingester that was lost then.
	Clear uint64
	// Reads is what the process reads that was in its place last. An ingester of a version
	// that does not know it takes it out when it changes the roster: then the oldest counts.
	Reads versions.Set
	// Position is one that the ingester's WAL has durably reached. A data directory whose WAL
	// ends before it is an outdated copy. Older versions drop the field: then it is 0.
	Position uint64
}

// List is a version of the roster. It does not change.
type List struct {
	Version uint64 // counts up with each change; 0: nobody was ever in it
	Entries []Entry
	// Gone are the last incarnations that were taken out, the latest at the end: no answer
	// lacks anything without them. Others may still hold portions that name them.
	Gone []portion.Identity
}

// maxGone bounds Gone. Portions name an ingester that left for as long as it takes until they
// are in blocks.
const maxGone = 100

// Find returns the entry of an incarnation, nil if it has none.
func (l *List) Find(id portion.Identity) *Entry {
	for i := range l.Entries {
		if l.Entries[i].Identity == id {
			return &l.Entries[i]
		}
	}
	return nil
}

// IsGone reports whether an incarnation was taken out.
func (l *List) IsGone(id portion.Identity) bool { return slices.Contains(l.Gone, id) }

// goneAfter returns who is gone when next are the entries.
func (l *List) goneAfter(next []Entry) []portion.Identity {
	isThere := func(id portion.Identity) bool {
		return slices.ContainsFunc(next, func(e Entry) bool { return e.Identity == id })
	}
	out := slices.DeleteFunc(slices.Clone(l.Gone), isThere)
	for i := range l.Entries {
		if id := l.Entries[i].Identity; !isThere(id) {
			out = append(out, id)
		}
	}
	return out[max(0, len(out)-maxGone):]
}

// with returns the entries after a change, sorted, so that equal lists are equal bytes.
func (l *List) with(change func(entries []Entry) []Entry) []Entry {
	out := change(slices.Clone(l.Entries))
	slices.SortFunc(out, func(a, b Entry) int {
		if c := strings.Compare(a.Name, b.Name); c != 0 {
			return c
		}
		return slices.Compare(a.Incarnation[:], b.Incarnation[:])
	})
	return out
}

// withEntry puts an incarnation into the list, and makes all others of its name lost. One
// that was there need not join again. One that came to another zone has spans that were
// placed by the old one: it counts as a zone of its own from then on.
func withEntry(e Entry) func([]Entry) []Entry {
	return func(list []Entry) []Entry {
		found := false
		for i := range list {
			switch {
			case list[i].Identity == e.Identity:
				e.Clear, e.Position = list[i].Clear, list[i].Position
				if list[i].Zone != e.Zone {
					e.Zone = ""
				}
				if e.State == Joining && list[i].State != Joining {
					e.State = Serving
				}
				list[i], found = e, true
			case list[i].Name == e.Name:
				list[i].State = Lost
			}
		}
		if !found {
			list = append(list, e)
		}
		return list
	}
}

func withState(id portion.Identity, s State) func([]Entry) []Entry {
	return func(list []Entry) []Entry {
		for i := range list {
			if list[i].Identity == id && list[i].State != Lost {
				list[i].State = s
			}
		}
		return list
	}
}

func withPosition(id portion.Identity, position uint64) func([]Entry) []Entry {
	return func(list []Entry) []Entry {
		for i := range list {
			if e := &list[i]; e.Identity == id {
				e.Position = max(e.Position, position)
			}
		}
		return list
	}
}

// withCleared notes what an ingester knows, and takes the lost out of the list that nobody has
// to ask for any more (R17).
func withCleared(id portion.Identity, version uint64, quorum int) func([]Entry) []Entry {
	return func(list []Entry) []Entry {
		for i := range list {
			if e := &list[i]; e.Identity == id {
				e.Clear = max(e.Clear, version)
			}
		}
		done, forGood := clearable(list, quorum)
		list = slices.DeleteFunc(list, func(e Entry) bool { return slices.Contains(done, e.Identity) })
		return latestOfEach(list, forGood)
	}
}

// clearable returns the lost of whom all others have said that they hold nothing which names
// them. Those in done are not needed any more. Those in forGood may have had the only copies
// of acknowledged spans, alone or with others that are lost: answers go on to name them.
func clearable(list []Entry, quorum int) (done, forGood []portion.Identity) {
	var others []uint64
	for i := range list {
		if list[i].State != Lost {
			others = append(others, list[i].Clear)
		}
	}
	if len(others) == 0 {
		return nil, nil
	}
	all := slices.Min(others)
	for i := range list {
		e := &list[i]
		if e.State != Lost || e.Since > all {
			continue
		}
		zones := map[string]bool{}
		for k := range list {
			if o := &list[k]; k == i || o.State == Lost && mayShare(e, o) {
				zones[Zone(o.Name, o.Zone)] = true
			}
		}
		if len(zones) < quorum {
			done = append(done, e.Identity)
		} else {
			forGood = append(forGood, e.Identity)
		}
	}
	return done, forGood
}

// mayShare reports whether two that are lost may both have had a portion that was in no
// block: the second was lost before it could say that it had none of the first.
func mayShare(a, b *Entry) bool {
	if a.Since > b.Since {
		a, b = b, a
	}
	return b.Clear < a.Since
}

// Zone is what fails together with an ingester: its zone, or it alone if that has no name.
func Zone(name, zone string) string {
	if zone == "" {
		return "/" + name
	}
	return zone
}

// latestOfEach leaves one of the incarnations of a name and zone that are lost for good: the last,
// which then stands for all. An ingester that loses its disk at each start adds no more.
func latestOfEach(list []Entry, forGood []portion.Identity) []Entry {
	type place struct{ name, zone string }
	last := map[place]*Entry{}
	for i := range list {
		if e, at := &list[i], (place{list[i].Name, list[i].Zone}); slices.Contains(forGood, e.Identity) {
			if o := last[at]; o != nil {
				e.Clear = min(e.Clear, o.Clear)
				o.Clear = e.Clear
				if o.Since > e.Since {
					continue
				}
			}
			last[at] = e
		}
	}
	keep := map[portion.Identity]bool{}
	for _, e := range last {
		keep[e.Identity] = true
	}
	return slices.DeleteFunc(list, func(e Entry) bool { return slices.Contains(forGood, e.Identity) && !keep[e.Identity] })
}

// Unneeded returns the lost whom the next Clear takes out, as the last who held it up has left.
func (l *List) Unneeded(quorum int) []portion.Identity {
	out, _ := clearable(l.Entries, quorum)
	return out
}

// LostForGood returns those of which answers say that they are missing until they are given
// up: nobody else has what they may have had.
func (l *List) LostForGood(quorum int) []portion.Identity {
	_, out := clearable(l.Entries, quorum)
	return out
}

// withoutExpired takes out those that were lost before a time.
func withoutExpired(before time.Time) func([]Entry) []Entry {
	return func(list []Entry) []Entry {
		return slices.DeleteFunc(list, func(e Entry) bool { return e.State == Lost && e.LostAt > 0 && e.LostAt < before.Unix() })
	}
}

func withoutEntry(id portion.Identity) func([]Entry) []Entry {
	return func(list []Entry) []Entry {
		return slices.DeleteFunc(list, func(e Entry) bool { return e.Identity == id })
	}
}

// entry is the stored form of an Entry.
type entry struct {
	Name        string       `json:"name"`
	Incarnation uuid.UUID    `json:"incarnation"`
	Zone        string       `json:"zone,omitempty"`
	State       State        `json:"state"`
	Since       uint64       `json:"since,omitempty"`
	LostAt      int64        `json:"lost_at,omitempty"`
	Clear       uint64       `json:"clear,omitempty"`
	Reads       versions.Set `json:"reads,omitzero"`
	Position    uint64       `json:"position,omitempty"`
}
