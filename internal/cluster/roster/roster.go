// Package roster maintains the list of ingesters that may hold spans that are not in a block yet. The
// roster is an object in the store. The gossip ring decides where to write, and forgets dead members. The
// roster decides which ingesters to query, and never forgets one that may still have data.
//
// An ingester is in the roster from before its first span until none of its data is needed. An ingester
// that lost its disk comes back as a new incarnation. The old incarnation stays in the roster as Lost
// until no portion names it, or permanently if it may have held the only replica of some spans. See rules
// R1, R2, R16 and R17 in internal/cluster/peer/doc.go.
package roster

import (
	"slices"
	"strings"
	"time"
	"uuid"

	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/storage/versions"
)

// State of an ingester in the roster.
type State string

// States.
const (
	Joining State = "joining" // accepts spans once no query can use an older roster
	Serving State = "serving"
	Leaving State = "leaving" // accepts no new spans, and is removed once all its spans are in blocks
	Lost    State = "lost"    // its data directory is gone, or may lack spans
)

// MaxAge is the maximum age of a roster that a query may use. A new ingester waits for the longer
// JoinDelay before it accepts spans. Otherwise a query could miss a trace whose owners are all new. Each
// duration is measured on a single clock.
const (
	MaxAge    = 5 * time.Second
	JoinDelay = 6 * time.Second
)

// Entry is one incarnation of an ingester.
type Entry struct {
	portion.Identity
	Zone  string // its failure domain; empty means a zone of its own
	State State
	// Since is the roster version in which the ingester was lost, and LostAt is the approximate time in
	// Unix seconds. If a stored roster lacks LostAt, the next change sets it.
	Since  uint64
	LostAt int64
	// Clear is the newest roster version for which the ingester has confirmed that nothing in its WAL
	// names an ingester that was lost by then.
	Clear uint64
	// Reads holds the format versions that the ingester's latest process can read. A process of 0.6.0
	// that updates the roster drops Migrations, until the ingester enters it again.
	Reads versions.Set
	// Position is a position that the ingester's WAL has durably reached. A data directory whose WAL ends
	// before it is an outdated copy. It is 0 if none is recorded.
	Position uint64
	// Forgotten means that an operator does not expect the ingester to return. See List.Absent.
	Forgotten bool
}

// List is one immutable version of the roster.
type List struct {
	Version uint64 // incremented by each change; 0 if the roster never had an entry
	Entries []Entry
	// Gone lists the most recently removed incarnations, latest last. Query results are complete without
	// them, although other ingesters may still hold portions that name them.
	Gone []portion.Identity
	// Absent names the ingesters that were declared lost because they timed out, latest last. Queries soon stop
	// needing them, but their disks may still hold spans, so deletions wait for them. A name stays until an
	// ingester joins under it, or an operator forgets it.
	Absent []string
}

// maxGone limits the length of Gone. Portions name a departed ingester only until they are in blocks.
const maxGone = 100

// Find returns the entry of an incarnation, or nil.
func (l *List) Find(id portion.Identity) *Entry {
	for i := range l.Entries {
		if l.Entries[i].Identity == id {
			return &l.Entries[i]
		}
	}
	return nil
}

// IsGone reports whether an incarnation was removed.
func (l *List) IsGone(id portion.Identity) bool { return slices.Contains(l.Gone, id) }

// goneAfter returns the value of Gone after the entries have changed to next.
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

// with returns the entries after a change. It sorts them, so that equal rosters encode to equal bytes.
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

// withEntry adds an incarnation, and marks all other incarnations of its name as lost. An incarnation that
// was already in the roster does not go through Joining again. An ingester that has changed its zone holds
// spans that were placed by the old zone, so from then on it counts as a zone of its own.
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
				e.Position, e.Reads = max(e.Position, position), versions.Newest()
			}
		}
		return list
	}
}

// withCleared records an ingester's Clear version, and removes the lost ingesters that queries no longer
// need (R17).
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

// clearable returns the lost ingesters that, as all others have confirmed, no portion names any more.
// Those in done are no longer needed. Those in forGood may have held the only replicas of acknowledged
// spans, alone or together with other lost ingesters. Query results keep reporting them.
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

// mayShare reports whether two lost ingesters may have shared an unflushed portion. That is possible if
// the second was lost before it confirmed that it had no portion of the first.
func mayShare(a, b *Entry) bool {
	if a.Since > b.Since {
		a, b = b, a
	}
	return b.Clear < a.Since
}

// Zone returns an ingester's failure domain. An ingester without a zone is a domain of its own.
func Zone(name, zone string) string {
	if zone == "" {
		return "/" + name
	}
	return zone
}

// latestOfEach keeps only the latest permanently lost incarnation for each name and zone, which then
// represents all of them. This keeps the roster from growing when an ingester loses its disk at every
// start.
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

// Unneeded returns the lost ingesters that the next Clear will remove, because the last ingester that had
// not confirmed them has left.
func (l *List) Unneeded(quorum int) []portion.Identity {
	out, _ := clearable(l.Entries, quorum)
	return out
}

// PermanentlyLost returns the lost ingesters that may have held the only replicas of some spans. Query results
// report them as missing until an operator gives them up.
func (l *List) PermanentlyLost(quorum int) []portion.Identity {
	_, out := clearable(l.Entries, quorum)
	return out
}

// withoutExpired removes the ingesters that were lost at a time that has expired.
func withoutExpired(expired func(lostAt time.Time) bool) func([]Entry) []Entry {
	return func(list []Entry) []Entry {
		return slices.DeleteFunc(list, func(e Entry) bool { return e.State == Lost && e.LostAt > 0 && expired(time.Unix(e.LostAt, 0)) })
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
	Forgotten   bool         `json:"forgotten,omitempty"`
}
