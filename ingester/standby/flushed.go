package standby

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/clewtrace/clew/internal/cluster/peer"
	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/internal/wait"
	"github.com/clewtrace/clew/storage/tenant"
)

// The owners of a portion share what their flush journals say, so that none of them flushes it
// again after its block was removed. Followers normally learn that by polling (ask.go). This file
// has the two other ways: a builder announces an explicit flush, and an ingester that was down
// asks about what it has replayed.

const (
	// announceAge is how far back a builder announces its flushes. Followers that are up have
	// learnt of older ones by polling.
	announceAge = time.Minute
	// announceTimeout leaves a follower time to ask back and to sync its journal.
	announceTimeout = 3 * askTimeout
)

// AnnounceFlush tells the other ingesters which portions this one has flushed since shortly before began,
// and waits until they have recorded that. Ingesters that do not answer find out by polling.
func (f *Follower) AnnounceFlush(ctx context.Context, began time.Time) {
	sets := f.opts.Flushed.BuiltSince(began.Add(-announceAge))
	if len(sets) == 0 || f.quorum == 1 {
		return
	}
	f.callAll(ctx, f.others(), announceTimeout, func(ctx context.Context, _ portion.Identity, p peer.Peer) error { return p.Cut(ctx, sets) })
}

// ConfirmFlush asks the other owners about the kept portions of some sets, and durably records
// those that are flushed.
func (f *Follower) ConfirmFlush(ctx context.Context, sets []portion.Set) error {
	named := map[portion.Stream]bool{}
	for _, s := range sets {
		named[s.Stream] = true
	}
	ask, others := map[portion.Identity][]portion.Set{}, f.others()
	for _, g := range f.ledger.Groups(true, 0) {
		of := portion.Set{Stream: g.Stream, Seqs: g.Seqs}
		if of.Seqs = of.Seqs.Without(f.opts.Flushed.Among(of)); !named[g.Stream] || len(of.Seqs) == 0 {
			continue
		}
		for _, o := range g.Owners {
			if slices.Contains(others, o) {
				ask[o] = append(ask[o], of)
			}
		}
	}
	f.callAll(ctx, slices.Collect(maps.Keys(ask)), askTimeout, func(ctx context.Context, id portion.Identity, p peer.Peer) error {
		_, err := f.learnFlushed(ctx, p, ask[id])
		return err
	})
	return f.opts.Flushed.Sync(ctx)
}

// learnFlushed asks an ingester which portions of some sets are flushed. It adds them to the journal and
// returns them.
func (f *Follower) learnFlushed(ctx context.Context, p peer.Peer, sets []portion.Set) (done []portion.Set, err error) {
	held, err := p.Holds(ctx, sets)
	if err != nil {
		return nil, err
	}
	for k, s := range sets[:min(len(sets), len(held))] {
		if s.Seqs = s.Seqs.Intersect(held[k].Covered); len(s.Seqs) > 0 {
			f.spans.RecordFlushed(s, held[k].Version)
			done = append(done, s)
		}
	}
	return done, nil
}

// replayed holds the portions that this ingester found in its WAL at startup and builds.
type replayed struct {
	mu       sync.Mutex
	sets     []portion.Set
	answered map[portion.Identity]bool
}

// SetReplayed records the portions that this ingester builds after replay. Other ingesters may have taken
// them over and flushed them while this one was down. Tenants that are being recovered from the WAL are
// excluded.
func (f *Follower) SetReplayed(recovering func(tenant.ID) bool) {
	sets := slices.DeleteFunc(f.ledger.Building(), func(s portion.Set) bool { return recovering(s.Tenant) })
	f.replayed.mu.Lock()
	defer f.replayed.mu.Unlock()
	f.replayed.sets, f.replayed.answered = sets, map[portion.Identity]bool{}
}

// CheckReplayed asks the ingesters that have not answered yet whether they have flushed replayed
// portions. Their heads are cut, which drops those portions.
func (f *Follower) CheckReplayed(ctx context.Context) {
	if f.quorum == 1 {
		return
	}
	r, others := &f.replayed, f.others()
	r.mu.Lock()
	var sets []portion.Set
	for _, s := range r.sets {
		if s.Seqs, _ = f.ledger.Has(s.Stream, s.Seqs); len(s.Seqs) > 0 {
			sets = append(sets, s)
		}
	}
	r.sets = sets
	others = slices.DeleteFunc(others, func(id portion.Identity) bool { return len(sets) == 0 || r.answered[id] })
	r.mu.Unlock()
	f.callAll(ctx, others, askTimeout, func(ctx context.Context, id portion.Identity, p peer.Peer) error {
		done, err := f.learnFlushed(ctx, p, sets)
		for _, s := range done {
			f.spans.Cut(s, "asked")
		}
		r.mu.Lock()
		defer r.mu.Unlock()
		r.answered[id] = r.answered[id] || err == nil
		return err
	})
}

// watchReplayed calls CheckReplayed until ctx ends: other ingesters may start later.
func (f *Follower) watchReplayed(ctx context.Context) {
	select {
	case <-ctx.Done():
		return
	case <-f.spans.Replayed():
	}
	for {
		f.CheckReplayed(ctx)
		f.replayed.mu.Lock()
		left := len(f.replayed.sets)
		f.replayed.mu.Unlock()
		if left == 0 || f.quorum == 1 {
			return
		}
		if !wait.Sleep(ctx, askEvery) {
			return
		}
	}
}

// others returns the other ingesters that the ring knows to be alive.
func (f *Follower) others() (out []portion.Identity) {
	for _, m := range f.ring.Members() {
		if m.Alive && m.Name != f.opts.Self.Name {
			out = append(out, m.Identity)
		}
	}
	return out
}

// callAll calls some ingesters concurrently. Failures are only logged.
func (f *Follower) callAll(ctx context.Context, ids []portion.Identity, timeout time.Duration, call func(context.Context, portion.Identity, peer.Peer) error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var wg sync.WaitGroup
	defer wg.Wait()
	for _, id := range ids {
		wg.Go(func() {
			p, err := f.ring.Peer(id)
			if err == nil {
				err = call(ctx, id, p)
			}
			if err != nil {
				f.logger.Debug("cannot compare flushed spans with another ingester", "ingester", id, "err", err)
			}
		})
	}
}
