// Package ledger tracks which portions an ingester has, and its role for each. The ingester builds some
// portions, and keeps the rest while another owner builds them. The ledger also records what those owners
// have reported. It exists only in memory and is rebuilt from the WAL at startup. It does no I/O, so the
// replication rules can be tested without a network.
package ledger

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/clewtrace/clew/ingester/wal"
	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/tenant"
)

// Ledger is safe for concurrent use. None of its methods block.
type Ledger struct {
	self  portion.Identity
	began time.Time

	mu      sync.Mutex
	tenants map[tenant.ID]map[portion.Stream]*stream
}

// stream holds the portions of one stream. All of them are durable, except those in arriving.
type stream struct {
	arriving  map[uint64]*Arrival // pending WAL writes, by sequence number
	building  block.Intervals     // in live columns, or in a block that is not in the manifest yet
	takenOver records             // built by this ingester, but not decoded yet
	groups    []*group            // built by other ingesters
}

// group is a set of kept portions that have the same owners.
type group struct {
	owners []portion.Identity // in rank order, the designated builder first
	rank   int                // this ingester's rank
	records
}

// New returns the empty ledger of an ingester.
func New(self portion.Identity) *Ledger {
	return &Ledger{self: self, began: time.Now(), tenants: map[tenant.ID]map[portion.Stream]*stream{}}
}

// Tenants returns the tenants that have portions in the ledger, in no particular order.
func (l *Ledger) Tenants() []tenant.ID {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Collect(maps.Keys(l.tenants))
}

// update calls fn for a stream, and deletes the stream if it is empty afterwards.
func (l *Ledger) update(s portion.Stream, fn func(*stream)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	streams := l.tenants[s.Tenant]
	if streams == nil {
		streams = map[portion.Stream]*stream{}
		l.tenants[s.Tenant] = streams
	}
	st := streams[s]
	if st == nil {
		st = &stream{arriving: map[uint64]*Arrival{}}
		streams[s] = st
	}
	fn(st)
	st.groups = slices.DeleteFunc(st.groups, func(g *group) bool { return len(g.records) == 0 })
	if len(st.arriving)+len(st.building)+len(st.takenOver)+len(st.groups) == 0 {
		if delete(streams, s); len(streams) == 0 {
			delete(l.tenants, s.Tenant)
		}
	}
}

// AddBuilding records that this ingester builds some portions. They are in live columns, or in a block
// that is not in the manifest yet.
func (l *Ledger) AddBuilding(s portion.Stream, seqs block.Intervals) {
	l.update(s, func(st *stream) { st.addBuilding(seqs) })
}

func (st *stream) addBuilding(seqs block.Intervals) {
	for _, v := range seqs {
		st.building.Add(v.From, v.To)
	}
	st.removeKept(seqs)
	st.takenOver.remove(seqs)
}

// AddKept records a portion in the WAL that another ingester builds. It returns false if the ledger
// already has the portion.
func (l *Ledger) AddKept(id portion.ID, followers []portion.Identity, at wal.Position, size int64) (isNew bool) {
	l.update(id.Stream, func(st *stream) {
		if found, _ := st.findKept(id.Seq); !found && st.arrival(id.Seq) == nil {
			st.addKept(l, id, followers, at, size)
			isNew = true
		}
	})
	return isNew
}

func (st *stream) addKept(l *Ledger, id portion.ID, followers []portion.Identity, at wal.Position, size int64) {
	i := slices.IndexFunc(st.groups, func(g *group) bool { return slices.Equal(g.owners[1:], followers) })
	if i < 0 {
		owners := append([]portion.Identity{id.Builder}, followers...)
		st.groups = append(st.groups, &group{owners: owners, rank: slices.Index(owners, l.self)})
		i = len(st.groups) - 1
	}
	st.groups[i].insert(Kept{Seq: id.Seq, At: at, Size: size, arrivedAt: time.Since(l.began), builder: noOwner, earlier: noOwner})
}

// removeKept removes portions from the groups that other ingesters build.
func (st *stream) removeKept(seqs block.Intervals) (out []Kept) {
	for _, g := range st.groups {
		out = append(out, g.remove(seqs)...)
	}
	return out
}

// TakeOver records that this ingester now builds some kept portions. Call it once the role is durable. It
// returns the portions, whose spans are not in live columns yet.
func (l *Ledger) TakeOver(s portion.Stream, seqs block.Intervals) (out []Kept) {
	l.update(s, func(st *stream) {
		out = st.removeKept(seqs)
		for _, k := range out {
			st.takenOver.insert(k)
		}
	})
	return out
}

