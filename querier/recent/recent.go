// Package recent finds a tenant's live spans, which are not in a block yet. It asks every ingester that
// may hold some, regardless of the query's time range.
//
// Each span is replicated to several ingesters. A follower, which has the span only in its WAL, omits it
// from its answer if the span's builder is asked too. Each request therefore lists all the ingesters that
// are asked. If one of them does not answer, the others are asked again without it. See rules R11 to R14
// in internal/cluster/peer/doc.go.
package recent

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/clewtrace/clew/internal/cluster/peer"
	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/internal/cluster/roster"
	"github.com/clewtrace/clew/storage"
)

const (
	// maxRounds is the maximum number of times that ingesters are asked for one query.
	maxRounds = 3
	// askTimeout is how long an ingester may take to list its sources, which requires no reads.
	askTimeout = time.Second
	// rosterAge is the maximum age of the roster that is used to report an ingester as missing.
	rosterAge = time.Second
	// retryAfter is how long an ingester is initially skipped after it failed to answer.
	retryAfter = 5 * time.Second
)

// Ingesters queries the ingesters of a cluster. It is safe for concurrent use.
type Ingesters struct {
	roster *roster.Roster
	ring   func() []peer.Member
	dial   func(portion.Identity) (peer.Source, error)
	quorum int // replicas that must have a span before it is acknowledged

	mu           sync.Mutex
	unresponsive map[portion.Identity]silence
}

// silence records that an ingester is not answering.
type silence struct {
	since   time.Time
	refused bool // it failed immediately instead of timing out, so a retry is cheap
}

var errSlow = fmt.Errorf("no answer within %s", askTimeout)

// New returns an Ingesters for the members of a roster. Each span is on up to replicas ingesters.
func New(r *roster.Roster, ring peer.Directory, replicas int) *Ingesters {
	return &Ingesters{roster: r, ring: ring.Members, quorum: replicas/2 + 1, unresponsive: map[portion.Identity]silence{},
		dial: func(id portion.Identity) (peer.Source, error) { return ring.Peer(id) }}
}

// Alone returns an Ingesters for a process that runs the only ingester.
func Alone(id portion.Identity, s peer.Source) *Ingesters {
	return &Ingesters{roster: roster.Alone(id), quorum: 1, unresponsive: map[portion.Identity]silence{},
		ring: func() []peer.Member { return []peer.Member{{Identity: id, Alive: true}} },
		dial: func(portion.Identity) (peer.Source, error) { return s, nil }}
}

// member is an ingester that may have spans.
type member struct {
	portion.Identity
	zone      string
	skipped   string // why it is not asked; empty if it is asked
	retryable bool   // it is skipped because it refused an earlier query, and may be back
	replaying bool   // it is replaying its WAL, so the others answer as if it were skipped
}

// answer is the response of one ingester.
type answer struct {
	*peer.Recent
	err error
}

// members returns the ingesters in the roster, and the ring members that are not in the roster yet. Dead
// ingesters are marked as skipped.
func (g *Ingesters) members(list *roster.List) []member {
	var out []member
	ring, alive := g.ring(), map[portion.Identity]bool{}
	for _, m := range ring {
		alive[m.Identity] = m.Alive
	}
	now := time.Now()
	add := func(id portion.Identity, zone string, lost bool) {
		m := member{Identity: id, zone: zone}
		if !alive[id] {
			g.recordAnswer(id, nil) // so that it is asked as soon as it is back
		}
		was, silent := g.silenceOf(id, now)
		switch {
		case lost:
			m.skipped = "its data directory is lost, or it has been unreachable for too long"
		case !alive[id]:
			m.skipped = "the ring does not list it as alive"
		case silent:
			m.skipped, m.retryable = fmt.Sprintf("it has not answered for %s", now.Sub(was.since).Round(100*time.Millisecond)), was.refused
		}
		out = append(out, m)
	}
	for _, e := range list.Entries {
		add(e.Identity, e.Zone, e.State == roster.Lost)
	}
	for _, m := range ring {
		// Version 0 means that the roster was deleted. Then only the ring knows about dead ingesters.
		if (m.Alive || list.Version == 0) && list.Find(m.Identity) == nil && !list.IsGone(m.Identity) {
			add(m.Identity, m.Zone, false)
		}
	}
	return out
}

