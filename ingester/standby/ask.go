package standby

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/clewtrace/clew/ingester/ledger"
	"github.com/clewtrace/clew/ingester/live"
	"github.com/clewtrace/clew/internal/cluster/peer"
	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/internal/cluster/roster"
	"github.com/clewtrace/clew/internal/wait"
	"github.com/clewtrace/clew/storage/block"
)

const (
	// askEvery is how often the owners of a portion are polled until one confirms that it is the builder.
	// reviewEvery is how often they are polled about all kept portions.
	askEvery, reviewEvery = 500 * time.Millisecond, 5 * time.Second
	// askTimeout is how long an owner may take to answer.
	askTimeout = time.Second
	// settledAfter is the age after which no further owner can receive a portion. A push times out after 2
	// s.
	settledAfter = 3 * time.Second
)

// ownerPoller polls the other owners about kept portions. Only one goroutine uses its fields.
type ownerPoller struct {
	*Follower
	silent map[portion.Identity]silence
	listed map[portion.Stream]listed
}

// silence records since when an ingester has not answered. It restarts after a period in which the
// ingester was not polled.
type silence struct{ since, last time.Time }

// listed holds portions that a manifest version covers, and the time when this ingester learned that.
type listed struct {
	seqs    block.Intervals
	version uint64
	since   time.Time
}

// question collects the results of one polling round for a group of portions.
type question struct {
	ledger.Group
	unclaimed block.Intervals   // portions with no known builder and no known block
	replicas  []block.Intervals // replicas[n] holds the portions that n other owners have confirmed
	silent    []time.Duration   // how long each unresponsive owner has been silent
	diskLost  bool              // an unresponsive owner has lost its disk
}

// askOwners polls the other owners until ctx ends (R9).
func (f *Follower) askOwners(ctx context.Context) {
	a := &ownerPoller{f, map[portion.Identity]silence{}, map[portion.Stream]listed{}}
	var reviewed time.Time
	for range wait.Every(ctx, askEvery) {
		if f.spans.Replaying() {
			continue // not all roles are known yet
		}
		now := time.Now()
		all := now.Sub(reviewed) >= reviewEvery
		if all {
			reviewed = now
			maps.DeleteFunc(a.listed, func(_ portion.Stream, l listed) bool { return now.Sub(l.since) > time.Minute }) // already dropped by another path
			f.m.show(f.ledger.Stats())
		}
		a.round(ctx, all)
	}
}

// round polls the owners in rank order, and asks each only about portions that no earlier owner builds. It
// then takes over the portions that it may build.
func (a *ownerPoller) round(ctx context.Context, all bool) {
	began := time.Now()
	var questions []*question
	ranks := 0
	for _, g := range a.ledger.Groups(all, settledAfter) {
		q := &question{Group: g, unclaimed: g.Seqs, replicas: make([]block.Intervals, a.quorum)}
		q.replicas[0] = g.Seqs
		questions = append(questions, q)
		ranks = max(ranks, len(g.Owners))
	}
	for rank := range ranks {
		of := map[portion.Identity][]*question{}
		for _, q := range questions {
			if rank < len(q.Owners) && rank != q.Rank && len(q.portionsFor(rank)) > 0 {
				of[q.Owners[rank]] = append(of[q.Owners[rank]], q)
			}
		}
		a.askAll(ctx, of, rank)
	}
	for _, q := range questions {
		if len(q.unclaimed) > 0 && len(q.silent) == 0 {
			a.ledger.SetBuilder(&q.Group, q.unclaimed, -1)
		}
	}
	a.takeOver(ctx, questions, began)
}

// portionsFor returns the portions to ask the owner with the given rank about. Normally these are the
// portions that no earlier owner builds. A follower that precedes this ingester is asked about all
// portions, because it answers queries for both (R12).
func (q *question) portionsFor(rank int) block.Intervals {
	if rank > 0 && rank < q.Rank {
		return q.Seqs
	}
	return q.unclaimed
}

