package standby

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/clewtrace/clew/ingester/ledger"
	"github.com/clewtrace/clew/ingester/live"
	"github.com/clewtrace/clew/ingester/wal"
	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/internal/wait"
	"github.com/clewtrace/clew/storage/tenant"
)

// standbyHeads holds the standby columns of a tenant.
type standbyHeads struct {
	heads      []*standbyHead
	unreadable map[wal.Position]bool // portions that could not be decoded
}

// standbyHead holds portions of another builder that queries need because that builder does not answer.
// Its columns use part of the live-span memory budget that pushes leave free.
type standbyHead struct {
	*live.Head
	// Portions with the same builder, for which this ingester has the same rank, are taken over together.
	builder portion.Identity
	rank    int
	needed  time.Time // when queries last needed the head
}

const (
	// No more standby portions are decoded once live spans use more than
	// ingester.max_live_bytes/standbyPart. Log records have their share of that, in addition.
	standbyPart = 2
	// standbyFor is how long unused standby columns are kept.
	standbyFor = 30 * time.Second
	// publishEvery is the number of decoded portions after which they are published to queries.
	publishEvery = 256
)

func (f *Follower) wakeReader() { wait.Wake(f.wake) }

// readKept decodes kept portions until ctx ends. Portions that this ingester has taken over go into live
// columns. Portions whose builder does not answer go into standby columns.
func (f *Follower) readKept(ctx context.Context) {
	tick := time.NewTicker(askEvery)
	defer tick.Stop()
	before := map[portion.Identity]bool{}
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		case <-f.wake:
		}
		if f.spans.Replaying() {
			continue
		}
		f.ReadTaken(ctx)
		answers, now := f.answering(), map[portion.Identity]bool{}
		for _, id := range f.tenantsToRead() {
			if ctx.Err() == nil {
				f.readMissing(ctx, id, answers)
			}
			c := f.columnsOf(id)
			for _, h := range c.heads {
				now[h.builder] = true
			}
			if len(c.heads)+len(c.unreadable) == 0 {
				delete(f.columns, id)
			}
		}
		f.logChanges(before, now)
		before = now
	}
}

// tenantsToRead returns the tenants that have standby columns or may need some, which idle tenants do not.
func (f *Follower) tenantsToRead() []tenant.ID {
	ids := slices.DeleteFunc(f.ledger.Tenants(), func(id tenant.ID) bool { return f.columns[id] != nil || !f.spans.Knows(id) })
	return slices.AppendSeq(ids, maps.Keys(f.columns))
}

// logChanges logs when this ingester starts or stops answering queries on behalf of another.
func (f *Follower) logChanges(before, now map[portion.Identity]bool) {
	for id := range now {
		if !before[id] {
			f.logger.Info("answering queries from the WAL on behalf of another ingester", "ingester", id)
		}
	}
	for id := range before {
		if !now[id] {
			f.logger.Info("stopped answering queries on behalf of another ingester", "ingester", id)
		}
	}
}

func (f *Follower) columnsOf(id tenant.ID) *standbyHeads {
	c := f.columns[id]
	if c == nil {
		c = &standbyHeads{unreadable: map[wal.Position]bool{}}
		f.columns[id] = c
	}
	return c
}

// answering returns a function that reports whether an ingester answers queries. An ingester does if the
// ring considers it alive, unless queries are skipping it or soon will.
func (f *Follower) answering() func(portion.Identity) bool {
	alive := map[portion.Identity]bool{}
	for _, m := range f.ring.Members() {
		alive[m.Identity] = m.Alive && !m.Leaving
	}
	return func(id portion.Identity) bool { return alive[id] && !f.skipped.isLong(id) }
}

