package membership

import (
	"context"
	"slices"
	"time"

	"github.com/clewtrace/clew/ingester/wal"
	"github.com/clewtrace/clew/internal/cluster/peer"
	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/internal/cluster/roster"
	"github.com/clewtrace/clew/internal/wait"
)

const (
	// lostEvery is how often an ingester checks for lost ingesters. A push that started before one check
	// has finished by the next.
	lostEvery = 15 * time.Second
	// lostAfter is how long an ingester that disappeared without leaving must be missing from the ring
	// before it is declared lost. The ring itself forgets a member only after ring.forget_after.
	lostAfter = time.Minute
)

// watchLost checks for lost ingesters until ctx ends. The first check runs after the WAL and the roster
// have been read.
func (m *Member) watchLost(ctx context.Context) {
	select {
	case <-ctx.Done():
		return
	case <-m.Replayed:
	}
	missing, clearing := missingSince{}, clearing{}
	for pause := 500 * time.Millisecond; wait.Sleep(ctx, pause); pause = lostEvery {
		m.declareLost(ctx, missing)
		m.clearLost(ctx, &clearing)
	}
}

// missingSince maps each ingester that is in the roster but not in the ring to the time when it was first
// missing.
type missingSince map[portion.Identity]time.Time

// declareLost marks ingesters that do not come back as lost. Their replicas have their spans, and once
// those are in blocks, queries no longer need the lost ingesters (R17). An ingester that does come back
// rejoins the roster. With a replication factor of 1 nobody else has the spans, so they are permanently
// lost and query results keep reporting that.
//
// An ingester that cannot reach a majority declares nobody lost, because it may be the partitioned one.
func (m *Member) declareLost(ctx context.Context, missing missingSince) {
	inRing, alive := map[string]bool{m.Self.Name: true}, map[portion.Identity]bool{m.Self: true}
	for _, o := range m.cluster.Ring.Members() {
		inRing[o.Name], alive[o.Identity] = true, alive[o.Identity] || o.Alive
	}
	entries := slices.DeleteFunc(slices.Clone(m.cluster.Roster.Known().Entries), func(e roster.Entry) bool { return e.State == roster.Lost })
	reached := 0
	for k := range entries {
		if alive[entries[k].Identity] {
			reached++
		}
	}
	lost := missing.update(entries, inRing, time.Now())
	if 2*reached <= len(entries) {
		return
	}
	for _, id := range lost {
		if _, err := m.cluster.Roster.MarkLost(ctx, id); err != nil {
			if ctx.Err() == nil {
				m.Logger.Warn("cannot mark a missing ingester as lost in the roster; retrying", "ingester", id, "err", err)
			}
			return
		}
		delete(missing, id)
		m.Logger.Info("marked a missing ingester as lost until it returns; its replicas build its spans", "ingester", id)
	}
}

// update records which roster entries are missing from the ring by name, and returns those that have been
// missing for lostAfter.
func (s missingSince) update(entries []roster.Entry, inRing map[string]bool, now time.Time) (lost []portion.Identity) {
	for k := range entries {
		id := entries[k].Identity
		switch since, known := s[id]; {
		case inRing[id.Name]:
			delete(s, id)
		case !known:
			s[id] = now
		case now.Sub(since) >= lostAfter:
			lost = append(lost, id)
		}
	}
	for id := range s {
		if !slices.ContainsFunc(entries, func(e roster.Entry) bool { return e.Identity == id }) {
			delete(s, id)
		}
	}
	return lost
}

// clearing tracks this ingester's progress toward confirming that it no longer needs any lost ingester.
type clearing struct {
	since  uint64       // roster version in which the latest ingester was lost
	upTo   wal.Position // no record from this position on names a lost ingester
	clear  bool         // no needed record before upTo does either
	warned uint64       // roster version up to which permanent losses were logged
}

// clearLost updates the roster once nothing in the WAL names a lost ingester (R17). Portions that name one
// are refused as soon as the roster marks it lost. Earlier portions all lie below some WAL position. That
// position is read one call later, when all of them have been appended.
func (m *Member) clearLost(ctx context.Context, c *clearing) {
	known := m.cluster.Roster.Known()
	stale := slices.ContainsFunc(m.cluster.Ring.Members(), func(o peer.Member) bool { return o.Alive && known.Find(o.Identity) == nil })
	if !stale && lastLost(known) == 0 {
		return
	}
	list, err := m.cluster.Roster.Read(ctx, lostEvery/2)
	if err != nil {
		return // callers that need the roster report the error
	}
	own, newest, quorum := list.Find(m.Self), lastLost(list), m.cluster.Quorum()
	m.warnOfLost(list, c, newest)
	told := own != nil && own.Clear >= newest
	switch {
	case own == nil || told && len(list.Unneeded(quorum)) == 0:
	case !told && c.since != newest:
		*c = clearing{since: newest, warned: c.warned}
	case !told && c.upTo == 0: // flush early, so that queries stop depending on the lost ingesters
		c.upTo = m.Log.Next()
		m.CutAll("lost")
		m.askToCut(ctx)
	case !told && !c.clear: // wait one more round, while queries may use an older manifest
		c.clear = !m.Log.NeedsBelow(c.upTo)
	default:
		if _, err := m.cluster.Roster.Clear(ctx, m.Self, newest, quorum); err != nil && ctx.Err() == nil {
			m.Logger.Warn("cannot record in the roster that a lost ingester is no longer needed; retrying", "err", err)
		}
	}
}

// warnOfLost logs the permanently lost ingesters once.
func (m *Member) warnOfLost(list *roster.List, c *clearing, newest uint64) {
	if c.warned >= newest {
		return
	}
	if lost := list.PermanentlyLost(m.cluster.Quorum()); len(lost) > 0 {
		c.warned = newest
		m.Logger.Warn("the only replicas of some spans may be on lost or unavailable disks; query results report these ingesters as missing until they return or are given up with POST /ring/forget and the parameters name and spans=lost", "ingesters", lost)
	}
}

// lastLost returns the roster version in which the most recently lost ingester was marked lost.
func lastLost(l *roster.List) (since uint64) {
	for _, e := range l.Entries {
		if e.State == roster.Lost {
			since = max(since, e.Since)
		}
	}
	return since
}
