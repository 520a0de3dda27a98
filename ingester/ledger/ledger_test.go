package ledger

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"
	"uuid"

	"github.com/clewtrace/clew/ingester/wal"
	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

func named(name string) portion.Identity { return portion.Identity{Name: name} }

var (
	self = named("f1")
	ofO0 = portion.Stream{Tenant: "a", Boot: uuid.UUID{1}, Builder: named("o0")}
)

func only(seqs ...uint64) (out block.Intervals) {
	for _, s := range seqs {
		out.Add(s, s)
	}
	return out
}

func id(seq uint64) portion.ID { return portion.ID{Stream: ofO0, Seq: seq} }

// TestArrivals repeats a portion at each stage of its life.
func TestArrivals(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l := New(self)
		a, first := l.Arrive(id(1))
		if !first {
			t.Fatal("the first is not the first")
		}
		again := make(chan error)
		go func() {
			b, first := l.Arrive(id(1))
			r, err := b.Wait(t.Context())
			if first || r.Builds {
				err = fmt.Errorf("first %t, %+v, %w", first, r, err)
			}
			again <- err
		}()
		synctest.Wait()
		if b, l := l.Has(ofO0, only(1)); len(b)+len(l) > 0 {
			t.Errorf("a portion that is not durable counts: %v, %v", b, l)
		}
		select {
		case err := <-again:
			t.Fatalf("answered before the first: %v", err)
		default:
		}
		l.FinishKept(a, []portion.Identity{self, named("f2")}, 7, 100)
		if err := <-again; err != nil {
			t.Error(err)
		}
		k, a, first := l.Promote(id(1))
		if !first || k.At != 7 {
			t.Fatalf("promote: %+v, %t", k, first)
		}
		if b, kept := l.Has(ofO0, only(1)); len(b) > 0 || len(kept) != 1 {
			t.Errorf("a role counts before it is durable: %v, %v", b, kept)
		}
		l.Fail(a, errors.New("disk full"))
		if _, a, first = l.Promote(id(1)); !first {
			t.Error("a role cannot be taken after it could not")
		}
		l.FinishBuilder(a, map[string]int{"odd": 1})
		if a, first := l.Arrive(id(1)); first {
			t.Error("a built portion arrives")
		} else if r, err := a.Wait(t.Context()); !r.Builds || err != nil {
			t.Errorf("built: %+v, %v", r, err)
		}
		if _, a, _ := l.Promote(id(2)); a != nil {
			t.Error("an unknown portion is promoted")
		}
		l.Drop(ofO0, only(1))
		if len(l.tenants) != 0 {
			t.Errorf("left when all is gone: %+v", l.tenants)
		}
	})
}

// TestGaps checks when a follower may omit a portion (R12), for each set of owners that a query asks and
// each possible builder.
func TestGaps(t *testing.T) { testwait.Bubble(t, testGaps) }

func testGaps(t *testing.T) {
	owners := []portion.Identity{ofO0.Builder, self, named("f2")}
	for by := -1; by < len(owners); by++ {
		if by == 1 {
			continue // itself
		}
		l := New(self)
		l.AddKept(id(1), owners[1:], 1, 1)
		g := l.Groups(true, 0)[0]
		l.SetBuilder(&g, g.Seqs, by)
		time.Sleep(maxAnswerDelay - 1)
		if gaps := l.Gaps("a", func(o portion.Identity) bool { return by >= 0 && o == owners[by] }, 0); len(gaps) == 0 {
			t.Errorf("silent before %d has said for long that it builds", by)
		}
		time.Sleep(time.Nanosecond)
		for asks := range 4 {
			asked := func(o portion.Identity) bool {
				return o == owners[0] && asks&1 > 0 || o == owners[2] && asks&2 > 0
			}
			silent := asks == 3 || by >= 0 && asked(owners[by])
			if gaps := l.Gaps("a", asked, 0); (len(gaps) == 0) != silent {
				t.Errorf("built by %d, asked %b: gaps %+v", by, asks, gaps)
			}
		}
		l.TakeOver(ofO0, g.Seqs)
		if gaps := l.Gaps("a", func(portion.Identity) bool { return true }, 0); len(gaps) != 1 || gaps[0].Rank != 0 {
			t.Errorf("taken over, and not read yet: gaps %+v", gaps)
		}
		l.AddBuilding(ofO0, g.Seqs)
		if gaps := l.Gaps("a", func(portion.Identity) bool { return false }, 0); len(gaps) != 0 {
			t.Errorf("in live columns: gaps %+v", gaps)
		}
	}
}

