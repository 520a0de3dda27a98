package simulation

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/clewtrace/clew/ingester"
	"github.com/clewtrace/clew/internal/cluster/peer"
	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/internal/cluster/ring"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace"
)

// gossip is what one process knows of the ingesters.
type gossip struct {
	*host
	known map[string]*ring.Instance
	// changed is since when an ingester is not what it is taken for, by name.
	changed map[string]time.Time
	alive   map[string]bool
	view    *ring.View
}

// detect is how long it takes to notice that an ingester is dead, or is there again.
const detect = 2 * time.Second

func (h *host) gossip() *gossip {
	g := &gossip{host: h, known: map[string]*ring.Instance{}, changed: map[string]time.Time{}, alive: map[string]bool{}}
	g.hear(true)
	h.calls.Go(func() {
		for !h.isDead() {
			select {
			case <-h.dead:
			case <-time.After(500*time.Millisecond + h.upTo(time.Millisecond)):
				g.hear(false)
			}
		}
	})
	return g
}

// hear learns of all ingesters that can be heard. They also say what they know of others,
// so that only who is cut off from all keeps an old record.
func (g *gossip) hear(first bool) {
	g.net.Lock()
	defer g.net.Unlock()
	if g.hanging() != nil {
		return
	}
	now := time.Now()
	for _, n := range g.nodes {
		up := n.process != nil && n.process.hanging() == nil && !g.cut[link{n.name, g.name}] && !g.cut[link{g.name, n.name}] || n.name == g.name
		if n.left {
			delete(g.known, n.name) // there is a tombstone
		}
		if n.record != nil && (up || g.known[n.name] != nil && !g.cut[link{n.name, g.name}]) {
			g.known[n.name] = n.record
		}
		if up == g.alive[n.name] {
			delete(g.changed, n.name)
		} else if at, ok := g.changed[n.name]; first || ok && now.Sub(at) >= detect {
			g.alive[n.name] = up
		} else if !ok {
			g.changed[n.name] = now
		}
	}
	var all []*ring.Instance
	for _, n := range g.nodes {
		if i := g.known[n.name]; i != nil && i.State != ring.Left {
			all = append(all, i)
		}
	}
	g.view = ring.NewView(all, func(i *ring.Instance) bool { return g.alive[i.Name] })
}

// View is the ring.
func (g *gossip) View() *ring.View {
	g.net.Lock()
	defer g.net.Unlock()
	return g.view
}

// Members implements peer.Directory.
func (g *gossip) Members() (out []peer.Member) {
	for _, m := range g.View().Members() {
		out = append(out, peer.Member{Identity: identity(m.Instance), Zone: m.Zone, Alive: m.Alive})
	}
	return out
}

func identity(i *ring.Instance) (id portion.Identity) {
	id.Name = i.Name
	copy(id.Incarnation[:], i.Incarnation)
	return id
}

// Peer implements peer.Directory.
func (g *gossip) Peer(id portion.Identity) (peer.Peer, error) {
	if !slices.ContainsFunc(g.View().Members(), func(m ring.Member) bool { return m.Name == id.Name }) {
		return nil, fmt.Errorf("the ring does not know %s", id)
	}
	return &remote{g.host, id}, nil
}

// remote is an ingester as another process reaches it.
type remote struct {
	from *host
	id   portion.Identity
}

var _ peer.Peer = (*remote)(nil)

// ask calls the process that has the name, which refuses if it is not who is meant.
func ask[T any](ctx context.Context, r *remote, do func(context.Context, peer.Peer) (T, error), drop func(T)) (T, error) {
	var none T
	p := r.from.processOf(r.id.Name)
	if p == nil {
		select {
		case <-time.After(r.from.upTo(time.Millisecond)):
		case <-ctx.Done():
		}
		return none, fmt.Errorf("%s: connection refused", r.id)
	}
	return call(ctx, r.from, p.host, func(ctx context.Context) (T, error) {
		if p.peer.Identity() != r.id {
			return none, fmt.Errorf("%s is %s now", r.id, p.peer.Identity())
		}
		return do(ctx, p.peer)
	}, drop)
}

func keep[T any](T) {}

