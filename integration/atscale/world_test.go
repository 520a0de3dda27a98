package atscale

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/clewtrace/clew/internal/cluster/committer"
	"github.com/clewtrace/clew/internal/cluster/ring"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/blocklist"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/tenant"
)

// big is the simulated tenant.
const big tenant.ID = "big"

// full reports whether to run the long versions of the tests, as the soak tier does.
func full() bool { return os.Getenv(effort.Env) == effort.Soak.String() }

// setup describes a simulated cluster.
type setup struct {
	spansPerSecond float64
	ingesters      int
	days           float64 // of blocks in the manifest at the start
	links          bool    // the spans have links
	// noneRemoved leaves the records of removed blocks out of that manifest, to save memory.
	noneRemoved bool
	// aged returns what retention rules have made of a block that was stored some time ago. It may be nil.
	aged func(e *manifest.Entry, age time.Duration) []*manifest.Entry
	// noForwarding has each process write the manifest itself.
	noForwarding bool
	// before, if not nil, runs before the manifest is written. It must end on the hour.
	before func(w *world)
}

// world is one simulation. Its methods are safe for concurrent use.
type world struct {
	setup
	t        *testing.T
	ctx      context.Context
	server   *server
	decoded  *manifest.Decoded
	onlook   *manifest.Manifests // reads without latency
	view     atomic.Pointer[ring.View]
	owners   atomic.Pointer[owners]
	listings durations // of all objects of the blocks
	running  sync.WaitGroup
	ingest   ingestStats

	mu        sync.Mutex
	processes map[string]*process
	rng       *rand.Rand
}

// simulate calls run on a virtual clock, with a store whose manifest has the given days of blocks. It then
// stops all processes.
func simulate(t *testing.T, s setup, run func(w *world)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		w := &world{setup: s, t: t, ctx: ctx, server: &server{objects: map[string]*object{}, counts: map[account]*traffic{}},
			decoded: new(manifest.Decoded), processes: map[string]*process{}, rng: rand.New(rand.NewPCG(1, 2))}
		defer w.running.Wait()
		defer cancel()
		w.view.Store(ring.NewView(nil, nil))
		w.onlook = must(manifest.Open(w.server.instantClient(), manifest.Options{Decoded: w.decoded}))
		if s.before != nil {
			s.before(w)
		}
		w.seed()
		run(w)
	})
}

// run lets time pass.
func (w *world) run(d time.Duration) { time.Sleep(d) }

// manifest returns the newest version, without a delay.
func (w *world) manifest() *manifest.State {
	return must(w.onlook.Read(context.Background(), big, -time.Nanosecond))
}

// report prints a row of the campaign's table.
func (w *world) report(what, format string, args ...any) {
	w.t.Helper()
	report(w.t, what, format, args...)
}

func report(t *testing.T, what, format string, args ...any) {
	t.Helper()
	row := fmt.Sprintf("| %s | %s | %s |", t.Name(), what, fmt.Sprintf(format, args...))
	if full() {
		fmt.Println(row)
	} else {
		t.Log(row)
	}
}

// random returns a number from 0 up to n.
func (w *world) random(n int64) int64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.rng.Int64N(n)
}

// process is one member of the cluster.
type process struct {
	*ring.Instance
	w         *world
	ctx       context.Context
	stop      context.CancelFunc
	store     backend.Store
	manifests *manifest.Manifests
	blocks    *blocklist.List
	knownDead bool // guarded by world.mu
}

// start adds a process to the ring. All processes share what they have decoded of the manifest, so their reads
// of chunks are left out.
func (w *world) start(name string, roles ring.Roles) *process {
	p := w.newProcess(name, roles, w.decoded)
	w.updateRing()
	return p
}

