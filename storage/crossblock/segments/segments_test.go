package segments

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/crossblock/traceindex"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/trace"
)

// lab is a tenant whose blocks are only lists of trace IDs.
type lab struct {
	t      testing.TB
	store  *backendtest.Memory
	plan   Plan
	ids    map[ulid.ULID][2][]trace.ID
	broken map[ulid.ULID]bool
	sorted uint64 // entries, by all tasks
}

func newLab(t testing.TB, atOnce uint64) *lab {
	return &lab{t: t, store: new(backendtest.Memory), ids: map[ulid.ULID][2][]trace.ID{}, broken: map[ulid.ULID]bool{},
		plan: Plan{Manifest: &manifest.State{}, Now: time.Unix(1767323045, 0), SortedAtOnce: atOnce}}
}

func traceOf(n int) (id trace.ID) {
	binary.LittleEndian.PutUint64(id[8:], uint64(n)+1)
	return id
}

func (l *lab) add(normal, outOfWindow []trace.ID) ulid.ULID {
	e, s := &manifest.Entry{ID: ulid.Make(), Level: 2}, l.plan.Manifest
	e.Normal.Traces, e.OutOfWindow.Traces = uint64(len(normal)), uint64(len(outOfWindow))
	l.ids[e.ID], s.Blocks, s.Version = [2][]trace.ID{normal, outOfWindow}, append(s.Blocks, e), s.Version+1
	slices.SortFunc(s.Blocks, func(a, b *manifest.Entry) int { return a.ID.Compare(b.ID) })
	return e.ID
}

func (l *lab) remove(i int) {
	s := l.plan.Manifest
	delete(l.ids, s.Blocks[i].ID)
	s.Blocks, s.Version = slices.Delete(s.Blocks, i, i+1), s.Version+1
}

func (l *lab) idsOf(_ context.Context, b ulid.ULID) ([2][]trace.ID, error) {
	ids, ok := l.ids[b]
	if !ok || l.broken[b] {
		return ids, ErrUnreadable
	}
	return ids, nil
}

// read returns the index as a new process finds it.
func (l *lab) read() *Index {
	x, err := Read(l.t.Context(), l.store, "a", nil)
	if err != nil {
		l.t.Fatal(err)
	}
	return cmp.Or(x, New(l.store, "a"))
}

// step advances the index once, and runs the tasks for which run returns true. It reports whether anything
// was left to do.
func (l *lab) step(run func() bool) (busy bool, err error) {
	ctx, before := l.t.Context(), l.read()
	l.plan.Now = l.plan.Now.Add(maxPause)
	x, err := before.Advance(ctx, l.plan)
	if err != nil {
		return true, err
	}
	tasks, err := l.read().Tasks(ctx)
	for _, t := range tasks {
		if run() {
			l.sorted, err = l.sorted+t.Sorted, errors.Join(err, x.Run(ctx, t, l.idsOf))
		}
	}
	return x != before || len(tasks) > 0, err
}

func (l *lab) settle() *Index {
	l.t.Helper()
	for busy := true; busy; {
		var err error
		if busy, err = l.step(func() bool { return true }); err != nil {
			l.t.Fatal(err)
		}
	}
	return l.read()
}

// check compares all answers of the index with brute force over the blocks that it covers.
func (l *lab) check(x *Index) {
	l.t.Helper()
	ctx, all := l.t.Context(), map[uint64][]Place{12345: nil}
	for b, parts := range l.ids {
		for kind, ids := range parts {
			for i := 0; i < len(ids) && x.Covers(b); i++ {
				h := traceindex.Hash(&ids[i])
				all[h] = append(all[h], Place{h, b, kind == 1})
			}
		}
	}
	// A place that is alone is harmless. It remains when the other blocks of its trace are gone.
	compare := func(what string, got []Place, err error, least int, wanted func([]Place) bool) {
		l.t.Helper()
		byHash := map[uint64][]Place{}
		for _, p := range got {
			if _, live := l.ids[p.Block]; live {
				byHash[p.Hash] = append(byHash[p.Hash], p)
			}
		}
		for h, want := range all {
			has := byHash[h]
			if delete(byHash, h); len(want) < least && len(has) < least {
				continue
			}
			if !wanted(want) {
				want = nil
			}
			if err != nil || len(has) != len(want) || slices.ContainsFunc(want, func(p Place) bool { return !slices.Contains(has, p) }) {
				l.t.Fatalf("%s: %v, want %v: %v", what, has, want, err)
			}
		}
		if len(byHash) > 0 {
			l.t.Fatalf("%s: unknown traces %v", what, byHash)
		}
	}
	every := func([]Place) bool { return true }
	got, err := x.Find(ctx, slices.Sorted(maps.Keys(all)))
	compare("Find", got, err, 1, every)
	for b := range l.ids {
		for kind := 0; kind < 2 && x.Covers(b); kind++ {
			got, err = x.SharedBy(ctx, b, kind == 1)
			compare("SharedBy", got, err, 2, func(in []Place) bool { return slices.Contains(in, Place{in[0].Hash, b, kind == 1}) })
		}
	}
}

