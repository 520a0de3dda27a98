package manifest_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
	"uuid"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

// world is a store, several processes that build, merge, expire and delete blocks
// in it, and what must be true of them. Portions are numbers of one stream; a
// block is the set of portions whose spans it has.
//
// Each request waits until the schedule picks it, and may be lost, or its reply, or
// come late, or end its process.
type world struct {
	*testing.T
	store    *backendtest.Memory
	listMode bool

	mu      sync.Mutex
	rng     *rand.Rand
	pending []*request
	late    []func() error
	blocks  map[ulid.ULID][]uint64
	next    uint64          // portion
	logs    []uint64        // portions that are in a log, and in no block that is known
	covered map[uint64]bool // what blocks were added with
	expired map[uint64]bool
	retired map[ulid.ULID]bool // blocks that may lose their objects
	merges  map[ulid.ULID]bool // blocks that merges made
	live    map[uint64]int     // number of live blocks with a portion
	listed  map[ulid.ULID]bool // live blocks
	version uint64
	swept   int // chunks
	// with and without are the lowest version that covers a portion, and the highest
	// that does not.
	with, without map[uint64]uint64
}

type request struct {
	p    *process
	op   string
	key  string
	do   func() error
	done chan error
}

type process struct {
	n int
	*manifest.Manifests
	store *backendtest.Memory
	ctx   context.Context
	kill  context.CancelFunc
}

var errLost = errors.New("connection reset")

func (w *world) start(n int) *process {
	p := &process{n: n}
	p.ctx, p.kill = context.WithCancel(w.Context())
	p.store = w.store.Client(func(op, key string, do func() error) error {
		r := &request{p, op, key, do, make(chan error, 1)}
		w.mu.Lock()
		quick := op == "Read" && !strings.Contains(key, "root") && w.rng.IntN(4) > 0 // most chunks
		if !quick {
			w.pending = append(w.pending, r)
		}
		w.mu.Unlock()
		if quick {
			return do()
		}
		return <-r.done
	})
	var err error
	if p.Manifests, err = manifest.Open(p.store, manifest.Options{ListMode: w.listMode}); err != nil {
		w.Fatal(err)
	}
	if n > 0 { // one has other limits, as after an upgrade
		p.Shrink()
	}
	acts := []func(*process, *rand.Rand){w.build, w.build, w.merge, w.expire, w.retire}
	if !w.listMode {
		acts = append(acts, w.abort, w.sweep)
	}
	for i, act := range acts {
		rng := rand.New(rand.NewPCG(w.rng.Uint64(), uint64(i)))
		go func() {
			for p.ctx.Err() == nil {
				act(p, rng)
				pause := time.Minute
				if i >= 2 { // not builders
					pause *= time.Duration(1 + rng.IntN(60))
				}
				select {
				case <-p.ctx.Done():
				case <-time.After(pause):
				}
			}
		}()
	}
	return p
}

const objects = 2

// put writes the objects of a block. It records the portions before the block can be found.
func (w *world) put(p *process, portions []uint64) (id ulid.ULID, err error) {
	id = ulid.Make()
	w.mu.Lock()
	slices.Sort(portions)
	w.blocks[id] = slices.Compact(portions)
	w.mu.Unlock()
	for n := range objects {
		if err := p.store.Put(p.ctx, fmt.Sprintf("%s%d", backend.BlockPrefix("x", id), n), nil); err != nil {
			return id, err // it stays an orphan
		}
	}
	return id, nil
}

func coverage(portions []uint64) []block.Coverage {
	c := block.Coverage{Boot: uuid.UUID{1}, Builder: "i"}
	for _, n := range portions {
		c.Intervals.Add(n, n)
	}
	return []block.Coverage{c}
}