// Push implements peer.Peer.
func (r *remote) Push(ctx context.Context, p *portion.Portion) (portion.Receipt, error) {
	sent := *p // whoever sent it may use its bytes for something else once this returns
	sent.Payload, sent.Raw = slices.Clone(p.Payload), nil
	if err := r.from.portions.note(ctx, &sent, time.Duration(r.from.off.Load())); err != nil {
		r.from.failed("%s: %v", r.from.name, err)
	}
	return ask(ctx, r, func(ctx context.Context, to peer.Peer) (portion.Receipt, error) {
		again := sent
		return to.Push(ctx, &again)
	}, keep)
}

// Promote implements peer.Peer.
func (r *remote) Promote(ctx context.Context, id portion.ID) (portion.Receipt, error) {
	return ask(ctx, r, func(ctx context.Context, to peer.Peer) (portion.Receipt, error) { return to.Promote(ctx, id) }, keep)
}

// Abort implements peer.Peer.
func (r *remote) Abort(ctx context.Context, of []portion.Set) error {
	_, err := ask(ctx, r, func(ctx context.Context, to peer.Peer) (int, error) { return 0, to.Abort(ctx, of) }, keep)
	return err
}

// Holds implements peer.Peer.
func (r *remote) Holds(ctx context.Context, of []portion.Set) ([]peer.Held, error) {
	return ask(ctx, r, func(ctx context.Context, to peer.Peer) ([]peer.Held, error) { return to.Holds(ctx, of) }, keep)
}

// Cut implements peer.Peer.
func (r *remote) Cut(ctx context.Context, of []portion.Set) error {
	_, err := ask(ctx, r, func(ctx context.Context, to peer.Peer) (int, error) { return 0, to.Cut(ctx, of) }, keep)
	return err
}

// Recent implements peer.Peer.
func (r *remote) Recent(ctx context.Context, q *peer.RecentRequest) (*peer.Recent, error) {
	return ask(ctx, r, func(ctx context.Context, to peer.Peer) (*peer.Recent, error) {
		dropped := r.from.seen.droppedBy(to.(*ingester.Ingester))
		a, err := to.Recent(ctx, q)
		if err != nil {
			return nil, err
		}
		r.from.seen.answered(liveAnswer{r.id, q.Version, dropped, a.Newer == 0 && !a.Replaying && len(a.Failed) == 0})
		out := *a
		out.Sources = nil
		for _, s := range a.Sources {
			out.Sources = append(out.Sources, &remoteSource{s, r.from, r.from.processOf(r.id.Name)})
		}
		return &out, nil
	}, func(a *peer.Recent) {
		if a != nil {
			for _, s := range a.Sources {
				s.Release()
			}
		}
	})
}

// remoteSource is what another process has in its memory.
type remoteSource struct {
	storage.Source
	from *host
	of   *process
}

func over[T any](ctx context.Context, s *remoteSource, do func(context.Context) (T, error)) (T, error) {
	var none T
	if s.of == nil {
		return none, errReset
	}
	return call(ctx, s.from, s.of.host, do, keep)
}

func (s *remoteSource) Fragment(ctx context.Context, dst []byte, id trace.ID) ([]byte, bool, error) {
	b, err := over(ctx, s, func(ctx context.Context) ([]byte, error) {
		b, found, err := s.Source.Fragment(ctx, nil, id)
		if !found {
			b = nil
		}
		return b, err
	})
	return append(dst, b...), b != nil, err
}

func (s *remoteSource) Search(ctx context.Context, q *storage.Query) ([]storage.Match, error) {
	return over(ctx, s, func(ctx context.Context) ([]storage.Match, error) { return s.Source.Search(ctx, q) })
}

func (s *remoteSource) Locate(ctx context.Context, ids []trace.ID) ([]storage.Location, error) {
	return over(ctx, s, func(ctx context.Context) ([]storage.Location, error) { return s.Source.Locate(ctx, ids) })
}

func (s *remoteSource) Summaries(ctx context.Context, ordinals []uint32) ([]storage.Summary, error) {
	return over(ctx, s, func(ctx context.Context) ([]storage.Summary, error) { return s.Source.Summaries(ctx, ordinals) })
}

func (s *remoteSource) Operations(ctx context.Context, add func(service, name string, kind uint8)) error {
	type operation struct {
		service, name string
		kind          uint8
	}
	all, err := over(ctx, s, func(ctx context.Context) (out []operation, err error) {
		err = s.Source.Operations(ctx, func(service, name string, kind uint8) { out = append(out, operation{service, name, kind}) })
		return out, err
	})
	for _, o := range all {
		add(o.service, o.name, o.kind)
	}
	return err
}
