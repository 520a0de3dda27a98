package replicate

import (
	"context"
	"errors"
	"hash/maphash"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"time"
	"uuid"

	"github.com/clewtrace/clew/internal/cluster/peer"
	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/internal/cluster/ring"
)

// fake is an ingester without a disk: it answers as told, and keeps what it has.
type fake struct {
	id portion.Identity
	// push says how the ingester takes a portion: how long it needs, and what it says.
	push    func(p *portion.Portion) (time.Duration, error)
	promote func(id portion.ID) (time.Duration, error)

	mu      sync.Mutex
	logged  map[portion.ID]uint64 // hash of the bytes
	builds  map[portion.ID]bool
	aborted map[portion.ID]bool
}

var hashSeed = maphash.MakeSeed()

func hashOf(b []byte) uint64 { return maphash.Bytes(hashSeed, b) }

func (f *fake) Push(ctx context.Context, p *portion.Portion) (portion.Receipt, error) {
	before := hashOf(p.Payload)
	var wait time.Duration
	var err error
	if f.push != nil {
		wait, err = f.push(p)
	}
	if !sleep(ctx, wait) {
		return portion.Receipt{}, ctx.Err()
	}
	if hashOf(p.Payload) != before {
		return portion.Receipt{}, errors.New("the bytes have changed while they were sent")
	}
	if err != nil {
		return portion.Receipt{}, err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.logged[p.ID()] = before
	f.builds[p.ID()] = f.builds[p.ID()] || p.Stream.Builder == f.id
	return portion.Receipt{Builds: f.builds[p.ID()]}, nil
}

func (f *fake) Promote(ctx context.Context, id portion.ID) (portion.Receipt, error) {
	var wait time.Duration
	var err error
	if f.promote != nil {
		wait, err = f.promote(id)
	}
	if !sleep(ctx, wait) {
		return portion.Receipt{}, ctx.Err()
	}
	if err != nil {
		return portion.Receipt{}, err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if _, ok := f.logged[id]; !ok {
		return portion.Receipt{}, peer.ErrUnknown
	}
	f.builds[id] = true
	return portion.Receipt{Builds: true}, nil
}

func (f *fake) Abort(_ context.Context, of []portion.Set) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, s := range of {
		for _, i := range s.Seqs {
			for n := i.From; n <= i.To; n++ {
				f.aborted[portion.ID{Stream: s.Stream, Seq: n}] = true
			}
		}
	}
	return nil
}

// sleep reports whether ctx has lasted for d.
func sleep(ctx context.Context, d time.Duration) bool {
	if d == 0 {
		return ctx.Err() == nil
	}
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}

// cluster is some ingesters in a ring, each in a zone of its own.
type cluster struct {
	*Replicator
	ingesters []*fake
}

func newCluster(t testing.TB, cfg Config, ingesters, replicas int) *cluster {
	cfg.SmallTenantBytes = 0 // tests choose builders by traces
	c := &cluster{}
	byName := map[string]*fake{}
	var instances []*ring.Instance
	for i := range ingesters {
		f := &fake{id: portion.Identity{Name: string(rune('a' + i)), Incarnation: uuid.New()},
			logged: map[portion.ID]uint64{}, builds: map[portion.ID]bool{}, aborted: map[portion.ID]bool{}}
		c.ingesters, byName[f.id.Name] = append(c.ingesters, f), f
		var tokens []uint32
		for n := range 16 {
			tokens = append(tokens, uint32(n*ingesters+i)<<24)
		}
		instances = append(instances, &ring.Instance{Name: f.id.Name, Incarnation: f.id.Incarnation[:], State: ring.Active, Tokens: tokens})
	}
	view := ring.NewView(instances, func(*ring.Instance) bool { return true })
	to := Ingesters{view: func() *ring.View { return view }, replicas: replicas, peer: func(id portion.Identity) (Peer, error) { return byName[id.Name], nil }}
	c.Replicator = New(cfg, to, Options{Logger: logger(t)})
	return c
}

// logger sends the log to the test.
func logger(t testing.TB) *slog.Logger { return slog.New(slog.NewTextHandler(t.Output(), nil)) }

// delivery returns a portion that some ingesters own, in this order.
func (c *cluster) delivery(freed *atomic.Int64, owners ...int) Delivery {
	ids := make([]portion.Identity, len(owners))
	for i, o := range owners {
		ids[i] = c.ingesters[o].id
	}
	p := &Plan{r: c.Replicator, tenant: "t", groups: [][]portion.Identity{ids}}
	d := Delivery{Portion: p.Portion(0), Free: func() { freed.Add(1) }}
	d.Payload = []byte("payload")
	return d
}
