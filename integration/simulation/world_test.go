package simulation

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/clewtrace/clew/compactor"
	"github.com/clewtrace/clew/distributor"
	"github.com/clewtrace/clew/distributor/replicate"
	"github.com/clewtrace/clew/internal/cluster/roster"
	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/recent"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/blocklist"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
)

const replicas = 3

// world is a cluster in one bubble of time.
type world struct {
	*testing.T
	seed     uint64
	rng      *rand.Rand // of the schedule
	began    time.Time
	lives    map[string]uint64 // of each host
	blockAge time.Duration

	store  *backendtest.Memory
	outage atomic.Bool
	loss   atomic.Int64 // of 1000 requests, and of as many replies
	skew   atomic.Int64 // of its clock

	net   sync.Mutex // guards what follows, and what the ring knows
	cut   map[link]bool
	nodes []*node

	calls        sync.WaitGroup // all that runs
	clients      sync.WaitGroup // pushes
	compactor    *host
	distributors [2]atomic.Pointer[distributorNode]
	queriers     []*asker
	ledger       ledger
	events       events
	portions     portions
	seen         seen
	observer     *observer
	count        tally
	why          atomic.Pointer[string] // it has failed; nil: it has not
	lost         bool                   // a disk, since everything was in blocks
}

// tally is what runs have done, so that those that do nothing are seen.
type tally struct{ Pushes, Acked, Spans, Queries, Whole, Troubles, Disks, Left, Checks int64 }

func (t *tally) add(o *tally) {
	t.Pushes += o.Pushes
	t.Acked += o.Acked
	t.Spans += o.Spans
	t.Queries += o.Queries
	t.Whole += o.Whole
	t.Troubles += o.Troubles
	t.Disks += o.Disks
	t.Left += o.Left
	t.Checks += o.Checks
}

func (t *tally) String() string {
	return fmt.Sprintf("%d pushes, %d acknowledged with %d spans; %d queries, %d whole; %d troubles, %d lost disks, %d left; invariants checked %d times",
		t.Pushes, t.Acked, t.Spans, t.Queries, t.Whole, t.Troubles, t.Disks, t.Left, t.Checks)
}

// events is what the processes log, and what befalls them.
type events struct {
	mu sync.Mutex
	bytes.Buffer
}

func (e *events) Write(b []byte) (int, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.Buffer.Write(b)
}

// notes are the last things that were done to the cluster.
func (w *world) notes() string {
	w.events.mu.Lock()
	defer w.events.mu.Unlock()
	var out []string
	for line := range strings.Lines(w.events.String()) {
		if strings.HasSuffix(line, "host=world\n") {
			out = append(out, line)
		}
	}
	return strings.Join(out[max(0, len(out)-60):], "")
}

func (w *world) logger(name string) *slog.Logger {
	began := w.began
	return slog.New(slog.NewTextHandler(&w.events, &slog.HandlerOptions{Level: slog.LevelDebug, ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
		if a.Key == slog.TimeKey {
			return slog.String("t", fmt.Sprintf("%.6f", a.Value.Time().Sub(began).Seconds()))
		}
		return a
	}})).With("host", name)
}

func newWorld(t *testing.T, seed uint64) *world {
	w := &world{T: t, seed: seed, rng: rand.New(rand.NewPCG(seed, 0)), began: time.Now(), lives: map[string]uint64{}, store: &backendtest.Memory{}, cut: map[link]bool{}}
	w.store.Now = func() time.Time { return time.Now().Add(time.Duration(w.skew.Load())) }
	w.observer = w.newObserver()
	w.blockAge = time.Duration(3+w.rng.IntN(60)) * time.Second
	for n := range 3 + w.rng.IntN(3) {
		w.add(fmt.Sprint("i", n), fmt.Sprint("z", n%3))
	}
	for n := range 2 {
		w.distributors[n].Store(w.newDistributor(fmt.Sprint("distributor", n)))
		w.queriers = append(w.queriers, w.newAsker(fmt.Sprint("querier", n)))
	}
	w.compact()
	return w
}

// add brings a new machine, and an ingester on it.
func (w *world) add(name, zone string) *node {
	n := &node{world: w, name: name, zone: zone}
	n.disk = vfs.NewMemory()
	for range 16 {
		n.tokens = append(n.tokens, w.rng.Uint32())
	}
	slices.Sort(n.tokens)
	w.net.Lock()
	w.nodes = append(w.nodes, n)
	w.net.Unlock()
	n.start()
	return n
}

// distributorNode is a distributor.
type distributorNode struct {
	*host
	*distributor.Distributor
}

func (w *world) newDistributor(name string) *distributorNode {
	h := w.newHost(name)
	g := h.gossip()
	d, err := distributor.New(distributor.DefaultConfig(), replicate.Of(g.View, g, replicas), distributor.Options{Logger: h.log})
	if err != nil {
		w.Fatal(err)
	}
	return &distributorNode{h, d}
}

// asker is a querier.
type asker struct {
	*host
	*querier.Querier
}

func (w *world) newAsker(name string) *asker {
	h := w.newHost(name)
	return &asker{h, w.newQuerier(h, recent.New(roster.New(h.bucket(true), h.log), h.gossip(), replicas))}
}

func (w *world) newQuerier(h *host, r querier.Recent) *querier.Querier {
	store := h.bucket(true)
	lists, err := manifest.Open(store, manifest.Options{Logger: h.log})
	if err != nil {
		w.Fatal(err)
	}
	return querier.New(querier.DefaultConfig(), r, blocklist.New(store, lists, blocklist.Options{Logger: h.log}), querier.Options{Logger: h.log})
}

// nobody has spans that are in no block.
type nobody struct{}

// Recent implements querier.Recent.
func (nobody) Recent(context.Context, tenant.ID, uint64) (r storage.Recent, newer uint64) {
	return r, 0
}

// compact runs a compactor. Its requests take no time, as it counts on its clock.
func (w *world) compact() {
	h := w.newHost("compactor")
	store := h.bucket(false)
	lists, err := manifest.Open(store, manifest.Options{Logger: h.log})
	if err != nil {
		w.Fatal(err)
	}
	c, err := compactor.New(lists, store, compactor.DefaultConfig(), compactor.Options{ClusterID: "simulation", Logger: h.log})
	if err != nil {
		w.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	w.calls.Go(func() { <-h.dead; cancel() })
	w.calls.Go(func() {
		for ctx.Err() == nil { // it looks after the tenants that somebody has asked for
			_, _ = lists.Read(ctx, tenant.Single, time.Minute)
			select {
			case <-ctx.Done():
			case <-time.After(time.Minute):
			}
		}
	})
	w.calls.Go(func() { c.Run(ctx) })
	w.compactor = h
}

// end stops everything.
func (w *world) end() {
	for k := range w.distributors {
		close(w.distributors[k].Load().dead)
	}
	for _, q := range w.queriers {
		close(q.dead)
	}
	close(w.compactor.dead)
	for _, n := range w.up() {
		n.kill(w.rng)
	}
	w.clients.Wait()
	w.calls.Wait()
	w.count.Spans = int64(w.ledger.spans())
}