// build makes a block from the portions in a WAL, some of which others may work on too. It does not trim
// the WAL until the block is in the manifest.
func (w *world) build(p *process, rng *rand.Rand) {
	w.mu.Lock()
	var portions []uint64
	for range 1 + rng.IntN(3) {
		if len(w.logs) > 0 && rng.IntN(2) == 0 {
			portions = append(portions, w.logs[rng.IntN(len(w.logs))])
		} else {
			w.next++
			w.logs = append(w.logs, w.next)
			portions = append(portions, w.next)
		}
	}
	w.mu.Unlock()
	s, err := p.Commit(p.ctx, "x")
	for err == nil {
		var id ulid.ULID
		if id, err = w.put(p, portions); err != nil {
			return
		}
		add := manifest.Add{Block: &manifest.Entry{ID: id, Blooms: make([]manifest.Bloom, 1)}, Coverage: coverage(portions), BegunAt: s.Version}
		s, err = p.Commit(p.ctx, "x", add)
		for range 3 {
			if err != nil && !errors.Is(err, manifest.ErrRefused) {
				s, err = p.Commit(p.ctx, "x", add)
			}
		}
		if err == nil || errors.Is(err, manifest.ErrCovered) {
			w.observe(s)
			if !s.CoversAll(add.Coverage) {
				w.Errorf("version %d does not cover what it was said to: %v", s.Version, portions)
			}
			return
		}
		if errors.Is(err, manifest.ErrAborted) {
			err = nil // once more under another ID
		}
	}
}

// observe is what everyone does who reads a version: what it covers is dropped from
// the logs.
func (w *world) observe(s *manifest.State) {
	w.mu.Lock()
	defer w.mu.Unlock()
	c := coverage(nil)[0]
	for n := uint64(1); n <= w.next; n++ {
		if s.Covered(&c, n) {
			if w.with[n] == 0 || s.Version < w.with[n] {
				w.with[n] = s.Version
			}
			w.logs = slices.DeleteFunc(w.logs, func(o uint64) bool { return o == n })
		} else {
			w.without[n] = max(s.Version, w.without[n])
		}
		if w.with[n] != 0 && w.with[n] <= w.without[n] {
			w.Errorf("portion %d is covered by version %d, and not by %d", n, w.with[n], w.without[n])
		}
	}
}

func (w *world) read(p *process) *manifest.State {
	s, err := p.Read(p.ctx, "x", 0)
	if err != nil || s.Version == 0 {
		return nil
	}
	w.observe(s)
	return s
}

func (w *world) merge(p *process, rng *rand.Rand) {
	s := w.read(p)
	if s == nil || len(s.Blocks) < 4 {
		return
	}
	r := manifest.Replace{Job: ulid.Make(), Why: manifest.Merged, BegunAt: s.Version}
	var portions []uint64
	for _, i := range rng.Perm(len(s.Blocks))[:3] {
		r.Inputs = append(r.Inputs, s.Blocks[i].ID)
		w.mu.Lock()
		portions = append(portions, w.blocks[s.Blocks[i].ID]...)
		w.mu.Unlock()
	}
	id, err := w.put(p, portions)
	if err != nil {
		return
	}
	w.mu.Lock()
	w.merges[id] = true
	w.mu.Unlock()
	r.Outputs = []*manifest.Entry{{ID: id, Blooms: make([]manifest.Bloom, 2)}}
	for range 3 {
		if err == nil || !errors.Is(err, manifest.ErrRefused) {
			s, err = p.Commit(p.ctx, "x", r)
		}
	}
	if errors.Is(err, manifest.ErrRefused) && (s.Block(id) != nil || s.WasRemoved(id)) {
		w.Errorf("version %d has merge %s, and it is refused: %v", s.Version, id, err)
	}
}

func (w *world) expire(p *process, rng *rand.Rand) {
	if s := w.read(p); s != nil && len(s.Blocks) > 12 {
		_, _ = p.Commit(p.ctx, "x", manifest.Expire{Blocks: []ulid.ULID{s.Blocks[rng.IntN(len(s.Blocks))].ID}})
	}
}

// long is for how many versions removed blocks are recorded in LIST mode. No request may arrive later than
// that.
const long = 6

