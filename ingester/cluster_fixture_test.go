package ingester_test

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"sync"
	"testing"
	"time"
	"uuid"

	"github.com/klauspost/compress/s2"

	"github.com/clewtrace/clew/ingester"
	"github.com/clewtrace/clew/ingester/ingestertest"
	"github.com/clewtrace/clew/internal/cluster/peer"
	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/internal/cluster/roster"
	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/querier/recent"
	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

// cluster is some ingesters with one store, in a bubble of testing/synctest: time passes
// when all of them wait.
type cluster struct {
	*testing.T
	cfg   ingester.Config
	store *backendtest.Memory
	ask   *recent.Ingesters
	boot  uuid.UUID
	seq   map[portion.Stream]uint64
	acked []uint64 // traces with 10 spans
	lost  bool     // one has lost its disk
	// replicas are the owners of a span.
	replicas int

	mu    sync.Mutex
	nodes []*node
}

// node is an ingester with its disk.
type node struct {
	*ingestertest.Instance // nil: it is down
	name                   string
	mem                    *vfs.Memory
	wrapDisk               func(vfs.FS) vfs.FS // how the ingester sees it; nil: as it is
	id                     portion.Identity    // the last one
	isolated               bool                // it is up, and nobody reaches it
	zone                   string
	forgotten              bool                // by the ring
	store                  *backendtest.Memory // nil: that of the cluster
	offline                bool                // it cannot read the roster while it opens its data
}

// slowStore is the store with requests that take time.
func slowStore(s *backendtest.Memory) *backendtest.Memory {
	return s.Client(func(_, _ string, do func() error) error {
		time.Sleep(5 * time.Millisecond)
		return do()
	})
}

func newRoster(s *backendtest.Memory) *roster.Roster {
	return roster.New(slowStore(s), slog.New(slog.DiscardHandler))
}

// startCluster starts an ingester in each of some zones.
func startCluster(t *testing.T, replicas int, zones ...string) *cluster {
	c := &cluster{T: t, replicas: replicas, cfg: smallConfig(), store: &backendtest.Memory{}, boot: uuid.New(), seq: map[portion.Stream]uint64{}}
	c.cfg.Block.MaxAge, c.cfg.Block.MaxIdle = 5*time.Minute, 5*time.Minute
	for k, zone := range zones {
		c.mu.Lock() // the ingesters that are up already call Members
		c.nodes = append(c.nodes, &node{name: fmt.Sprint("i", k), zone: zone, mem: vfs.NewMemory()})
		c.mu.Unlock()
		c.start(k)
	}
	c.ask = recent.New(newRoster(c.store), c, replicas)
	time.Sleep(roster.JoinDelay + time.Second)
	for _, n := range c.nodes {
		if err := n.Ready(); err != nil {
			t.Fatalf("%s: %v", n.name, err)
		}
	}
	return c
}

// start starts an ingester on its disk.
func (c *cluster) start(k int) {
	n := c.nodes[k]
	disk := vfs.FS(n.mem)
	if n.wrapDisk != nil {
		disk = n.wrapDisk(disk)
	}
	store := cmp.Or(n.store, c.store)
	o := ingestertest.Options{Name: n.name, Store: slowStore(store), Join: func(in *ingester.Ingester) {
		in.Join(ingester.Cluster{Ring: c, Roster: newRoster(store), Zone: n.zone, Replicas: c.replicas})
	}}
	if !n.offline {
		o.Roster = newRoster(store)
	}
	in, err := ingestertest.OpenWith(c.T, disk, "data", c.cfg, o)
	if err != nil {
		c.Fatal(err)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	n.Instance, n.id = in, in.Identity()
}

// setReachable says whether others reach an ingester that is up.
func (c *cluster) setReachable(k int, yes bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.nodes[k].isolated = !yes
}

// kill ends an ingester as a power cut does.
func (c *cluster) kill(k int) {
	n := c.nodes[k]
	c.mu.Lock()
	in := n.Instance
	n.Instance = nil
	c.mu.Unlock()
	after := n.mem.Crash(nil)
	in.Kill()
	n.mem = after
}

// killAll ends the test.
func (c *cluster) killAll() {
	for k, n := range c.nodes {
		if n.Instance != nil {
			c.kill(k)
		}
	}
}

// Members implements peer.Directory.
func (c *cluster) Members() (out []peer.Member) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, n := range c.nodes {
		if n.forgotten {
			continue
		}
		out = append(out, peer.Member{Identity: n.id, Zone: n.zone, Alive: n.Instance != nil && !n.isolated, Active: n.Instance != nil && n.Ready() == nil})
	}
	return out
}