// withoutGone removes the skipped members that have left the roster by now. That is safe because an
// ingester leaves the roster only after every query uses a manifest that has its spans.
func (g *Ingesters) withoutGone(ctx context.Context, members []member) []member {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	list, err := g.roster.Read(ctx, rosterAge)
	if err != nil {
		return members
	}
	return slices.DeleteFunc(slices.Clone(members), func(m member) bool { return m.skipped != "" && list.IsGone(m.Identity) })
}

// askedOf returns the members whose spans the other ingesters may omit.
func askedOf(members []member) (out []portion.Identity) {
	for _, m := range members {
		if m.skipped == "" && !m.replaying {
			out = append(out, m.Identity)
		}
	}
	return out
}

// ask concurrently asks all members that are not skipped.
func (g *Ingesters) ask(ctx context.Context, members []member, req *peer.RecentRequest) []answer {
	out := make([]answer, len(members))
	var wg sync.WaitGroup
	for k := range members {
		if members[k].skipped != "" {
			continue
		}
		req := req
		if members[k].replaying { // its own request must list it as asked
			own := *req
			own.Asked = append(slices.Clip(own.Asked), members[k].Identity)
			req = &own
		}
		wg.Go(func() {
			p, err := g.dial(members[k].Identity)
			if err == nil {
				out[k].Recent, err = askInTime(ctx, p, req)
			}
			out[k].err = err
			if ctx.Err() == nil {
				g.recordAnswer(members[k].Identity, err)
			}
		})
	}
	wg.Wait()
	return out
}

// askInTime asks one ingester, with a timeout of askTimeout. The returned sources are valid until ctx is
// done.
func askInTime(ctx context.Context, p peer.Source, req *peer.RecentRequest) (*peer.Recent, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	timer := time.AfterFunc(askTimeout, func() { cancel(errSlow) })
	r, err := p.Recent(ctx, req)
	if timer.Stop() && err == nil {
		return r, nil
	}
	if err == nil { // the timer has fired, but may not have cancelled ctx yet
		release([]answer{{Recent: r}})
		err = errSlow
	}
	if cause := context.Cause(ctx); cause != nil {
		err = cause
	}
	cancel(err)
	return nil, err
}

func release(answers []answer) {
	for _, a := range answers {
		if a.Recent != nil {
			for _, s := range a.Sources {
				s.Release()
			}
		}
	}
}

// silenceOf reports whether an ingester has recently failed to answer, and since when.
func (g *Ingesters) silenceOf(id portion.Identity, now time.Time) (s silence, ok bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	s, ok = g.unresponsive[id]
	if ok && now.Sub(s.since) > retryAfter {
		delete(g.unresponsive, id) // try again
		return s, false
	}
	return s, ok
}

func (g *Ingesters) recordAnswer(id portion.Identity, err error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if err == nil {
		delete(g.unresponsive, id)
		return
	}
	s, ok := g.unresponsive[id]
	if !ok {
		s.since = time.Now()
	}
	s.refused = !errors.Is(err, errSlow)
	g.unresponsive[id] = s
}

// failures lists the missing ingesters, unless the answer is complete without them.
func (g *Ingesters) failures(members []member, unsettled bool) (out []storage.FailedSource) {
	if g.completeWithoutMissing(members) && !unsettled {
		return nil
	}
	for _, m := range members {
		if m.skipped != "" {
			out = append(out, storage.FailedSource{Name: "ingester " + m.String(), Reason: m.skipped})
		}
	}
	return out
}

// completeWithoutMissing reports whether the answer is complete without the members that are skipped or are
// replaying their WALs. An acknowledged span has replicas in a quorum of zones. Ingesters in fewer zones
// than that may therefore be missing, provided that the others were told so.
func (g *Ingesters) completeWithoutMissing(members []member) bool {
	zones := map[string]bool{}
	for _, m := range members {
		if m.skipped != "" || m.replaying {
			zones[roster.Zone(m.Name, m.zone)] = true
		}
	}
	return len(zones) < g.quorum
}
