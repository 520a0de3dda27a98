// Package replicate sends portions to the ingesters that own them, and reports when they are safe. A
// portion is safe when a quorum of its owners has it on disk and one of them builds it.
//
//	Plan       assigns the traces of a push to owners, with one portion per list of owners
//	Replicate  sends to all owners concurrently, and returns once the outcome is known;
//	           slow owners still receive their portions afterwards
//
// If there is only one ingester, it is the only owner. See rules R4 to R6 in
// internal/cluster/peer/doc.go.
package replicate

import (
	"context"
	"log/slog"
	"sync"
	"uuid"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/clewtrace/clew/internal/cluster/peer"
	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/internal/cluster/ring"
	"github.com/clewtrace/clew/storage/tenant"
)

// Pusher accepts portions, as peer.Peer does.
type Pusher interface {
	Push(ctx context.Context, p *portion.Portion) (portion.Receipt, error)
}

// Peer is the subset of peer.Peer that replication needs.
type Peer interface {
	Pusher
	Promote(ctx context.Context, id portion.ID) (portion.Receipt, error)
	Abort(ctx context.Context, of []portion.Set) error
}

// Ingesters is the set of ingesters that spans can be sent to.
type Ingesters struct {
	view     func() *ring.View
	peer     func(portion.Identity) (Peer, error)
	replicas int
}

// Of returns the ingesters of a ring. Each span is sent to the given number of replicas.
func Of(view func() *ring.View, peers peer.Directory, replicas int) Ingesters {
	return Ingesters{view: view, replicas: replicas, peer: func(id portion.Identity) (Peer, error) { return peers.Peer(id) }}
}

// Alone returns the ingester of a process that has the only one.
func Alone(id portion.Identity, p Pusher) Ingesters {
	view := ring.NewView([]*ring.Instance{{Name: id.Name, Incarnation: id.Incarnation[:], State: ring.Active, Tokens: []uint32{0}}},
		func(*ring.Instance) bool { return true })
	return Ingesters{view: func() *ring.View { return view }, replicas: 1, peer: func(portion.Identity) (Peer, error) { return singleIngester{p}, nil }}
}

// singleIngester is an ingester without followers.
type singleIngester struct{ Pusher }

func (a singleIngester) Promote(ctx context.Context, id portion.ID) (portion.Receipt, error) {
	if p, ok := a.Pusher.(Peer); ok {
		return p.Promote(ctx, id)
	}
	return portion.Receipt{}, peer.ErrUnknown
}

func (singleIngester) Abort(context.Context, []portion.Set) error { return nil }

// Options holds the dependencies of a Replicator.
type Options struct {
	Logger     *slog.Logger
	Registerer prometheus.Registerer // may be nil
}

// Replicator is safe for concurrent use.
type Replicator struct {
	cfg     Config
	to      Ingesters
	log     *slog.Logger
	m       *metrics
	boot    uuid.UUID
	running sync.WaitGroup // deliveries in flight

	mu      sync.Mutex                 // guards all below
	streams map[portion.Stream]*stream // never deleted, so that sequence numbers are not reused
	tracked map[portion.Identity]*ingester
	shards  map[tenant.ID]shard
	volumes map[tenant.ID]volume
	variant uint32
}

// New returns a Replicator. cfg must be valid.
func New(cfg Config, to Ingesters, opts Options) *Replicator {
	return &Replicator{cfg: cfg, to: to, log: opts.Logger, m: newMetrics(opts.Registerer), boot: uuid.New(),
		streams: map[portion.Stream]*stream{}, tracked: map[portion.Identity]*ingester{}, shards: map[tenant.ID]shard{}, volumes: map[tenant.ID]volume{}}
}

// Wait returns when no call to an ingester is in flight. Replicate must not be called meanwhile. Wait
// takes at most Config.Timeout plus a second.
func (r *Replicator) Wait() { r.running.Wait() }
