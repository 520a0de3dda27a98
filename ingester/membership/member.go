// Package membership keeps an ingester's place among the others. Two lists say who there is:
// the ring, which is gossip and forgets, and the roster, an object in the store that names all
// who may have spans that are in no block. A Member
//
//	enters the roster     before its ingester takes spans, and again when it vanished (enter.go)
//	checks its identity   against the roster and the ring, before it enters (identity.go)
//	checks the owners     of each push: queries must ask them (owners.go)
//	leaves the roster     when nothing of its ingester is needed (leave.go)
//	declares others lost  that do not come back, and says when nothing names them (lost.go)
//
// Package ingester asks it whether pushes are taken. Of spans it knows only where the log
// begins to need nothing more. See rules R1, R2, R16 and R17 of docs/components/replication.md.
package membership

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/clewtrace/clew/cluster/peer"
	"github.com/clewtrace/clew/cluster/portion"
	"github.com/clewtrace/clew/cluster/roster"
	"github.com/clewtrace/clew/ingester/ledger"
	"github.com/clewtrace/clew/ingester/wal"
	"github.com/clewtrace/clew/storage/reasons"
)

// Cluster is what an ingester needs to know of the others.
type Cluster struct {
	Ring   peer.Directory
	Roster *roster.Roster
	Zone   string // what fails together with this ingester; empty: itself alone
	// Accepted returns why the ring has not taken this ingester yet, as another process has
	// its name: it enters the roster only then. Nil: nobody else can have it.
	Accepted func() error
	Replicas int // owners of each span
}

// Quorum is how many owners have a span before it is acknowledged.
func (c *Cluster) Quorum() int { return c.Replicas/2 + 1 }

// Alone is the cluster of a process that has the only ingester.
func Alone(self portion.Identity) Cluster {
	return Cluster{Ring: noRing{}, Roster: roster.Alone(self), Replicas: 1}
}

type noRing struct{}

// Members implements peer.Directory.
func (noRing) Members() []peer.Member { return nil }

// Peer implements peer.Directory.
func (noRing) Peer(id portion.Identity) (peer.Peer, error) {
	return nil, fmt.Errorf("%s is not reached: this process has no ring", id)
}

// Options are what a Member is made of. All must be set.
type Options struct {
	Self   portion.Identity
	Log    *wal.Log
	Ledger *ledger.Ledger
	// Replayed is closed when the log has been read.
	Replayed <-chan struct{}
	// CutAll has blocks made of all live spans, for a reason.
	CutAll func(why string)
	Logger *slog.Logger
}

// Member is safe for concurrent use.
type Member struct {
	Options
	cluster Cluster
	refusal atomic.Pointer[portion.Refusal] // why no pushes are taken; nil: they are
	// position is the end of the WAL at the start, or the last one reported to the roster.
	position atomic.Uint64
	entered  atomic.Bool // this process has put the ingester into the roster
}

// New returns a Member that is alone.
func New(o Options) *Member {
	m := &Member{Options: o, cluster: Alone(o.Self)}
	m.position.Store(uint64(o.Log.Next()))
	return m
}

// Join makes the ingester one of several. Call it before Run, and before the first push. Pushes
// are refused until Run has put it into the roster, and no query goes by an older one.
func (m *Member) Join(c Cluster) {
	m.cluster = c
	m.refusal.Store(&portion.Refusal{Reason: reasons.Starting, Detail: "this ingester is not in the roster yet", RetryAfter: time.Second})
}

// Cluster returns what there was to Join.
func (m *Member) Cluster() *Cluster { return &m.cluster }

// Refusal returns why pushes are refused, nil if they are not.
func (m *Member) Refusal() *portion.Refusal { return m.refusal.Load() }

// Ready returns why pushes are refused, nil if they are not.
func (m *Member) Ready() error {
	if r := m.refusal.Load(); r != nil {
		return errors.New(r.Detail)
	}
	return nil
}

// Stop refuses pushes from now on.
func (m *Member) Stop() {
	m.refusal.Store(&portion.Refusal{Reason: reasons.Stopping, Detail: "this ingester is stopping", RetryAfter: time.Second})
}

// Run keeps the ingester in the roster, and looks for those that are lost, until ctx ends. It
// returns an error if the ingester must not run under its identity.
func (m *Member) Run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancel()
	wg.Go(func() { m.watchLost(ctx) })
	if err := m.enter(ctx); err != nil {
		return err
	}
	return m.keepRegistered(ctx)
}
