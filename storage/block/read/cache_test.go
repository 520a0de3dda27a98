package read

import (
	"context"
	"testing"
)

// TestCacheKeepsFilters loads filters and indexes into the cache once each, and then reads ten times more
// columns than fit. No filter or index may be evicted, and the cache must stay within its budget.
func TestCacheKeepsFilters(t *testing.T) {
	const budget, size = 4 << 20, 16 << 10
	c := newTestCache(t, budget)
	read := 0
	get := func(p part, n int) {
		key := cacheKey{tenant: "t", part: p, a: uint32(n)}
		if _, err := load(context.Background(), c, key, func() (int, int64, error) { read++; return n, size, nil }); err != nil {
			t.Fatal(err)
		}
	}
	small := func() {
		for n := range budget / 16 / size {
			get(partBloom, n)
			get(partIndex, n)
		}
	}
	small()
	c.Wait()
	for n := range 10 * budget / size {
		get(partVector, n)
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
		if p.Part == partVector.String() && (p.Bytes == 0 || p.Bytes > budget/2) {
			t.Errorf("columns take %d bytes of %d", p.Bytes, budget)
		}
	}
}
