// Package recent finds the spans of a tenant that are in no block yet: on all ingesters
// that may have some, whatever the time asked for.
//
// Several ingesters have each span. Those that only keep it in their log leave it out of their
// answer if the one that builds its block is asked too. So each ingester is told who is asked.
// If one of these does not answer, the others are asked again without it. Rules R11 to R14 of
// docs/components/replication.md.
package recent

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/clewtrace/clew/cluster/peer"
	"github.com/clewtrace/clew/cluster/portion"
	"github.com/clewtrace/clew/cluster/roster"
	"github.com/clewtrace/clew/storage"
)

const (
	// maxRounds is how often ingesters are asked for one query.
	maxRounds = 3
	// askTimeout is how long one may take to say what it has; it reads nothing for that.
	askTimeout = time.Second
	// rosterAge is how old the roster may be by which an answer says that somebody is missing.
	rosterAge = time.Second
	// retryAfter is how long an ingester that did not answer is left out at first.
	retryAfter = 5 * time.Second
)

// Ingesters are those of the cluster. It is safe for concurrent use.
type Ingesters struct {
	roster *roster.Roster
	ring   func() []peer.Member
	dial   func(portion.Identity) (peer.Source, error)
	quorum int // owners that must have a span before it is acknowledged

	mu           sync.Mutex
	unresponsive map[portion.Identity]silence
}

// silence is that of an ingester that does not answer.
type silence struct {
	since   time.Time
	refused bool // at once: it takes no time to ask again
}

var errSlow = fmt.Errorf("no answer within %s", askTimeout)

// New returns the ingesters of a roster. Each span has up to replicas owners.
func New(r *roster.Roster, ring peer.Directory, replicas int) *Ingesters {
	return &Ingesters{roster: r, ring: ring.Members, quorum: replicas/2 + 1, unresponsive: map[portion.Identity]silence{},
		dial: func(id portion.Identity) (peer.Source, error) { return ring.Peer(id) }}
}

// Alone returns the ingester of a process that has the only one.
func Alone(id portion.Identity, s peer.Source) *Ingesters {
	return &Ingesters{roster: roster.Alone(id), quorum: 1, unresponsive: map[portion.Identity]silence{},
		ring: func() []peer.Member { return []peer.Member{{Identity: id, Alive: true}} },
		dial: func(portion.Identity) (peer.Source, error) { return s, nil }}
}

// member is an ingester that may have spans.
type member struct {
	portion.Identity
	zone      string
	skipped   string // why it is not asked; empty: it is
	retryable bool   // it is skipped for having refused an earlier query, and may be back
	replaying bool   // it has not read all of its log yet, so the others answer as if it were skipped
}

// answer is what one said.
type answer struct {
	*peer.Recent
	err error
}

// members returns those of the roster, and those of the ring that are not in it yet.
// The dead are not asked.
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
			g.noteAnswer(id, nil) // it is asked at once when it is back
		}
		was, silent := g.silenceOf(id, now)
		switch {
		case lost:
			m.skipped = "its data directory is lost, or it has been away for too long"
		case !alive[id]:
			m.skipped = "the ring does not know it to be alive"
		case silent:
			m.skipped, m.retryable = fmt.Sprintf("it has not answered for %s", now.Sub(was.since).Round(100*time.Millisecond)), was.refused
		}
		out = append(out, m)
	}
	for _, e := range list.Entries {
		add(e.Identity, e.Zone, e.State == roster.Lost)
	}
	for _, m := range ring {
		// Where there is no roster, it was deleted: nothing else tells of the dead.
		if (m.Alive || list.Version == 0) && list.Find(m.Identity) == nil && !list.IsGone(m.Identity) {
			add(m.Identity, m.Zone, false)
		}
	}
	return out
}

// withoutGone returns the members but for those that do not answer and are gone by now: nobody
// leaves the roster before every query goes by a list of blocks that has what it had.
func (g *Ingesters) withoutGone(ctx context.Context, members []member) []member {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	list, err := g.roster.Read(ctx, rosterAge)
	if err != nil {
		return members
	}
	return slices.DeleteFunc(slices.Clone(members), func(m member) bool { return m.skipped != "" && list.IsGone(m.Identity) })
}

// askedOf are the members whose spans the others may leave out.
func askedOf(members []member) (out []portion.Identity) {
	for _, m := range members {
		if m.skipped == "" && !m.replaying {
			out = append(out, m.Identity)
		}
	}
	return out
}

// ask asks all members at the same time that are not skipped.
func (g *Ingesters) ask(ctx context.Context, members []member, req *peer.RecentRequest) []answer {
	out := make([]answer, len(members))
	var wg sync.WaitGroup
	for k := range members {
		if members[k].skipped != "" {
			continue
		}
		req := req
		if members[k].replaying { // it must know that it is asked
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
				g.noteAnswer(members[k].Identity, err)
			}
		})
	}
	wg.Wait()
	return out
}

// askInTime asks one ingester, and gives up when it is too slow. Its sources live as long as
// ctx.
func askInTime(ctx context.Context, p peer.Source, req *peer.RecentRequest) (*peer.Recent, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	timer := time.AfterFunc(askTimeout, func() { cancel(errSlow) })
	r, err := p.Recent(ctx, req)
	if timer.Stop() && err == nil {
		return r, nil
	}
	if err == nil { // the timer has fired, and may not have cancelled yet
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

// silenceOf tells since when an ingester has not answered, if that was lately.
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

func (g *Ingesters) noteAnswer(id portion.Identity, err error) {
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

// failures names the ingesters without which the answer is not whole.
func (g *Ingesters) failures(members []member, unsettled bool) (out []storage.FailedSource) {
	if g.wholeWithoutMissing(members) && !unsettled {
		return nil
	}
	for _, m := range members {
		if m.skipped != "" {
			out = append(out, storage.FailedSource{Name: "ingester " + m.String(), Reason: m.skipped})
		}
	}
	return out
}

// wholeWithoutMissing reports whether the answer is whole without those that were skipped, or
// have not read their logs. A span that was acknowledged has owners in as many zones as the quorum: so those in
// fewer zones may be missing, as long as the others knew that they are.
func (g *Ingesters) wholeWithoutMissing(members []member) bool {
	zones := map[string]bool{}
	for _, m := range members {
		if m.skipped != "" || m.replaying {
			zones[roster.Zone(m.Name, m.zone)] = true
		}
	}
	return len(zones) < g.quorum
}