// readMissing decodes the portions of a tenant that queries would miss into standby columns.
func (f *Follower) readMissing(ctx context.Context, id tenant.ID, answers func(portion.Identity) bool) {
	gaps, c := f.ledger.Gaps(id, answers, 0), f.columnsOf(id)
	f.releaseUnneeded(id, gaps)
	for _, g := range gaps {
		if g.IsTakenOver() {
			continue // ReadTaken reads them
		}
		missing := g.Seqs
		for _, h := range c.heads {
			missing = missing.Without(h.PortionsOf(g.Stream))
		}
		for n, k := range f.ledger.Undecoded(g.Stream, missing) {
			if ctx.Err() != nil || f.spans.UsesMoreThan(id, f.opts.MaxBytes/standbyPart) {
				break
			}
			f.readStandby(id, &g, k.At)
			if n%publishEvery == publishEvery-1 {
				f.spans.SetStandby(id, c.live())
			}
		}
		if len(missing) > 0 {
			f.spans.SetStandby(id, c.live())
		}
	}
}

// releaseUnneeded releases standby columns that have been unused for a while, because their builder is
// back or their spans are in blocks.
func (f *Follower) releaseUnneeded(id tenant.ID, gaps []ledger.Gap) {
	now, c := time.Now(), f.columnsOf(id)
	for _, g := range gaps {
		for _, h := range c.heads {
			if len(h.PortionsOf(g.Stream).Intersect(g.Seqs)) > 0 {
				h.needed = now
			}
		}
	}
	had := len(c.heads)
	c.heads = slices.DeleteFunc(c.heads, func(h *standbyHead) bool {
		unneeded := now.Sub(h.needed) > standbyFor
		if unneeded {
			f.spans.Release(h.Head)
		}
		return unneeded
	})
	if len(c.heads) < had {
		f.spans.SetStandby(id, c.live())
	}
}

// readStandby decodes one portion into standby columns. An unreadable portion stays missing from query
// results and is not retried. Its builder quarantines it, which may later be this ingester.
func (f *Follower) readStandby(id tenant.ID, g *ledger.Gap, at wal.Position) {
	c := f.columnsOf(id)
	if c.unreadable[at] {
		return
	}
	p, err := f.log.Read(at)
	if errors.Is(err, wal.ErrMissing) {
		return // it has just been dropped because a block covers it
	}
	if err == nil {
		err = f.spans.ReplayInto(c.headFor(id, g, f.opts.MaxHeadBytes), p, at)
	}
	if err != nil {
		c.unreadable[at] = true
		f.logger.Error("portion of another ingester cannot be read", "tenant", id, "position", at, "err", err)
	}
}

// headFor returns the standby head for the portions of a gap. It starts a new head if the existing ones
// are full.
func (c *standbyHeads) headFor(id tenant.ID, g *ledger.Gap, maxBytes int64) *live.Head {
	for _, h := range c.heads {
		if h.builder == g.Builder && h.rank == g.Rank && h.Size() < maxBytes {
			return h.Head
		}
	}
	h := live.NewHead(id)
	c.heads = append(c.heads, &standbyHead{h, g.Builder, g.Rank, time.Now()})
	return h
}

func (c *standbyHeads) live() []*live.Head {
	out := make([]*live.Head, len(c.heads))
	for i, h := range c.heads {
		out[i] = h.Head
	}
	return out
}

// buildStandby queues block builds for the standby heads whose portions this ingester has all taken over.
func (f *Follower) buildStandby(id tenant.ID) {
	c := f.columnsOf(id)
	for _, h := range slices.Clone(c.heads) {
		if f.isTaken(h.Head) {
			c.heads = slices.DeleteFunc(c.heads, func(o *standbyHead) bool { return o == h })
			f.spans.BuildStandby(id, h.Head, c.live())
		}
	}
}

// isTaken reports whether this ingester builds all portions of a head that are not in a block yet.
func (f *Follower) isTaken(h *live.Head) bool {
	others, own := false, false
	for stream, seqs := range h.Portions() {
		building, logged := f.ledger.Has(stream, *seqs)
		others, own = others || len(logged) > 0, own || len(building) > 0
	}
	return own && !others
}