var errNoRoute = errors.New("no route to host")

// Peer implements peer.Directory.
func (c *cluster) Peer(id portion.Identity) (peer.Peer, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, n := range c.nodes {
		if n.id == id && n.Instance != nil && !n.isolated {
			return n.Instance, nil
		}
	}
	return nil, errNoRoute
}

// push gives a trace to its owners, who must acknowledge it.
func (c *cluster) push(k uint64, owners ...int) {
	c.Helper()
	if err := c.tryPush(k, owners...); err != nil {
		c.Fatal(err)
	}
}

// tryPush gives a trace of 10 spans to the owners, as a distributor does: it is acknowledged if
// a quorum has it, one of which builds it.
func (c *cluster) tryPush(k uint64, owners ...int) error {
	ids := make([]portion.Identity, len(owners))
	for i, o := range owners {
		ids[i] = c.nodes[o].id
	}
	raw := payload(k, 0, 10)
	s := portion.Stream{Tenant: "a", Boot: c.boot, Builder: ids[0]}
	c.seq[s]++
	p := &portion.Portion{Stream: s, Seq: c.seq[s], Owners: ids[1:], Spans: 10, Payload: s2.Encode(nil, raw), RawSize: len(raw), ReceivedUnixNano: now}
	logged, built := 0, false
	var errs error
	for _, id := range ids {
		in, err := c.Peer(id)
		if err == nil {
			var r portion.Receipt
			if r, err = in.Push(c.Context(), p); err == nil {
				logged++
				built = built || r.Builds
			}
		}
		errs = errors.Join(errs, err)
	}
	for _, id := range ids {
		if in, err := c.Peer(id); err == nil && !built {
			r, err := in.Promote(c.Context(), p.ID())
			built = r.Builds
			errs = errors.Join(errs, err)
		}
	}
	if logged <= c.replicas/2 || !built {
		return fmt.Errorf("trace %d is not acknowledged: %d owners have it, built %t: %w", k, logged, built, errs)
	}
	c.acked = append(c.acked, k)
	return nil
}

// warmUp writes and reads a block outside of all bubbles: decoders that the process has
// once have channels, which must belong to none.
var warmUp sync.Once

func withCluster(t *testing.T, fn func(c *cluster)) {
	t.Helper()
	withClusterOf(t, 3, []string{"i0", "i1", "i2"}, fn)
}

func withClusterOf(t *testing.T, replicas int, zones []string, fn func(c *cluster)) {
	t.Helper()
	inBubble(t, func(t *testing.T) {
		c := startCluster(t, replicas, zones...)
		defer c.killAll()
		fn(c)
	})
}

// inBubble runs a test that opens ingesters in a bubble.
func inBubble(t *testing.T, fn func(t *testing.T)) {
	t.Helper()
	warmUp.Do(func() {
		in := ingestertest.Open(t, vfs.NewMemory(), "data", smallConfig())
		defer in.Stop()
		if err := errors.Join(newClient(in, "a").push(t, in, payload(0, 0, 10), 10), in.Flush(t.Context())); err != nil {
			t.Fatal(err)
		}
		wantSpans(t, in, "a", 0, 10)
	})
	// Compressors that are kept for the next block have channels too.
	forget := func() { runtime.GC(); runtime.GC() }
	forget()
	defer forget()
	testwait.Bubble(t, fn)
}

// roster reads the roster.
func (c *cluster) roster() *roster.List {
	l, err := newRoster(c.store).Read(c.Context(), 0)
	if err != nil {
		c.Fatal(err)
	}
	return l
}
