package simulation

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"github.com/clewtrace/clew/ingester"
	"github.com/clewtrace/clew/internal/cluster/ring"
	"github.com/clewtrace/clew/internal/cluster/roster"
	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/storage/backend/local"
	"github.com/clewtrace/clew/storage/blocklist"
	"github.com/clewtrace/clew/storage/manifest"
)

// node is a machine with a disk, on which an ingester runs.
type node struct {
	*world
	name, zone string
	tokens     []uint32
	disk       *vfs.Memory
	changes    atomic.Int64   // of the disk
	left       bool           // for good; guarded by world.net
	process    *process       // nil: it is down; guarded by world.net
	record     *ring.Instance // what the ring knows of it; likewise
}

// process is an ingester from its start to its end.
type process struct {
	*host
	node   *node
	began  int64 // in ns of the bubble
	peer   *ingester.Ingester
	cancel context.CancelFunc
	ended  chan struct{} // closed when Run has returned
	close  func() error
}

func (w *world) processOf(name string) *process {
	w.net.Lock()
	defer w.net.Unlock()
	for _, n := range w.nodes {
		if n.name == name {
			return n.process
		}
	}
	return nil
}

// start runs the ingester. It may fail, as its disk does not, but its store.
func (n *node) start() {
	h := n.newHost(n.name)
	disk := h.disk(n.disk, &n.changes)
	stage, err := local.Open(disk, "data/store")
	if err != nil {
		n.Fatalf("%s: %v", n.name, err)
	}
	lists, err := manifest.Open(h.bucket(true), manifest.Options{Logger: h.log})
	if err != nil {
		n.Fatalf("%s: %v", n.name, err)
	}
	cfg := ingester.DefaultConfig()
	cfg.Block.MaxBytes, cfg.Block.MaxAge, cfg.Block.MaxIdle = 1<<20, n.blockAge, n.blockAge/3
	cfg.Block.MaxSmallAge = 0 // as in a process whose ages are set
	cfg.Log.SegmentBytes, cfg.Log.MaxBytes, cfg.Log.MinFreeBytes = 64<<10, 1<<30, 0
	p := &process{host: h, node: n, began: time.Now().UnixNano(), ended: make(chan struct{})}
	p.peer, err = ingester.Open(disk, "data/ingester", cfg, blocklist.New(h.bucket(true), lists, blocklist.Options{Logger: h.log, Now: h.now}),
		ingester.Options{Name: n.name, ClusterID: "simulation", Stage: stage, Logger: h.log})
	if err != nil {
		n.Fatalf("%s: %v", n.name, err)
	}
	p.close = func() error { return errors.Join(p.peer.Close(), stage.Close()) }
	ctx, cancel := context.WithCancel(context.Background())
	p.cancel = cancel
	id := p.peer.Identity()
	n.net.Lock()
	n.process, n.record = p, &ring.Instance{Name: n.name, Zone: n.zone, State: ring.Joining, Tokens: n.tokens, Incarnation: id.Incarnation[:]}
	n.net.Unlock()
	p.peer.Join(ingester.Cluster{Ring: h.gossip(), Roster: roster.New(h.bucket(true), h.log), Zone: n.zone, Replicas: replicas})
	n.calls.Go(func() {
		for p.peer.Ready() != nil {
			select {
			case <-time.After(h.upTo(100 * time.Millisecond)):
			case <-ctx.Done():
				return
			}
		}
		n.say(ring.Active)
	})
	n.calls.Go(func() {
		defer close(p.ended)
		if err := p.peer.Run(ctx); err != nil && !h.isDead() {
			n.failed("%s ended: %v", n.name, err)
		}
	})
}

// say changes what the ring knows of the ingester.
func (n *node) say(s ring.State) {
	n.net.Lock()
	defer n.net.Unlock()
	r := *n.record
	r.State = s
	n.record = &r
}

// leave lets the ingester go for good, if others of its zone stay. If it is killed before
// it is gone, it comes back.
func (n *node) leave() {
	stay := 0
	for _, o := range n.up() {
		if o.zone == n.zone {
			stay++
		}
	}
	p := n.processOf(n.name)
	if stay < 2 || p == nil || n.record.State != ring.Active {
		return
	}
	n.note("%s leaves", n.name)
	n.say(ring.Leaving)
	n.calls.Go(func() {
		ctx, cancel := context.WithCancel(context.Background())
		defer cancel()
		n.calls.Go(func() {
			select {
			case <-p.dead:
				cancel()
			case <-ctx.Done():
			}
		})
		for p.peer.Leave(ctx) != nil { // the store may be away
			if p.isDead() {
				return
			}
			time.Sleep(p.upTo(time.Second))
		}
		n.net.Lock()
		gone := n.process == p
		if gone {
			n.left, n.process, n.record = true, nil, nil
		}
		n.net.Unlock()
		if gone {
			n.note("%s has left", n.name)
			atomic.AddInt64(&n.count.Left, 1)
			close(p.dead)
			p.bury()
		}
	})
}

func (n *node) down() *process {
	n.net.Lock()
	defer n.net.Unlock()
	p := n.process
	n.process = nil
	return p
}

// kill ends the process at once. Of what was not synced, some of it may be on the disk.
func (n *node) kill(rng *rand.Rand) {
	p := n.down()
	if p == nil {
		return
	}
	close(p.dead)
	n.disk = n.disk.Crash(rng)
	p.bury()
}

// bury waits for what is left of a process, which can do no harm any more.
func (p *process) bury() {
	p.cancel()
	p.calls.Go(func() {
		<-p.ended
		_ = p.close() // its disk is gone
	})
}

// stop ends the process as SIGTERM does.
func (n *node) stop() {
	n.say(ring.Leaving)
	p := n.down()
	if p == nil {
		return
	}
	p.cancel()
	<-p.ended
	if err := p.close(); err != nil {
		n.failed("stop %s: %v", n.name, err)
	}
	close(p.dead)
}

// up returns the nodes that run.
func (w *world) up() []*node {
	w.net.Lock()
	defer w.net.Unlock()
	return slices.DeleteFunc(slices.Clone(w.nodes), func(n *node) bool { return n.process == nil })
}