// newProcess returns a process that the ring shows after the next call of updateRing. decoded may be nil.
func (w *world) newProcess(name string, roles ring.Roles, decoded *manifest.Decoded) *process {
	p := &process{w: w, store: w.server.client(name), Instance: &ring.Instance{Name: name, State: ring.Active, Roles: roles}}
	p.ctx, p.stop = context.WithCancel(w.ctx)
	o := manifest.Options{Decoded: decoded}
	if !w.noForwarding {
		o.Forward = (&committer.Forwarder{Self: name, View: w.view.Load, Send: w.send}).Forward
	}
	p.manifests = must(manifest.Open(p.store, o))
	p.blocks = blocklist.New(p.store, p.manifests, blocklist.Options{})
	w.mu.Lock()
	defer w.mu.Unlock()
	if roles&ring.Ingester != 0 {
		const tokens = 128
		p.Zone = fmt.Sprint("zone-", len(w.processes)%3)
		for i := range uint32(tokens) {
			p.Tokens = append(p.Tokens, i*(1<<32/tokens)+w.rng.Uint32N(1<<32/tokens))
		}
	}
	w.processes[name] = p
	return p
}

func (w *world) process(name string) *process {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.processes[name]
}

func (w *world) updateRing() {
	w.mu.Lock()
	defer w.mu.Unlock()
	var all []*ring.Instance
	for _, p := range w.processes {
		all = append(all, p.Instance)
	}
	w.view.Store(ring.NewView(all, func(i *ring.Instance) bool { return !w.processes[i.Name].knownDead }))
}

// hop is the time that a message takes from one process to another.
const hop = time.Millisecond

var errConnection = errors.New("the connection is broken")

// send is the network of package committer.
func (w *world) send(ctx context.Context, to *ring.Instance, id tenant.ID, request []byte) error {
	p := w.process(to.Name)
	call, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(p.ctx, cancel)()
	if !sleep(call, hop) {
		return errConnection
	}
	err := p.manifests.CommitForwarded(call, id, request)
	if !sleep(call, hop) {
		return errConnection
	}
	return err
}

// spawn runs a goroutine of the process. It must return when ctx ends.
func (p *process) spawn(run func(ctx context.Context)) { p.w.running.Go(func() { run(p.ctx) }) }

// owners caches the results of ring.View.First for all processes.
type owners struct {
	view  *ring.View
	first sync.Map // by assignment
}

type assignment struct {
	roles ring.Roles
	work  string
}

// owns reports whether the ring assigns some work to this process.
func (p *process) owns(work string) bool {
	known, view := p.w.owners.Load(), p.w.view.Load()
	if known == nil || known.view != view {
		known = &owners{view: view}
		p.w.owners.Store(known)
	}
	name, ok := known.first.Load(assignment{p.Roles, work})
	if !ok {
		name = view.First(p.Roles, work)
		known.first.Store(assignment{p.Roles, work}, name)
	}
	return name == p.Name
}

// detection is how long the ring takes to find that a member has died.
const detection = 5 * time.Second

// kill ends the process at once.
func (p *process) kill() {
	p.stop()
	p.w.running.Go(func() {
		if sleep(p.w.ctx, detection) {
			p.w.mu.Lock()
			p.knownDead = true
			p.w.mu.Unlock()
			p.w.updateRing()
		}
	})
}

// durations collects samples. It is safe for concurrent use.
type durations struct {
	mu  sync.Mutex
	all []time.Duration
}

func (d *durations) add(v time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.all = append(d.all, v)
}

func (d *durations) count() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.all)
}

func (d *durations) reset() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.all = nil
}

// quantile returns 0 if there are no samples.
func (d *durations) quantile(q float64) time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.all) == 0 {
		return 0
	}
	slices.Sort(d.all)
	return d.all[int(q*float64(len(d.all)-1))]
}

func (d *durations) String() string {
	at := func(q float64) float64 { return d.quantile(q).Seconds() }
	return fmt.Sprintf("median %.1f s, p99 %.1f s, longest %.1f s, of %d", at(0.5), at(0.99), at(1), d.count())
}