func (l *lab) objects() (keys []string) {
	if err := l.store.List(l.t.Context(), "", func(o backend.Object) error { keys = append(keys, o.Key); return nil }); err != nil {
		l.t.Fatal(err)
	}
	return keys
}

// addRandom adds a block with some traces that few other blocks have, and some that nearly all have.
func (l *lab) addRandom(rng *rand.Rand) ulid.ULID {
	some := func(n int) []trace.ID {
		ids := map[trace.ID]bool{}
		for range n {
			ids[traceOf(rng.IntN([]int{3, 300, 300, 1 << 30}[rng.IntN(4)]))] = true
		}
		return slices.Collect(maps.Keys(ids))
	}
	return l.add(some(1+rng.IntN(40)), some(rng.IntN(3)))
}

// TestIndex adds and removes blocks while rounds run, in any order of their tasks. Every version of the index
// must be right about the blocks that it covers.
func TestIndex(t *testing.T) {
	seed := testseed.New(t)
	for n := range uint64(3) {
		rng := rand.New(rand.NewPCG(seed, n))
		l := newLab(t, 4+rng.Uint64N(40))
		for range 120 {
			switch blocks := len(l.plan.Manifest.Blocks); rng.IntN(12) {
			case 0, 1, 2, 3:
				b := l.addRandom(rng)
				l.broken[b] = rng.IntN(15) == 0
			case 4:
				if blocks > 0 {
					l.remove(rng.IntN(blocks))
				}
			case 5:
				if l.check(l.read()); rng.IntN(4) == 0 {
					l.plan.Purge = l.plan.Manifest.Version
				}
			}
			if _, err := l.step(func() bool { return rng.IntN(10) > 0 }); err != nil {
				t.Fatal(err)
			}
		}
		x := l.settle()
		l.check(x)
		for b := range l.ids {
			if x.Covers(b) == l.broken[b] || !x.Tried(b) {
				t.Errorf("block %s: covered %v, unreadable %v", b, x.Covers(b), l.broken[b])
			}
		}
		if err := Delete(t.Context(), l.store, "a"); err != nil || len(l.objects()) > 0 {
			t.Errorf("%v are left: %v", l.objects(), err)
		}
	}
}

// TestPurge checks that the traces of a removed block are in no object afterwards.
func TestPurge(t *testing.T) {
	l, secret := newLab(t, 10), traceOf(7)
	for n := range 6 {
		l.add([]trace.ID{traceOf(100 + n), traceOf(101 + n)}, nil)
		if n%3 == 0 {
			l.add([]trace.ID{secret}, nil)
		}
		l.settle()
	}
	holders := func() (n int) {
		x, objects := l.read(), 1
		for _, table := range x.tables() {
			objects += len(table.Sizes)
			err := x.read(t.Context(), table, interval{0, 1<<64 - 1}, func(page []entry) {
				for _, e := range page {
					if h := traceindex.Hash(&secret); e.position == h || e.value == h {
						n++
					}
				}
			})
			if err != nil {
				t.Fatal(err)
			}
		}
		if len(l.objects()) != objects {
			t.Errorf("the store has %v, but only %d objects are in use", l.objects(), objects)
		}
		return n
	}
	l.remove(5)
	l.remove(1)
	version := l.plan.Manifest.Version
	if x := l.settle(); holders() == 0 || x.HasPurged(version) {
		t.Fatal("the trace is gone without a purge")
	}
	l.plan.Purge = version
	if x := l.settle(); holders() > 0 || !x.HasPurged(version) {
		t.Errorf("%d entries have the trace", holders())
	}
	l.check(l.read())
}

