// Package replicate gives portions to the ingesters that own them, and says when
// they are safe: when a quorum of owners has them on disk, one of which builds them.
//
//	Plan      ─► who owns the traces of a push ─► one portion for each list of owners
//	Replicate ─► all owners at the same time ─► decided ─► the client is answered
//	                                               └─► the slow ones get theirs, too
//
// Where there is one ingester, it is all owners there are. The rules, R4 to R6, are in
// docs/components/replication.md.
package replicate

import (
	"context"
	"log/slog"
	"sync"

	"github.com/google/uuid"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/clewtrace/clew/cluster/peer"
	"github.com/clewtrace/clew/cluster/portion"
	"github.com/clewtrace/clew/cluster/ring"
	"github.com/clewtrace/clew/storage/tenant"
)

// Pusher takes portions, as peer.Peer does.
type Pusher interface {
	Push(ctx context.Context, p *portion.Portion) (portion.Receipt, error)
}

// Peer is what is needed of an ingester: see peer.Peer.
type Peer interface {
	Pusher
	Promote(ctx context.Context, id portion.ID) (portion.Receipt, error)
	Abort(ctx context.Context, of []portion.Set) error
}

// Ingesters are those that spans can go to.
type Ingesters struct {
	view     func() *ring.View
	peer     func(portion.Identity) (Peer, error)
	replicas int
}

// Of returns the ingesters of a ring; replicas of them get each span.
func Of(view func() *ring.View, peers peer.Directory, replicas int) Ingesters {
	return Ingesters{view: view, replicas: replicas, peer: func(id portion.Identity) (Peer, error) { return peers.Peer(id) }}
}

// Alone returns the ingester of a process that has the only one.
func Alone(id portion.Identity, p Pusher) Ingesters {
	view := ring.NewView([]*ring.Instance{{Name: id.Name, Incarnation: id.Incarnation[:], State: ring.Active, Tokens: []uint32{0}}},
		func(*ring.Instance) bool { return true })
	return Ingesters{view: func() *ring.View { return view }, replicas: 1, peer: func(portion.Identity) (Peer, error) { return singleIngester{p}, nil }}
}

// singleIngester is an ingester that nobody follows.
type singleIngester struct{ Pusher }

func (a singleIngester) Promote(ctx context.Context, id portion.ID) (portion.Receipt, error) {
	if p, ok := a.Pusher.(Peer); ok {
		return p.Promote(ctx, id)
	}
	return portion.Receipt{}, peer.ErrUnknown
}

func (singleIngester) Abort(context.Context, []portion.Set) error { return nil }

// Options are what a Replicator is built from beside its Config.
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
	running sync.WaitGroup // portions that somebody still gets

	mu      sync.Mutex                 // guards all below
	streams map[portion.Stream]*stream // never forgotten: a number is not used again
	tracked map[portion.Identity]*ingester
	shards  map[tenant.ID]shard
	volumes map[tenant.ID]volume
	variant uint32
}

// New returns a Replicator. cfg has been validated.
func New(cfg Config, to Ingesters, opts Options) *Replicator {
	return &Replicator{cfg: cfg, to: to, log: opts.Logger, m: newMetrics(opts.Registerer), boot: uuid.New(),
		streams: map[portion.Stream]*stream{}, tracked: map[portion.Identity]*ingester{}, shards: map[tenant.ID]shard{}, volumes: map[tenant.ID]volume{}}
}

// Wait returns when nothing is under way to any ingester. There must be no Replicate
// meanwhile. It takes at most Config.Timeout, and a second.
func (r *Replicator) Wait() { r.running.Wait() }