// retire deletes the objects of blocks that left the manifest.
func (w *world) retire(p *process, rng *rand.Rand) {
	s := w.read(p)
	if s == nil {
		return
	}
	var f manifest.Forget
	for _, r := range append(slices.Clone(s.Removed), s.Aborted...) {
		if rng.IntN(3) == 0 || w.listMode && r.Version+long > s.Version {
			continue
		}
		w.mu.Lock()
		w.retired[r.ID] = true
		w.mu.Unlock()
		if w.delete(p, r.ID) != nil {
			return
		}
		f.Blocks = append(f.Blocks, r.ID)
	}
	_, _ = p.Commit(p.ctx, "x", f)
}

func (w *world) delete(p *process, id ulid.ULID) error {
	var keys []string
	for n := range objects {
		keys = append(keys, fmt.Sprintf("%s%d", backend.BlockPrefix("x", id), n))
	}
	return p.store.Delete(p.ctx, keys...)
}

// abort gives up the blocks that are in the store but in no manifest, without waiting until nobody works
// on them.
func (w *world) abort(p *process, rng *rand.Rand) {
	if rng.IntN(2) > 0 {
		return
	}
	ids, err := p.store.Folders(p.ctx, "x/blocks/")
	s := w.read(p)
	if err != nil || s == nil {
		return
	}
	for _, name := range ids {
		id := ulid.MustParse(name)
		if s.Block(id) == nil && !s.WasRemoved(id) && !s.IsAborted(id) && rng.IntN(4) == 0 {
			_, err := p.Commit(p.ctx, "x", manifest.Abort{Blocks: []manifest.Removed{{ID: id}}})
			if err == nil {
				err = w.delete(p, id)
			}
			if err == nil && rng.IntN(2) == 0 {
				_, _ = p.Commit(p.ctx, "x", manifest.Forget{Blocks: []ulid.ULID{id}})
			}
			return
		}
	}
}

func (w *world) sweep(p *process, rng *rand.Rand) {
	if rng.IntN(4) == 0 {
		n, _ := p.Sweep(p.ctx, "x")
		w.mu.Lock()
		w.swept += n
		w.mu.Unlock()
	}
}

// step lets one request happen.
func (w *world) step(processes []*process) {
	for wait := true; wait; { // until everyone waits for an answer, or for long
		time.Sleep(time.Minute)
		synctest.Wait()
		w.mu.Lock()
		wait = len(w.pending) == 0
		w.mu.Unlock()
	}
	w.mu.Lock()
	slices.SortStableFunc(w.pending, func(a, b *request) int { return a.p.n - b.p.n })
	i := w.rng.IntN(len(w.pending))
	r, fate := w.pending[i], w.rng.IntN(200)
	w.pending = slices.Delete(w.pending, i, i+1)
	var due func() error
	if len(w.late) > 0 && w.rng.IntN(8) == 0 {
		k := w.rng.IntN(len(w.late))
		due = w.late[k]
		w.late = slices.Delete(w.late, k, k+1)
	}
	w.mu.Unlock()
	if due != nil {
		_ = due()
		w.check()
	}
	reads := r.op == "Read" || r.op == "List" || r.op == "Folders"
	err := errLost
	switch {
	case fate < 8: // the request
	case fate < 16: // the reply
		_ = r.do()
	case fate < 24 && !reads:
		w.late = append(w.late, r.do)
	case fate < 30 && r.op == "Swap":
		err = backend.ErrConflict // another request is under way, says the server
	case fate < 36 && r.op == "Swap":
		_ = r.do() // sent twice by a proxy
		err = backend.ErrConflict
	case fate < 38: // the process is killed before or after
		if fate == 36 {
			_ = r.do()
		}
		r.p.kill()
		w.mu.Lock()
		w.pending = slices.DeleteFunc(w.pending, func(o *request) bool {
			if o.p == r.p {
				o.done <- errLost
			}
			return o.p == r.p
		})
		w.mu.Unlock()
		processes[r.p.n] = w.start(r.p.n)
	default:
		err = r.do()
	}
	if !reads {
		w.check()
	}
	r.done <- err
}

