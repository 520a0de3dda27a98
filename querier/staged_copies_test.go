package querier_test

import (
	"context"
	"math/rand/v2"
	"sync/atomic"
	"testing"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// stagedParts are blocks that an ingester has, and no list yet.
type stagedParts struct {
	parts   []storage.Source
	fetched *atomic.Int64 // traces
}

func (s stagedParts) Recent(context.Context, tenant.ID, uint64) (r storage.Recent, newer uint64) {
	for _, p := range s.parts {
		r.Sources = append(r.Sources, stagedPart{p.(storage.Scanner), s.fetched})
	}
	return r, 0
}

type stagedPart struct {
	storage.Scanner
	fetched *atomic.Int64
}

func (p stagedPart) Fragment(ctx context.Context, dst []byte, id trace.ID) ([]byte, bool, error) {
	p.fetched.Add(1)
	return p.Scanner.Fragment(ctx, dst, id)
}

// TestCopiesInStagedBlocks counts spans that are in a block of the list and in two of an ingester,
// as after that was killed. To compare them fetches each trace, which is done once.
func TestCopiesInStagedBlocks(t *testing.T) {
	const each = 60
	rng := rand.New(rand.NewPCG(1, 1))
	spans := make([]*oSpan, 2*each)
	for i := range spans {
		spans[i] = &oSpan{trace: [16]byte{0: byte(i), 15: 1}, id: [8]byte{7: 1}, service: "a", name: "get", start: base + uint64(i%7), end: base + 10}
	}
	listed, local, staged := newMemoryBlocks(nil), newMemoryBlocks(nil), stagedParts{fetched: new(atomic.Int64)}
	listed.write(t, rng, setOf(t, encode(t, spans[:each])))
	for _, from := range []int{each / 2, each} {
		b, err := local.Open(tenant.Single, local.writeGroups(t, rng, setOf(t, encode(t, spans[from:from+each])), each/3, 0))
		if err != nil {
			t.Fatal(err)
		}
		part, _ := b.Part(false)
		staged.parts = append(staged.parts, part)
	}
	q := newQuerier(overGRPC(t, staged, nil), listed)
	for n := range 3 {
		m, err := q.QueryMetrics(t.Context(), tenant.Single, &traceql.MetricsRequest{Query: parse(t, `{ } | count_over_time()`), Start: base - 1, End: base + 1e9, Instant: true})
		if err != nil || !m.Complete() {
			t.Fatal(m, err)
		}
		if got := int(m.Series[0].Points[0].Value); got != len(spans) {
			t.Errorf("query %d: %d spans, want %d", n, got, len(spans))
		}
		if fetched := staged.fetched.Swap(0); (fetched > 0) != (n == 0) {
			t.Errorf("query %d fetches %d traces; want some for the first alone", n, fetched)
		}
	}
}