// TestSecondFollower checks that the second follower omits a portion that the first must serve, because
// the first had it before the query asked.
func TestSecondFollower(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		first, l := named("f2"), New(self)
		l.AddKept(id(1), []portion.Identity{first, self}, 1, 1)
		g := l.Groups(true, 0)[0]
		l.SetEarlierFollower(&g, g.Seqs, 1)
		time.Sleep(5 * time.Second)
		for _, c := range []struct {
			asked  bool
			since  time.Duration
			silent bool
		}{{true, 0, true}, {true, 3 * time.Second, true}, {true, 4 * time.Second, false}, {false, 0, false}} {
			if gaps := l.Gaps("a", func(o portion.Identity) bool { return o == first && c.asked }, c.since); (len(gaps) == 0) != c.silent {
				t.Errorf("%+v: gaps %+v", c, gaps)
			}
		}
	})
}

// TestLedger applies random operations to a ledger, and compares it with a model that has one state per
// portion.
func TestLedger(t *testing.T) {
	seed := testseed.New(t)
	testwait.Bubble(t, func(t *testing.T) {
		for round := range 200 {
			rng := rand.New(rand.NewPCG(seed, uint64(round)))
			l, state := New(self), map[uint64]string{}
			where := map[uint64]wal.Position{}
			for range 300 {
				var seqs block.Intervals
				from := 1 + rng.Uint64N(40)
				seqs.Add(from, from+rng.Uint64N(8))
				each := func(fn func(seq uint64)) {
					for _, v := range seqs {
						for s := v.From; s <= v.To; s++ {
							fn(s)
						}
					}
				}
				switch rng.IntN(6) {
				case 0, 1:
					seq, at := from, wal.Position(1+rng.Uint64N(1000))
					followers := []portion.Identity{self, named(fmt.Sprint("f", 2+rng.IntN(2)))}
					if isNew := l.AddKept(id(seq), followers, at, 1); isNew != (state[seq] == "") {
						t.Fatalf("round %d: portion %d was %q, new %t", round, seq, state[seq], isNew)
					} else if isNew {
						state[seq], where[seq] = "kept", at
					}
				case 2:
					l.AddBuilding(ofO0, seqs)
					each(func(s uint64) { state[s] = "built" })
				case 3:
					l.TakeOver(ofO0, seqs)
					each(func(s uint64) {
						if state[s] == "kept" {
							state[s] = "taken"
						}
					})
				case 4:
					for _, k := range l.Drop(ofO0, seqs) {
						if state[k.Seq] != "kept" && state[k.Seq] != "taken" || where[k.Seq] != k.At {
							t.Fatalf("round %d: dropped %+v, which was %q at %d", round, k, state[k.Seq], where[k.Seq])
						}
					}
					each(func(s uint64) { delete(state, s) })
				case 5:
					l.Abort(ofO0, seqs)
					each(func(s uint64) {
						if state[s] == "kept" {
							delete(state, s)
						}
					})
				}
				building, logged := l.Has(ofO0, block.Intervals{{From: 1, To: 100}})
				var records []uint64
				for _, k := range l.Undecoded(ofO0, block.Intervals{{From: 1, To: 100}}) {
					records = append(records, k.Seq)
				}
				for s := uint64(1); s <= 50; s++ {
					want := state[s]
					if building.Contains(s) != (want == "built" || want == "taken") || logged.Contains(s) != (want == "kept") ||
						slices.Contains(records, s) != (want == "kept" || want == "taken") {
						t.Fatalf("round %d: portion %d should be %q: builds %v, keeps %v, records %v", round, s, want, building, logged, records)
					}
				}
			}
		}
	})
}

// TestSettled checks that Groups includes new portions, but marks only old ones as settled.
func TestSettled(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l := New(self)
		l.AddKept(id(1), []portion.Identity{self}, 1, 1)
		time.Sleep(3 * time.Second)
		l.AddKept(id(2), []portion.Identity{self}, 2, 1)
		g := l.Groups(false, 2*time.Second)
		if len(g) != 1 || g[0].Rank != 1 || g[0].Seqs.Count() != 2 || !slices.Equal(g[0].Settled, only(1)) {
			t.Errorf("got %+v", g)
		}
		l.SetBuilder(&g[0], only(1), 0)
		if g := l.Groups(false, 0); len(g) != 1 || !slices.Equal(g[0].Seqs, only(2)) {
			t.Errorf("asked again: %+v", g)
		}
		if g := l.Groups(true, 0); len(g) != 1 || g[0].Seqs.Count() != 2 {
			t.Errorf("reviewed: %+v", g)
		}
	})
}
