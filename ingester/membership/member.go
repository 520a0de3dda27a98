// Package membership manages an ingester's membership in the cluster. There are two member lists. The ring
// is gossiped and forgets dead members. The roster is an object in the store, and lists every ingester
// that may hold spans that are not in a block. A Member
//
//   - joins the roster before its ingester accepts spans, and rejoins if its entry
//     disappears (enter.go),
//   - checks its identity against the roster and the ring before it joins (identity.go),
//   - checks that queries will ask the owners of each push (owners.go),
//   - leaves the roster when none of its data is needed (leave.go), and
//   - declares other ingesters lost, and confirms when no portion names them (lost.go).
//
// Package ingester asks the Member whether to accept pushes. About spans, the Member knows only whether
// the WAL still needs records below a position. See rules R1, R2, R16 and R17 in
// internal/cluster/peer/doc.go.
package membership

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/clewtrace/clew/ingester/ledger"
	"github.com/clewtrace/clew/ingester/wal"
	"github.com/clewtrace/clew/internal/cluster/peer"
	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/internal/cluster/roster"
	"github.com/clewtrace/clew/storage/tenant/reasons"
)

// Cluster describes the other ingesters and how to reach them.
type Cluster struct {
	Ring   peer.Directory
	Roster *roster.Roster
	Zone   string // this ingester's failure domain; empty means a zone of its own
	// Accepted returns why the ring has not accepted this ingester yet, for example because another
	// process has its name. The ingester joins the roster only after it is accepted. The field is nil if
	// no other process can have the name.
	Accepted func() error
	Replicas int // number of owners of each span
}

// Quorum returns how many owners must have a span before it is acknowledged.
func (c *Cluster) Quorum() int { return c.Replicas/2 + 1 }

// Alone returns the Cluster of a process that has the only ingester.
func Alone(self portion.Identity) Cluster {
	return Cluster{Ring: noRing{}, Roster: roster.Alone(self), Replicas: 1}
}

type noRing struct{}

// Members implements peer.Directory.
func (noRing) Members() []peer.Member { return nil }

// Peer implements peer.Directory.
func (noRing) Peer(id portion.Identity) (peer.Peer, error) {
	return nil, fmt.Errorf("cannot reach %s: this process has no ring", id)
}

// Options configures a Member. All fields are required.
type Options struct {
	Self   portion.Identity
	Log    *wal.Log
	Ledger *ledger.Ledger
	// Replayed is closed when the WAL replay has finished.
	Replayed <-chan struct{}
	// CutAll cuts all live spans into blocks, and records the given reason.
	CutAll func(why string)
	Logger *slog.Logger
}

// Member is safe for concurrent use.
type Member struct {
	Options
	cluster Cluster
	refusal atomic.Pointer[portion.Refusal] // why pushes are refused; nil if they are accepted
	// position is the end of the WAL at the start, or the last one reported to the roster.
	position atomic.Uint64
	entered  atomic.Bool // this process has put the ingester into the roster
}

// New returns a Member that is not part of a cluster.
func New(o Options) *Member {
	m := &Member{Options: o, cluster: Alone(o.Self)}
	m.position.Store(uint64(o.Log.Next()))
	return m
}

// Join makes the ingester part of a cluster. Call it before Run and before the first push. Pushes are
// refused until Run has added the ingester to the roster and no query can still use an older roster.
func (m *Member) Join(c Cluster) {
	m.cluster = c
	m.refusal.Store(&portion.Refusal{Reason: reasons.Starting, Detail: "this ingester is not in the roster yet", RetryAfter: time.Second})
}

// Cluster returns the cluster that was passed to Join.
func (m *Member) Cluster() *Cluster { return &m.cluster }

// Refusal returns why pushes are refused, or nil if they are accepted.
func (m *Member) Refusal() *portion.Refusal { return m.refusal.Load() }

// Ready returns why pushes are refused, or nil if they are accepted.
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

// Run keeps the ingester in the roster and checks for lost ingesters until ctx ends. It returns an error
// if the ingester must not run under its identity.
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