// Drop removes portions that are in blocks of the manifest. It returns the kept portions among them, whose
// WAL records are no longer needed.
func (l *Ledger) Drop(s portion.Stream, seqs block.Intervals) (out []Kept) {
	l.update(s, func(st *stream) {
		st.building = st.building.Without(seqs)
		out = append(st.removeKept(seqs), st.takenOver.remove(seqs)...)
	})
	return out
}

// Abort removes and returns kept portions that nobody needs.
func (l *Ledger) Abort(s portion.Stream, seqs block.Intervals) (out []Kept) {
	l.update(s, func(st *stream) { out = st.removeKept(seqs) })
	return out
}

// Has returns which portions of a set this ingester builds, and which it keeps for
// others. All of them are durable.
func (l *Ledger) Has(s portion.Stream, seqs block.Intervals) (building, logged block.Intervals) {
	l.update(s, func(st *stream) {
		building = st.building.Intersect(seqs)
		st.takenOver.each(seqs, func(k *Kept) { building.Add(k.Seq, k.Seq) })
		for _, g := range st.groups {
			g.each(seqs, func(k *Kept) { logged.Add(k.Seq, k.Seq) })
		}
	})
	return building, logged
}

// Undecoded returns the portions of a set that are not in live columns.
func (l *Ledger) Undecoded(s portion.Stream, seqs block.Intervals) (out []Kept) {
	add := func(k *Kept) { out = append(out, *k) }
	l.update(s, func(st *stream) {
		st.takenOver.each(seqs, add)
		for _, g := range st.groups {
			g.each(seqs, add)
		}
	})
	return out
}

// TakeOverAll is TakeOver for every kept portion whose WAL position satisfies which.
func (l *Ledger) TakeOverAll(which func(wal.Position) bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, streams := range l.tenants {
		for _, st := range streams {
			for _, g := range st.groups {
				var own block.Intervals
				for i := range g.records {
					if which(g.records[i].At) {
						own.Add(g.records[i].Seq, g.records[i].Seq)
					}
				}
				for _, k := range g.remove(own) {
					st.takenOver.insert(k)
				}
			}
		}
	}
}

// TakenOver is a portion that this ingester builds, but whose spans are not in live columns yet.
type TakenOver struct {
	portion.Stream
	Kept
}

// TakenOver returns all portions that were taken over and are not decoded yet.
func (l *Ledger) TakenOver() (out []TakenOver) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, streams := range l.tenants {
		for s, st := range streams {
			for _, k := range st.takenOver {
				out = append(out, TakenOver{s, k})
			}
		}
	}
	return out
}

// Building returns the portions that are in live columns, or in a block that is not in the manifest yet.
func (l *Ledger) Building() (out []portion.Set) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, streams := range l.tenants {
		for s, st := range streams {
			if len(st.building) > 0 {
				out = append(out, portion.Set{Stream: s, Seqs: slices.Clone(st.building)})
			}
		}
	}
	return out
}

// Kept returns all portions of a tenant that are kept.
func (l *Ledger) Kept(id tenant.ID) (out []portion.Set) {
	l.eachStream(id, func(s portion.Stream, st *stream) {
		var seqs block.Intervals
		for _, g := range st.groups {
			for i := range g.records {
				seqs.Add(g.records[i].Seq, g.records[i].Seq)
			}
		}
		for i := range st.takenOver {
			seqs.Add(st.takenOver[i].Seq, st.takenOver[i].Seq)
		}
		if len(seqs) > 0 {
			out = append(out, portion.Set{Stream: s, Seqs: seqs})
		}
	})
	return out
}

// All returns the durable portions of a tenant, whatever this ingester's role for them.
func (l *Ledger) All(id tenant.ID) []portion.Set {
	out := l.Kept(id) // first, because a kept portion may become one that is being built, but never the reverse
	l.eachStream(id, func(s portion.Stream, st *stream) {
		if len(st.building) > 0 {
			out = append(out, portion.Set{Stream: s, Seqs: slices.Clone(st.building)})
		}
	})
	return out
}

// eachStream calls fn for all streams of a tenant.
func (l *Ledger) eachStream(id tenant.ID, fn func(portion.Stream, *stream)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for s, st := range l.tenants[id] {
		fn(s, st)
	}
}
