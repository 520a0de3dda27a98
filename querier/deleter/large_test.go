package deleter

import (
	"encoding/binary"
	"io"
	"runtime"
	"testing"
	"time"

	"github.com/oklog/ulid/v2"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/search"
	"github.com/clewtrace/clew/storage/backend/local"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/blocklist"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/storagetest/effort"
)

// oneSpanTraces returns OTLP with the traces [from, to). Every eleventh is named keep, and the others drop.
func oneSpanTraces(from, to int) []byte {
	field := func(b []byte, num protowire.Number, value []byte) []byte {
		return protowire.AppendBytes(protowire.AppendTag(b, num, protowire.BytesType), value)
	}
	var spans, s []byte
	for n := from; n < to; n++ {
		id, name := traceID(n), "drop"
		if n%11 == 0 {
			name = "keep"
		}
		s = field(field(field(s[:0], 1, id[:]), 2, id[:8]), 5, []byte(name))
		for _, num := range []protowire.Number{7, 8} {
			s = binary.LittleEndian.AppendUint64(protowire.AppendTag(s, num, protowire.Fixed64Type), at(n%3000))
		}
		spans = field(spans, 2, s)
	}
	return field(nil, 1, field(nil, 2, spans))
}

func heapInUse() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.GC() // empties the pools
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// TestManyMatches deletes ten million traces by query, with a restart half-way, and checks that the
// memory stays bounded. Ten million IDs alone would take 160 MB.
func TestManyMatches(t *testing.T) {
	effort.Require(t, effort.Soak)
	matches := 10_000_000
	const perBlock = 220_000
	ctx, store, l := t.Context(), must(local.Open(vfs.OS{}, t.TempDir())), newLab(t)
	defer store.Close()
	lists := must(manifest.Open(store, manifest.Options{}))
	blocks, total := blocklist.New(store, lists, blocklist.Options{}), matches/10*11
	for from := 0; from < total; from += perBlock {
		set := columns.New("test", columns.DefaultOptions())
		for n := from; n < min(from+perBlock, total); n += 11_000 {
			must(set.Append(oneSpanTraces(n, min(n+11_000, total)), 0))
		}
		set.Seal()
		begun := must(blocks.BeginBlock(ctx, acme))
		must(blocks.Add(ctx, must(blocks.Build(ctx, store, set, block.WriteOptions{Tenant: acme})), begun))
	}
	r := byQuery(`{ name = "drop" }`)
	r.ID, r.Tenant = ulid.Make(), acme
	l.check(deletion.Create(ctx, store, &r))

	idle, most, began := heapInUse(), int64(0), time.Now()
	var p *process
	var byQuarter [4]int64 // the most memory while each quarter of the spans was searched
	for _, crashes := range []bool{true, false} {
		p = l.start(nil)
		cfg := querier.DefaultConfig()
		cfg.Concurrency = 2
		p.o.Store, p.o.Manifests, p.q = store, lists, querier.New(cfg, p, blocks, querier.Options{})
		p.afterRound = func(round *search.Round) {
			used, quarter := heapInUse()-idle, min(3, 4*(round.Spans-round.SpansLeft)/round.Spans)
			byQuarter[quarter] = max(byQuarter[quarter], used)
			if most = max(most, used); crashes && round.SpansLeft < round.Spans/2 {
				p.o.Store = l.store.Client(func(string, string, func() error) error { return io.ErrClosedPipe })
			}
		}
		if err := p.job(r.ID).attempt(ctx); (err != nil) != crashes {
			t.Fatalf("crashes %v: %v", crashes, err)
		}
	}
	got, took := must(deletion.Get(ctx, store, acme, r.ID)), time.Since(began)
	if got.State != deletion.Purging || got.Match.Traces != total-total/11 || most > 64<<20 {
		t.Errorf("%s with %d traces, want %d; the heap grew by %d MiB", got.State, got.Match.Traces, total-total/11, most>>20)
	}
	// The buffer for one run of IDs is full within the first quarter, if there are enough matches.
	if growth := byQuarter[3] - byQuarter[0]; matches >= 8<<20 && growth > int64(matches)*3/4*4 {
		t.Errorf("the heap grew by more than 4 bytes for each match: %d bytes by quarter", byQuarter)
	}
	t.Logf("bytes by quarter of the search: %d", byQuarter)
	began = time.Now()
	if n := l.spanCount(p); int(n) != total/11 || l.stored(p, 110) != 10 {
		t.Errorf("%v spans are left, want %d", n, total/11)
	}
	t.Logf("%d traces in %d runs: matched in %s with %d MiB between rounds; the first query took %s and left %d MiB in caches",
		got.Match.Traces, len(got.Traces.Runs), took.Round(time.Second), most>>20, time.Since(began).Round(time.Second), (heapInUse()-idle)>>20)
}
