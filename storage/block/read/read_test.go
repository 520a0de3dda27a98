package read

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"

	"go.uber.org/goleak"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/blocktest"
	"github.com/clewtrace/clew/storage/block/cache"
	"github.com/clewtrace/clew/storage/block/load"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/trace"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func newTestCache(t testing.TB, bytes int64) *cache.Cache {
	t.Helper()
	c, err := cache.New(bytes, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

func TestFragmentRoundTrip(t *testing.T) {
	ctx := context.Background()
	for seed := range uint64(effort.Size(t, 1, 3)) {
		s := blocktest.RandomSet(t, seed, effort.Rounds(t, 15, 100, 300))
		for _, promote := range []float64{0.01, 2} {
			f := newFixture(t, s, 400, 64, promote)
			for _, kept := range []*cache.Cache{nil, newTestCache(t, 64<<20)} {
				n := 0
				blocktest.EachPart(t, s, f.parts(t, kept), func(live, block storage.Source) {
					for i := range uint32(s.NumTraces()) {
						id := s.TraceAt(i).ID
						want, wantFound, _ := live.Fragment(ctx, nil, id)
						got, found, err := block.Fragment(ctx, []byte("x"), id)
						if err != nil || found != wantFound || got[0] != 'x' {
							t.Fatalf("trace %s: found %t, want %t, %v", id, found, wantFound, err)
						}
						if w, g := blocktest.SpanBodies(t, want), blocktest.SpanBodies(t, got[1:]); !slices.Equal(w, g) {
							t.Fatalf("trace %s: %d spans, want %d, or they differ", id, len(g), len(w))
						}
						if found {
							n++
						}
					}
					if _, found, err := block.Fragment(ctx, nil, trace.ID{9}); found || err != nil {
						t.Errorf("unknown trace: %t, %v", found, err)
					}
				})
				if n != s.NumTraces() {
					t.Errorf("%d of %d traces found", n, s.NumTraces())
				}
			}
		}
	}
}

func TestSearchAgainstLive(t *testing.T) {
	ctx := context.Background()
	r := rand.New(rand.NewPCG(11, 12))
	hits := 0
	for seed := range uint64(4) {
		s := blocktest.RandomSet(t, 100+seed, effort.Size(t, 30, 400))
		f := newFixture(t, s, []int{100, 300, 1000, 100000}[seed], 50, []float64{0.005, 0.03, 2, 0.1}[seed])
		kept := newTestCache(t, 64<<20)
		parts := f.parts(t, kept)
		for range effort.Rounds(t, 60, 150, 600) {
			q := blocktest.RandomQuery(r)
			blocktest.EachPart(t, s, parts, func(live, block storage.Source) {
				want, err := live.Search(ctx, &q)
				if err != nil {
					t.Fatal(err)
				}
				got, err := block.Search(ctx, &q)
				if err != nil {
					t.Fatalf("%+v: %v", q, err)
				}
				type key struct {
					id    trace.ID
					start uint64
				}
				set := func(ms []storage.Match) map[key]bool {
					m := map[key]bool{}
					for _, x := range ms {
						m[key{x.ID, x.Start}] = true
					}
					return m
				}
				if len(got) != len(want) || !reflect.DeepEqual(set(got), set(want)) {
					t.Fatalf("%s: %+v: %d matches, want %d", block.Name(), q, len(got), len(want))
				}
				hits += len(got)
				checkNewest(t, block, q, got, 1+r.IntN(20))
			})
		}
	}
	if hits == 0 {
		t.Error("no query matched anything")
	}
}

// checkNewest requests n matches and checks that they are the newest.
func checkNewest(t *testing.T, s storage.Source, q storage.Query, all []storage.Match, n int) {
	t.Helper()
	q.Newest = n
	got, err := s.Search(context.Background(), &q)
	if err != nil || len(got) != min(n, len(all)) {
		t.Fatalf("%+v: %d matches of %d, %v", q, len(got), len(all), err)
	}
	starts := func(ms []storage.Match) (out []uint64) {
		for _, m := range ms {
			out = append(out, m.Start)
		}
		slices.Sort(out)
		return out
	}
	if want := starts(all); !slices.Equal(starts(got), want[len(want)-len(got):]) {
		t.Fatalf("%+v: not the newest of %d", q, len(all))
	}
}

func TestSummariesLocateOperations(t *testing.T) {
	ctx := context.Background()
	s := blocktest.RandomSet(t, 7, effort.Size(t, 30, 300))
	f := newFixture(t, s, 300, 50, 0.05)
	var ids []trace.ID
	for i := range uint32(s.NumTraces()) {
		ids = append(ids, s.TraceAt(i).ID)
	}
	ids = append(ids, trace.ID{}, trace.ID{255, 255, 255, 255, 255, 255, 255, 255, 255})
	sorted := slices.Clone(ids)
	slices.SortFunc(sorted, func(a, b trace.ID) int { return bytes.Compare(a[:], b[:]) })
	for _, ids := range [][]trace.ID{ids, sorted} {
		blocktest.EachPart(t, s, f.parts(t, nil), func(live, block storage.Source) {
			want, _ := live.Locate(ctx, ids)
			got, err := block.Locate(ctx, ids)
			if err != nil {
				t.Fatal(err)
			}
			var lo, bo []uint32
			for i := range ids {
				if got[i].Found != want[i].Found || got[i].Start != want[i].Start {
					t.Fatalf("%s: %+v, want %+v", ids[i], got[i], want[i])
				}
				if got[i].Found {
					lo, bo = append(lo, want[i].Ordinal), append(bo, got[i].Ordinal)
				}
			}
			w, _ := live.Summaries(ctx, lo)
			g, err := block.Summaries(ctx, bo)
			if err != nil || !reflect.DeepEqual(g, w) {
				t.Fatalf("summaries differ: %v", err)
			}
			bounds, _ := block.Bounds()
			for _, sum := range g {
				if sum.Start < bounds.MinStart || sum.Start > bounds.MaxTraceStart || sum.End > bounds.MaxEnd {
					t.Errorf("trace %s lies outside the bounds", sum.ID)
				}
			}
		})
	}
	ops := func(parts []storage.Source) map[string]bool {
		m := map[string]bool{}
		for _, p := range parts {
			if err := p.Operations(ctx, func(s, n string, k uint8) { m[fmt.Sprint(s, n, k)] = true }); err != nil {
				t.Fatal(err)
			}
		}
		return m
	}
	live := s.Parts()
	if w, g := ops(live[:]), ops(f.parts(t, nil)); !reflect.DeepEqual(w, g) {
		t.Errorf("%d operations, want %d", len(g), len(w))
	}
}

// TestDamagedData flips bits throughout data.parquet. Each read must return either the original data or an
// error that names the location.
func TestDamagedData(t *testing.T) {
	ctx := context.Background()
	s := blocktest.RandomSet(t, 21, 60)
	f := newFixture(t, s, 200, 50, 0.05)
	good := f.objects[object.Data]
	defer func() { f.objects[object.Data] = good }()
	q := storage.Query{Operation: "op-3", Tags: []storage.Tag{{Key: "a", Value: "1"}}}
	answer := func() (string, error) {
		var out strings.Builder
		for _, p := range f.parts(t, nil) {
			ms, err := p.Search(ctx, &q)
			if err != nil {
				return "", err
			}
			fmt.Fprint(&out, ms)
			for i := range uint32(s.NumTraces()) {
				b, _, err := p.Fragment(ctx, nil, s.TraceAt(i).ID)
				if err != nil {
					return "", err
				}
				out.Write(b)
			}
		}
		return out.String(), nil
	}
	want, err := answer()
	if err != nil {
		t.Fatal(err)
	}
	r := rand.New(rand.NewPCG(1, 9))
	failed, rounds := 0, effort.Rounds(t, 16, 80, 200)
	for range rounds {
		bad := bytes.Clone(good)
		bad[r.IntN(len(bad))] ^= 1 << r.IntN(8)
		f.objects[object.Data] = bad
		got, err := answer()
		switch {
		case err == nil && got != want:
			t.Fatal("a silent wrong answer")
		case err != nil:
			failed++
			if !errors.Is(err, object.ErrCorrupt) || !strings.Contains(err.Error(), "data.parquet: row group ") || !strings.Contains(err.Error(), ", column ") {
				t.Fatal(err)
			}
		}
	}
	if failed < rounds/2 {
		t.Errorf("%d of %d flips were noticed", failed, rounds)
	}
}

func TestConcurrentUse(t *testing.T) {
	s := blocktest.RandomSet(t, 31, effort.Size(t, 30, 200))
	f := newFixture(t, s, 200, 50, 0.05)
	parts := f.parts(t, newTestCache(t, 200<<10)) // too small: loads and evictions all the time
	var wg sync.WaitGroup
	for w := range 8 {
		wg.Go(func() {
			r := rand.New(rand.NewPCG(uint64(w), 3))
			for range effort.Size(t, 30, 60) {
				p := parts[r.IntN(len(parts))]
				ctx, cancel := context.WithCancel(context.Background())
				if r.IntN(4) == 0 {
					go cancel()
				}
				q := blocktest.RandomQuery(r)
				if _, err := p.Search(ctx, &q); err != nil && !errors.Is(err, context.Canceled) {
					t.Error(err)
				}
				if _, _, err := p.Fragment(ctx, nil, s.TraceAt(r.Uint32N(uint32(s.NumTraces()))).ID); err != nil && !errors.Is(err, context.Canceled) {
					t.Error(err)
				}
				cancel()
			}
		})
	}
	wg.Wait()
}

func TestUsage(t *testing.T) {
	s := blocktest.RandomSet(t, 41, effort.Size(t, 30, 200))
	f := newFixture(t, s, 1<<20, 50, 0.05)
	kept := newTestCache(t, 64<<20)
	p := f.parts(t, kept)[0]
	id := f.index.Traces.IDs[0]
	for i, want := range []int64{2, 0} { // cold for the bloom object and the row group, warm none
		var u load.Usage
		if _, found, err := p.Fragment(load.WithUsage(context.Background(), &u), nil, id); err != nil || !found {
			t.Fatal(found, err)
		}
		if u.Gets.Load() != want {
			t.Errorf("reading %d: %d requests, want %d", i, u.Gets.Load(), want)
		}
		kept.Wait()
	}
}
