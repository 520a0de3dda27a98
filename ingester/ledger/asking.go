package ledger

import (
	"cmp"
	"slices"
	"time"

	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/tenant"
)

// Group is a set of kept portions that have the same owners.
type Group struct {
	Stream portion.Stream
	Owners []portion.Identity // in rank order, the designated builder first
	Rank   int                // this ingester's rank
	Seqs   block.Intervals
	// Settled is the subset of Seqs that arrived so long ago that no further owner can still receive them.
	Settled block.Intervals
}

// Groups returns the portions to ask the other owners about. If all is set, it returns every kept portion.
// Otherwise it returns only the portions without a known builder.
func (l *Ledger) Groups(all bool, settled time.Duration) (out []Group) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Since(l.began)
	for _, streams := range l.tenants {
		for s, st := range streams {
			for _, g := range st.groups {
				ask := Group{Stream: s, Owners: g.owners, Rank: g.rank}
				for i := range g.records {
					if k := &g.records[i]; k.builder == noOwner || all {
						ask.Seqs.Add(k.Seq, k.Seq)
						if now-k.arrivedAt >= settled {
							ask.Settled.Add(k.Seq, k.Seq)
						}
					}
				}
				if len(ask.Seqs) > 0 {
					out = append(out, ask)
				}
			}
		}
	}
	return out
}

// SetBuilder records that the owner with the given rank builds some portions. A negative rank means that
// no builder is known. A builder's role is durable, so it keeps building after a crash (R9).
func (l *Ledger) SetBuilder(g *Group, seqs block.Intervals, rank int) {
	now := time.Since(l.began)
	by := int8(max(rank, noOwner))
	l.updateKept(g, seqs, func(k *Kept) {
		if k.builder != by {
			k.builder, k.builderSince = by, now
		}
	})
}

// SetEarlierFollower records that a follower ranked before this one also has some portions.
func (l *Ledger) SetEarlierFollower(g *Group, seqs block.Intervals, rank int) {
	now := time.Since(l.began)
	l.updateKept(g, seqs, func(k *Kept) {
		if k.earlier == noOwner {
			k.earlier, k.earlierSince = int8(rank), now
		}
	})
}

// updateKept calls change for some portions of a group.
func (l *Ledger) updateKept(g *Group, seqs block.Intervals, change func(*Kept)) {
	l.update(g.Stream, func(st *stream) {
		for _, o := range st.groups {
			if slices.Equal(o.owners, g.Owners) {
				o.each(seqs, change)
			}
		}
	})
}

// Gap is a set of portions that are not in live columns, and that a query would miss unless this ingester
// serves them.
type Gap struct {
	portion.Set
	Rank int // this ingester's rank among the owners
}

// IsTakenOver reports whether this ingester has become the builder of the portions, but has not yet read
// them from its WAL.
func (g Gap) IsTakenOver() bool { return g.Rank == 0 }

// maxAnswerDelay is longer than a query waits for an ingester's response. Anything learned this long
// before a query started was learned before any ingester responded to that query.
const maxAnswerDelay = 2 * time.Second

// Gaps returns a tenant's gaps for a query that started asking ingesters the given time ago. This ingester
// may omit a portion if the query also asks any of the following (R12):
//
//   - The owner that builds it.
//   - All owners. Then one of them builds it, or it was never acknowledged.
//   - A follower that is ranked before this one and has the portion. Any reason
//     for that follower to omit the portion also applies here.
//
// Information from another owner counts only if it arrived before the query asked that owner.
func (l *Ledger) Gaps(id tenant.ID, asked func(portion.Identity) bool, since time.Duration) (out []Gap) {
	proven := time.Since(l.began) - since - maxAnswerDelay
	l.eachStream(id, func(s portion.Stream, st *stream) {
		add := func(r records, rank int, missing func(k *Kept) bool) {
			var seqs block.Intervals
			for i := range r {
				if missing(&r[i]) {
					seqs.Add(r[i].Seq, r[i].Seq)
				}
			}
			if len(seqs) > 0 {
				out = append(out, Gap{portion.Set{Stream: s, Seqs: seqs}, rank})
			}
		}
		add(st.takenOver, 0, func(*Kept) bool { return true })
		for _, g := range st.groups {
			silent, all := make([]bool, len(g.owners)), true // silent[k]: omit a portion if owner k builds it
			for k, o := range g.owners {
				silent[k] = k != g.rank && asked(o)
				all = all && (silent[k] || k == g.rank)
			}
			if !all {
				add(g.records, g.rank, func(k *Kept) bool {
					builds := k.builder != noOwner && silent[k.builder] && k.builderSince <= proven
					keeps := k.earlier != noOwner && silent[k.earlier] && k.earlierSince <= proven
					return !builds && !keeps
				})
			}
		}
	})
	return out
}

// Owners returns the other owners of a tenant's kept portions.
func (l *Ledger) Owners(id tenant.ID) (out []portion.Identity) {
	seen := map[portion.Identity]bool{l.self: true}
	l.eachStream(id, func(_ portion.Stream, st *stream) {
		for _, g := range st.groups {
			for _, o := range g.owners {
				if !seen[o] {
					seen[o] = true
					out = append(out, o)
				}
			}
		}
	})
	return out
}

// Stats counts the portions of one builder that are only in the WAL and not in live columns.
type Stats struct {
	Builder  portion.Identity
	State    string // "building" (confirmed), "unknown" (no builder confirmed) or "taken over" (by this ingester)
	Portions int
	Bytes    int64 // size in the WAL
}

// Stats returns the current counts, sorted by builder name and state.
func (l *Ledger) Stats() []Stats {
	type key struct {
		builder portion.Identity
		state   string
	}
	of := map[key]*Stats{}
	add := func(builder portion.Identity, state string, k *Kept) {
		s := of[key{builder, state}]
		if s == nil {
			s = &Stats{Builder: builder, State: state}
			of[key{builder, state}] = s
		}
		s.Portions++
		s.Bytes += k.Size
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, streams := range l.tenants {
		for s, st := range streams {
			for i := range st.takenOver {
				add(s.Builder, "taken over", &st.takenOver[i])
			}
			for _, g := range st.groups {
				for i := range g.records {
					if k := &g.records[i]; k.builder == noOwner {
						add(s.Builder, "unknown", k)
					} else {
						add(g.owners[k.builder], "building", k)
					}
				}
			}
		}
	}
	out := make([]Stats, 0, len(of))
	for _, s := range of {
		out = append(out, *s)
	}
	slices.SortFunc(out, func(a, b Stats) int {
		return cmp.Or(cmp.Compare(a.Builder.Name, b.Builder.Name), slices.Compare(a.Builder.Incarnation[:], b.Builder.Incarnation[:]), cmp.Compare(a.State, b.State))
	})
	return out
}
