package standby

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/clewtrace/clew/cluster/peer"
	"github.com/clewtrace/clew/cluster/portion"
	"github.com/clewtrace/clew/cluster/roster"
	"github.com/clewtrace/clew/ingester/ledger"
	"github.com/clewtrace/clew/ingester/live"
	"github.com/clewtrace/clew/storage/block"
)

const (
	// askEvery is how often the owners of a portion are asked until one says that it
	// builds it; reviewEvery how often they are asked about all that is kept.
	askEvery, reviewEvery = 500 * time.Millisecond, 5 * time.Second
	// askTimeout is how long an owner may take to answer.
	askTimeout = time.Second
	// settledAfter is the age at which all owners have got a portion that ever will: a push
	// has 2 s.
	settledAfter = 3 * time.Second
)

// ownerPoller asks the owners of what is kept for them. Its fields are those of one goroutine.
type ownerPoller struct {
	*Follower
	silent map[portion.Identity]silence
	listed map[portion.Stream]listed
}

// silence is since when an ingester does not answer. It is not counted over times in
// which nobody asked.
type silence struct{ since, last time.Time }

// listed are portions that are in blocks since a version of the list, and when this was heard.
type listed struct {
	seqs    block.Intervals
	version uint64
	since   time.Time
}

// question is what is being found out about a group of portions.
type question struct {
	ledger.Group
	unclaimed block.Intervals   // nobody is known to build them, and no block to cover them
	copies    []block.Intervals // copies[n]: those of which n others have said that they have them
	silent    []time.Duration   // of each owner that does not answer: for how long
	diskLost  bool              // of one of these
}

// askOwners asks until ctx ends (R9).
func (f *Follower) askOwners(ctx context.Context) {
	a := &ownerPoller{f, map[portion.Identity]silence{}, map[portion.Stream]listed{}}
	tick := time.NewTicker(askEvery)
	defer tick.Stop()
	var reviewed time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		if f.spans.Replaying() {
			continue // the roles are not all known
		}
		now := time.Now()
		all := now.Sub(reviewed) >= reviewEvery
		if all {
			reviewed = now
			maps.DeleteFunc(a.listed, func(_ portion.Stream, l listed) bool { return now.Sub(l.since) > time.Minute }) // dropped by another way
			f.m.show(f.ledger.Stats())
		}
		a.round(ctx, all)
	}
}

// round asks the owners in rank order, each only about what those before it do not build,
// and takes over what it may.
func (a *ownerPoller) round(ctx context.Context, all bool) {
	began := time.Now()
	var questions []*question
	ranks := 0
	for _, g := range a.ledger.Groups(all, settledAfter) {
		q := &question{Group: g, unclaimed: g.Seqs, copies: make([]block.Intervals, a.quorum)}
		q.copies[0] = g.Seqs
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

// portionsFor returns what the owner with a rank is asked about: what none before it builds,
// and a follower before this one about all, as it answers queries for both (R12).
func (q *question) portionsFor(rank int) block.Intervals {
	if rank > 0 && rank < q.Rank {
		return q.Seqs
	}
	return q.unclaimed
}

// answer is what an owner said.
type answer struct {
	held     []peer.Held
	err      error
	diskLost bool // it will never answer
}

// askAll asks owners at the same time.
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
			got.err = errors.New("the ring does not know it to be alive")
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

// silentFor notes whether an owner has answered, and returns for how long it has not.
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

// apply takes in what the owner with a rank says.
func (a *ownerPoller) apply(q *question, rank int, h *peer.Held) {
	if done := h.Covered.Intersect(q.unclaimed); len(done) > 0 {
		a.spans.NoteFlushed(portion.Set{Stream: q.Stream, Seqs: done}, h.Version)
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
	for n := len(q.copies) - 1; n > 0; n-- {
		q.copies[n] = q.copies[n].Union(q.copies[n-1].Intersect(h.Logged))
	}
}

// dropLater notes that portions are in blocks, and drops them when that was so for long:
// until then queries may go by an older list.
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
