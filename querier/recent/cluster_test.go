package recent

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"uuid"

	"github.com/clewtrace/clew/internal/cluster/peer"
	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/internal/cluster/roster"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/backend/backendtest"
)

// cluster simulates ingesters that follow the rules of internal/cluster/peer/doc.go, and that can answer
// late or not at all.
type cluster struct {
	*testing.T
	store     *backendtest.Memory
	roster    *roster.Roster // of the ingesters
	ingesters []*ingester
	portions  []*held

	mu   sync.Mutex
	out  map[*source]bool // that were given and not released
	news uint64           // highest Newer that was answered
}

type ingester struct {
	*cluster
	peer.Peer // nil: queries call nothing else
	portion.Identity
	zone string
	// behave is called for each question; it may wait. Not to be changed while a query
	// is under way.
	behave func(ctx context.Context) error
	newer  uint64
	reads  bool // its log, and has nothing of it yet
	alive  bool // as the ring has it
	hidden bool // the ring does not know it
}

// held is a portion that was acknowledged.
type held struct {
	name    string
	owners  []portion.Identity
	holders []portion.Identity // some of them
	builder portion.Identity   // one of the holders
}

type source struct {
	storage.Source // nil: queries are not run here
	name           string
	of             *cluster
}

func (s *source) Name() string { return s.name }

func (s *source) Release() {
	s.of.mu.Lock()
	defer s.of.mu.Unlock()
	if !s.of.out[s] {
		s.of.Errorf("source %s is released twice", s.name)
	}
	delete(s.of.out, s)
}

func newCluster(t *testing.T, zones ...string) *cluster {
	c := &cluster{T: t, store: &backendtest.Memory{}, out: map[*source]bool{}}
	c.roster = roster.New(c.store, slog.New(slog.DiscardHandler))
	for n, zone := range zones {
		c.join(fmt.Sprint("i", n), zone)
	}
	return c
}

func (c *cluster) join(name, zone string) *ingester {
	i := &ingester{cluster: c, Name: name, Incarnation: uuid.New(), zone: zone, alive: true}
	if _, err := c.roster.Serve(c.Context(), i.Identity, zone); err != nil {
		c.Fatal(err)
	}
	c.ingesters = append(c.ingesters, i)
	return i
}

// Members implements peer.Directory.
func (c *cluster) Members() (out []peer.Member) {
	for _, i := range c.ingesters {
		if !i.hidden {
			out = append(out, peer.Member{Identity: i.Identity, Zone: i.zone, Alive: i.alive})
		}
	}
	return out
}

// Peer implements peer.Directory.
func (c *cluster) Peer(id portion.Identity) (peer.Peer, error) {
	for _, i := range c.ingesters {
		if i.Identity == id {
			return i, nil
		}
	}
	return nil, fmt.Errorf("no address of %s", id)
}

// Recent implements peer.Source.
func (i *ingester) Recent(ctx context.Context, ask *peer.RecentRequest) (*peer.Recent, error) {
	if !slices.Contains(ask.Asked, i.Identity) {
		i.Errorf("%s is asked without being told", i)
	}
	if i.behave != nil {
		if err := i.behave(ctx); err != nil {
			return nil, err
		}
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.newer > ask.Version {
		i.news = max(i.news, i.newer)
		return &peer.Recent{Newer: i.newer}, nil
	}
	r := &peer.Recent{Roster: i.roster.Known().Version}
	if r.Replaying = i.reads; i.reads {
		return r, nil
	}
	for _, p := range i.portions {
		if !slices.Contains(p.holders, i.Identity) {
			continue
		}
		all := true
		for _, o := range p.owners {
			if o != i.Identity {
				r.Owners = append(r.Owners, o)
				all = all && slices.Contains(ask.Asked, o)
			}
		}
		if p.builder == i.Identity || !all && !slices.Contains(ask.Asked, p.builder) {
			s := &source{name: p.name, of: i.cluster}
			i.out[s] = true
			r.Sources = append(r.Sources, s)
		}
	}
	return r, nil
}

// hold adds a portion that is replicated to the holders. The first holder is its builder.
func (c *cluster) hold(holders ...*ingester) {
	p := &held{name: fmt.Sprint("portion ", len(c.portions)), builder: holders[0].Identity}
	for _, i := range holders {
		p.owners = append(p.owners, i.Identity)
	}
	p.holders = p.owners
	c.portions = append(c.portions, p)
}

// query queries the cluster like a querier with its own copy of the roster.
func (c *cluster) query(g *Ingesters) (r storage.Recent, newer uint64) {
	c.Helper()
	ctx, cancel := context.WithCancel(c.Context())
	defer cancel()
	r, newer = g.Recent(ctx, "x", 1)
	c.mu.Lock()
	if len(c.out) != len(r.Sources) {
		c.Errorf("%d sources are returned, and %d not released", len(r.Sources), len(c.out))
	}
	c.mu.Unlock()
	found := map[string]bool{}
	for _, s := range r.Sources {
		found[s.Name()] = true
		s.Release()
	}
	if len(r.Failed) == 0 && newer == 0 && !r.Replaying {
		for _, p := range c.portions {
			if !found[p.name] {
				c.Errorf("%s is missing, and nothing said so: owners %v, holders %v, builder %s", p.name, p.owners, p.holders, p.builder)
			}
		}
	}
	return r, newer
}

func (c *cluster) querier() *Ingesters {
	return New(roster.New(c.store, slog.New(slog.DiscardHandler)), c, 3)
}

func failed(r storage.Recent) string {
	var out []string
	if r.Replaying {
		out = append(out, "its log is read")
	}
	for _, f := range r.Failed {
		name, _, _ := strings.Cut(f.Name, "/")
		out = append(out, name+": "+f.Reason)
	}
	return strings.Join(out, "; ")
}

var errReset = errors.New("connection reset")

func hang(ctx context.Context) error { <-ctx.Done(); return ctx.Err() }