// answer is an owner's response.
type answer struct {
	held     []peer.Held
	err      error
	diskLost bool // it will never answer
}

// askAll polls several owners concurrently.
func (a *ownerPoller) askAll(ctx context.Context, of map[portion.Identity][]*question, rank int) {
	members := map[string]peer.Member{}
	for _, m := range a.ring.Members() {
		members[m.Name] = m
	}
	list := a.roster.Known()
	answers := map[portion.Identity]*answer{}
	var wg sync.WaitGroup
	for id, questions := range of {
		got := &answer{}
		answers[id] = got
		e, m := list.Find(id), members[id.Name]
		switch {
		case e != nil && e.State == roster.Lost, m.Alive && m.Incarnation != id.Incarnation:
			got.diskLost, got.err = true, errors.New("its disk is lost")
		case !m.Alive:
			got.err = errors.New("the ring does not list it as alive")
		default:
			wg.Go(func() { got.held, got.err = a.ask(ctx, id, questions, rank) })
		}
	}
	wg.Wait()
	for id, got := range answers {
		silent := a.silentFor(id, got.err)
		for k, q := range of[id] {
			if got.err != nil {
				q.silent, q.diskLost = append(q.silent, silent), q.diskLost || got.diskLost
			} else {
				a.apply(q, rank, &got.held[k])
			}
		}
	}
}

func (a *ownerPoller) ask(ctx context.Context, id portion.Identity, questions []*question, rank int) ([]peer.Held, error) {
	p, err := a.ring.Peer(id)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	sets := make([]portion.Set, len(questions))
	for k, q := range questions {
		sets[k] = portion.Set{Stream: q.Stream, Seqs: q.portionsFor(rank)}
	}
	held, err := p.Holds(ctx, sets)
	if err == nil && len(held) != len(sets) {
		err = fmt.Errorf("%d answers to %d questions", len(held), len(sets))
	}
	return held, err
}

// silentFor records whether an owner has answered, and returns how long it has been silent.
func (a *ownerPoller) silentFor(id portion.Identity, err error) time.Duration {
	if err == nil {
		delete(a.silent, id)
		return 0
	}
	now := time.Now()
	s, ok := a.silent[id]
	if !ok || now.Sub(s.last) > 2*reviewEvery {
		s.since = now
	}
	s.last = now
	a.silent[id] = s
	return now.Sub(s.since)
}

// apply processes the response of the owner with the given rank.
func (a *ownerPoller) apply(q *question, rank int, h *peer.Held) {
	if done := h.Covered.Intersect(q.unclaimed); len(done) > 0 {
		a.spans.RecordFlushed(portion.Set{Stream: q.Stream, Seqs: done}, h.Version)
		a.dropLater(q.Stream, done, h.Version)
		q.unclaimed = q.unclaimed.Without(done)
	}
	if built := h.Building.Intersect(q.unclaimed); len(built) > 0 {
		a.ledger.SetBuilder(&q.Group, built, rank)
		q.unclaimed = q.unclaimed.Without(built)
	}
	if rank > 0 && rank < q.Rank {
		a.ledger.SetEarlierFollower(&q.Group, h.Logged, rank)
	}
	for n := len(q.replicas) - 1; n > 0; n-- {
		q.replicas[n] = q.replicas[n].Union(q.replicas[n-1].Intersect(h.Logged))
	}
}

// dropLater records that portions are in blocks, and drops them after live.ServedAfterListed. Until then,
// queries may use an older manifest.
func (a *ownerPoller) dropLater(s portion.Stream, seqs block.Intervals, version uint64) {
	l, ok := a.listed[s]
	if !ok {
		l.since = time.Now()
	}
	l.seqs, l.version = l.seqs.Union(seqs), max(l.version, version)
	if a.listed[s] = l; time.Since(l.since) >= live.ServedAfterListed {
		a.spans.DropCovered(portion.Set{Stream: s, Seqs: l.seqs}, l.version)
		delete(a.listed, s)
	}
}