// check reads the manifest without injected faults, and verifies its invariants.
func (w *world) check() {
	m, err := manifest.Open(w.store, manifest.Options{ListMode: w.listMode})
	if err != nil {
		w.Fatal(err)
	}
	s, err := m.Read(context.Background(), "x", 0)
	if err != nil {
		w.Fatal(err)
	}
	w.observe(s)
	w.mu.Lock()
	defer w.mu.Unlock()
	if s.Version < w.version || s.Version > w.version+1 && !w.listMode {
		w.Errorf("version %d came after %d", s.Version, w.version)
	}
	w.version = s.Version
	for _, r := range s.Removed {
		for _, n := range w.blocks[r.ID] {
			w.covered[n] = true
			w.expired[n] = w.expired[n] || r.Why == manifest.Expired
		}
		if !w.retired[r.ID] {
			w.whole(s, r.ID)
		}
	}
	live, added, listed := map[uint64]int{}, map[uint64]int{}, map[ulid.ULID]bool{}
	for _, e := range s.Blocks {
		w.whole(s, e.ID)
		if s.WasRemoved(e.ID) {
			w.Errorf("version %d: block %s is live and was removed", s.Version, e.ID)
		}
		listed[e.ID] = true
		for _, n := range w.blocks[e.ID] {
			live[n]++
			w.covered[n] = true
			if !w.listed[e.ID] && !w.merges[e.ID] {
				added[n]++
			}
		}
	}
	c := coverage(nil)[0]
	for n := uint64(1); n <= w.next; n++ {
		if s.Covered(&c, n) != w.covered[n] {
			w.Errorf("version %d: portion %d is covered: %t, and was added: %t", s.Version, n, s.Covered(&c, n), w.covered[n])
		}
		if w.covered[n] && live[n] == 0 && !w.expired[n] {
			w.Errorf("version %d: portion %d is lost", s.Version, n)
		}
		if live[n] > w.live[n]+added[n] && !w.listMode {
			w.Errorf("version %d: merges have doubled portion %d", s.Version, n)
		}
	}
	w.live, w.listed = live, listed
}

// whole looks for the objects of a block.
func (w *world) whole(s *manifest.State, id ulid.ULID) {
	for n := range objects {
		if _, err := w.store.Stat(context.Background(), fmt.Sprintf("%s%d", backend.BlockPrefix("x", id), n)); err != nil {
			w.Errorf("version %d: block %s may be read: %v", s.Version, id, err)
		}
	}
}

// TestModel runs several processes against a failing store, and checks the manifest after every request.
func TestModel(t *testing.T) {
	first := testseed.New(t)
	for _, listMode := range []bool{false, true} {
		t.Run(fmt.Sprintf("ListMode=%t", listMode), func(t *testing.T) {
			versions, swept, n := uint64(0), 0, effort.Rounds(t, 2, 10, 300)
			// The seed does not tell in which order goroutines run: a few rounds may delete no chunk.
			for round := 0; round < n || swept == 0 && !listMode && round < n+20; round++ {
				testwait.Bubble(t, func(t *testing.T) {
					w := model(t, listMode, first+uint64(round), 1000)
					versions, swept = versions+w.version, swept+w.swept
				})
			}
			t.Logf("CLEW_SEED=%d: %d rounds or more, %d versions, %d chunks deleted", first, n, versions, swept)
			if versions == 0 || swept == 0 && !listMode {
				t.Error("nothing was tried")
			}
		})
	}
}

func model(t *testing.T, listMode bool, seed uint64, steps int) *world {
	w := &world{T: t, store: &backendtest.Memory{}, listMode: listMode, rng: rand.New(rand.NewPCG(seed, 0)), blocks: map[ulid.ULID][]uint64{},
		covered: map[uint64]bool{}, expired: map[uint64]bool{}, retired: map[ulid.ULID]bool{}, merges: map[ulid.ULID]bool{}, with: map[uint64]uint64{}, without: map[uint64]uint64{}}
	processes := make([]*process, 3)
	for n := range processes {
		processes[n] = w.start(n)
	}
	for range steps {
		if w.step(processes); t.Failed() {
			break
		}
	}
	if t.Failed() {
		t.Logf("CLEW_SEED=%d", seed)
	}
	for _, p := range processes {
		p.kill()
	}
	for synctest.Wait(); len(w.pending) > 0; synctest.Wait() {
		w.pending[0].done <- errLost
		w.pending = w.pending[1:]
	}
	return w
}
