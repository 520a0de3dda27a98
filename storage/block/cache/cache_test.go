package cache

import (
	"context"
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// TestCacheKeepsFilters loads filters and indexes into the cache once each, and then reads ten times more
// columns than fit. No filter or index may be evicted, and the cache must stay within its budget.
func TestCacheKeepsFilters(t *testing.T) {
	const budget, size = 4 << 20, 16 << 10
	c, err := New(budget, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	read := 0
	get := func(p Part, n int) {
		key := Key{Tenant: "t", Part: p, A: uint32(n)}
		if _, err := Load(context.Background(), c, key, func() (int, int64, error) { read++; return n, size, nil }); err != nil {
			t.Fatal(err)
		}
	}
	small := func() {
		for n := range budget / 16 / size {
			get(Bloom, n)
			get(Index, n)
		}
	}
	small()
	c.Wait()
	for n := range 10 * budget / size {
		get(Vector, n)
		if n%100 == 0 {
			c.Wait()
		}
	}
	c.Wait()
	read = 0
	small()
	if read != 0 {
		t.Errorf("%d filters and indexes were read again", read)
	}
	st := c.Stats()
	if st.Bytes > budget || st.Bytes < budget/2 {
		t.Errorf("%d bytes are kept of a budget of %d", st.Bytes, budget)
	}
	for _, p := range st.Parts {
		if p.Part == Vector.String() && (p.Bytes == 0 || p.Bytes > budget/2) {
			t.Errorf("columns take %d bytes of %d", p.Bytes, budget)
		}
	}
}
