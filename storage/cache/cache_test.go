package cache

import (
	"math/rand/v2"
	"testing"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

var (
	texts   = Kind[string]{Name: "texts", Size: func(s string) int64 { return int64(len(s)) }}
	numbers = Kind[*int64]{Name: "numbers", Size: func(n *int64) int64 { return *n }}
)

func keyOf(n int) Key { return Key{Inputs: DigestOf(n)} }

func metricsOf(c *Cache, kind string) [4]float64 {
	s := c.statsOf(kind)
	return [4]float64{testutil.ToFloat64(s.hits), testutil.ToFloat64(s.misses), testutil.ToFloat64(s.evictions), testutil.ToFloat64(s.gauge)}
}

func TestKindsAndTenantsAreApart(t *testing.T) {
	c := New(1<<20, nil)
	texts.Put(c, Key{Tenant: "a"}, "of a")
	if got, ok := texts.Get(c, Key{Tenant: "a"}); got != "of a" || !ok {
		t.Errorf("got %q, %t", got, ok)
	}
	if _, ok := texts.Get(c, Key{Tenant: "b"}); ok {
		t.Error("another tenant has a hit")
	}
	if _, ok := numbers.Get(c, Key{Tenant: "a"}); ok {
		t.Error("another kind has a hit")
	}
	if got, want := metricsOf(c, "texts"), [4]float64{1, 1, 0, entryBytes + 4}; got != want {
		t.Errorf("hits, misses, evictions and bytes are %v, want %v", got, want)
	}
	texts.Put(nil, Key{}, "lost")
	if _, ok := texts.Get(nil, Key{}); ok {
		t.Error("a nil cache has a hit")
	}
}

// TestBudget replaces entries, lets them grow, and offers some that are too large.
func TestBudget(t *testing.T) {
	const budget = 64 << 10
	c, rng := New(budget, nil), rand.New(rand.NewPCG(testseed.New(t), 0))
	for range 20_000 {
		key := keyOf(rng.IntN(200))
		if n, ok := numbers.Get(c, key); ok && rng.IntN(2) == 0 {
			*n += 20
		} else if size := rng.Int64N(1 << rng.IntN(18)); rng.IntN(2) == 0 {
			numbers.Put(c, key, &size)
		} else {
			texts.Put(c, key, string(make([]byte, size)))
		}
		if held := c.Bytes("texts", "numbers"); held > budget || held != c.bytes {
			t.Fatalf("the kinds hold %d bytes and the cache %d, with a budget of %d", held, c.bytes, budget)
		}
	}
}

// TestCyclingThroughTooMuch is the access pattern for which LRU has no hits at all.
func TestCyclingThroughTooMuch(t *testing.T) {
	c := New(1000*entryBytes, nil)
	for n := range 20 * 1100 {
		if _, ok := texts.Get(c, keyOf(n%1100)); !ok {
			texts.Put(c, keyOf(n%1100), "")
		}
	}
	if m := metricsOf(c, "texts"); m[0] < m[1] || m[2] == 0 {
		t.Errorf("hits, misses, evictions and bytes are %v; want more hits than misses", m)
	}
}

func TestDigests(t *testing.T) {
	a, b := DigestOf("a"), DigestOf("b")
	ab, ba := a, b
	ab.Add(b)
	ba.Add(a)
	if ab != ba || ab == a || With(a, b) == With(b, a) {
		t.Error("the digest of a set must ignore order, and that of a pair must not")
	}
}