// TestDamage checks that no damaged object gives a wrong answer, and that the next round repairs the keys.
func TestDamage(t *testing.T) {
	ctx, rng, l := t.Context(), rand.New(rand.NewPCG(testseed.New(t), 0)), newLab(t, 1000)
	for range 2 {
		l.add([]trace.ID{traceOf(1), traceOf(2)}, nil)
		l.settle()
	}
	for _, key := range l.objects() {
		sound, _, _ := l.store.Read(ctx, key, "")
		for bit := range 8 * len(sound) {
			bad := slices.Clone(sound)
			bad[bit/8] ^= 1 << (bit % 8)
			if err := l.store.Put(ctx, key, bad); err != nil {
				t.Fatal(err)
			}
			x, err := Read(ctx, l.store, "a", nil)
			if err == nil {
				_, keys := x.Find(ctx, []uint64{1})
				var pairs error
				for b := range l.ids {
					_, err := x.SharedBy(ctx, b, false)
					pairs = errors.Join(pairs, err)
				}
				err = errors.Join(keys, pairs)
			}
			if err == nil {
				t.Fatalf("bit %d of %s is flipped, and nobody notices", bit, key)
			}
		}
		if err := l.store.Put(ctx, key, sound); err != nil {
			t.Fatal(err)
		}
	}
	for _, damage := range []func(key string) error{
		func(key string) error { return l.store.Delete(ctx, key) },
		func(key string) error { return l.store.Put(ctx, key, []byte("short")) },
	} {
		keys := slices.DeleteFunc(l.objects(), func(key string) bool { return !strings.Contains(key, ".keys.") })
		if err := damage(keys[0]); err != nil {
			t.Fatal(err)
		}
		l.addRandom(rng)
		for range 3 {
			_, _ = l.step(func() bool { return true }) // the join fails
		}
		x := l.settle()
		if l.check(x); len(x.Lacking(l.plan.Manifest.Blocks)) > 0 {
			t.Error("the blocks of the damaged segment are not indexed again")
		}
	}
}

// TestWorkFollowsNewTraces keeps the last 100 of 200 blocks. Neither the segments nor the work for a new block
// may grow with the blocks that are kept.
func TestWorkFollowsNewTraces(t *testing.T) {
	const each = 4
	l, most := newLab(t, 1000), 0
	for n := range 200 {
		var ids []trace.ID
		for i := range each {
			ids = append(ids, traceOf(n*each+i))
		}
		if l.add(ids, nil); n >= 100 {
			l.remove(0)
		}
		most = max(most, len(l.settle().Segments))
	}
	if times := l.sorted / (200 * each); times > 10 || most > 20 {
		t.Errorf("each trace was sorted %d times, and there were up to %d segments", times, most)
	}
}

// TestManySplitTraces indexes blocks in which every trace is split, 50 times as many as a task may hold in
// memory. In the soak tier, they are more than package traceindex takes.
func TestManySplitTraces(t *testing.T) {
	fragments := effort.Rounds(t, 100_000, 100_000, 10_000_000)
	const blocks = 50
	each := fragments / blocks
	l := newLab(t, uint64(each))
	for n := range blocks {
		ids := make([]trace.ID, each)
		for i := range ids {
			ids[i] = traceOf((n*each/2 + i) % (fragments / 2))
		}
		l.add(ids, nil)
	}
	x := l.settle()
	if root, err := l.store.Stat(t.Context(), "a/traces/"+rootObject); err != nil || root.Size > 4096 {
		t.Errorf("the root has %d bytes: %v", root.Size, err)
	}
	for _, e := range l.plan.Manifest.Blocks[:3] {
		if places, err := x.SharedBy(t.Context(), e.ID, false); err != nil || len(places) != 2*each {
			t.Errorf("%d places, want %d: %v", len(places), 2*each, err)
		}
	}
}
