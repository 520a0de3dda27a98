package read

import (
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"testing"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage/block/blocktest"
	"github.com/clewtrace/clew/storage/block/bloom"
	"github.com/clewtrace/clew/storage/block/cache"
	"github.com/clewtrace/clew/storage/block/formattest"
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/load"
	"github.com/clewtrace/clew/storage/block/meta"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/trace"
)

// lookup is a block whose reads are counted.
type lookup struct {
	t     *testing.T
	cache *cache.Cache
	block *Block
	part  *Part // the normal traces
}

func openLookup(t *testing.T, objects object.Objects, meta *meta.Meta) lookup {
	t.Helper()
	l := lookup{t: t, cache: newTestCache(t, 64<<20)}
	var err error
	if l.block, err = Open(context.Background(), objects, meta, l.cache); err != nil {
		t.Fatal(err)
	}
	l.part, _ = l.block.Part(false)
	return l
}

// ask looks a trace up and returns what was read for it.
func (l *lookup) ask(id trace.ID) (gets, bytes int64, found bool) {
	l.t.Helper()
	var u load.Usage
	_, found, err := l.block.Fragment(load.WithUsage(l.t.Context(), &u), nil, id)
	if err != nil {
		l.t.Fatal(err)
	}
	l.cache.Wait()
	return u.Gets.Load(), u.Bytes.Load(), found
}

// TestLookupReads counts the reads of lookups by ID. A remote block needs a bloom object and a row group
// with its row-group index. A local block needs the filter, the tail, the row-group index and some pages.
func TestLookupReads(t *testing.T) {
	opts := formattest.TestOptions()
	opts.RowGroupRows, opts.PageRows = 1000, 50
	objects, meta := formattest.WriteSet(t, blocktest.RandomSet(t, 43, 800), opts)
	x, err := index.Decode(objects[object.Index])
	if err != nil {
		t.Fatal(err)
	}
	known, unknown := x.Traces.IDs[0], x.Traces.IDs[x.Traces.Normal/2]
	unknown[15]++
	probe, size := int64(meta.Blooms[0].Probe), int64(meta.Blooms[0].Size)
	for _, c := range []struct {
		name string
		from object.Objects
		hit  int64 // requests; 0: any
		miss int64 // bytes
	}{{"store", objects, 2, size}, {"files", blocktest.LocalMemory{Memory: objects}, 0, probe}} {
		cold := openLookup(t, c.from, meta)
		if gets, _, found := cold.ask(known); !found || gets != c.hit && c.hit > 0 {
			t.Errorf("%s: known ID: found %t, %d requests, want %d", c.name, found, gets, c.hit)
		}
		if gets, _, found := cold.ask(known); !found || gets != 0 && c.hit > 0 {
			t.Errorf("%s: again: found %t, %d requests", c.name, found, gets)
		}
		l := openLookup(t, c.from, meta)
		if gets, bytes, found := l.ask(unknown); found || gets != 1 || bytes != c.miss {
			t.Errorf("%s: unknown ID: found %t, %d requests, %d bytes, want 1 of %d", c.name, found, gets, bytes, c.miss)
		}
		if gets, _, found := l.ask(trace.ID{}); found || gets != 0 {
			t.Errorf("%s: ID out of range: found %t, %d requests", c.name, found, gets)
		}
		gets, bytes, found := l.ask(known)
		if !found || gets != c.hit && c.hit > 0 {
			t.Errorf("%s: filter known: found %t, %d requests, want %d", c.name, found, gets, c.hit)
		}
		if data, _ := meta.Object(object.Data); c.hit == 0 && bytes*2 > int64(data.Size) {
			t.Errorf("of a file of %d bytes %d were read", data.Size, bytes)
		}
	}
}

// singleSpans builds traces of one span, each from a different process.
func singleSpans(t testing.TB, ids []trace.ID, outOfWindow func(i int) bool) *columns.Set {
	t.Helper()
	s := columns.New("spans", columns.DefaultOptions())
	for i, id := range ids {
		td := ptrace.NewTraces()
		rs := td.ResourceSpans().AppendEmpty()
		rs.Resource().Attributes().PutStr("service.instance.id", fmt.Sprintf("%x", id[:8]))
		sp := rs.ScopeSpans().AppendEmpty().Spans().AppendEmpty()
		sp.SetTraceID([16]byte(id))
		sp.SetSpanID([8]byte{1})
		at := uint64(blocktest.TestEpoch)
		if outOfWindow(i) {
			at = 1
		}
		sp.SetStartTimestamp(pcommon.Timestamp(at))
		sp.SetEndTimestamp(pcommon.Timestamp(at + 1))
		b, err := (&ptrace.ProtoMarshaler{}).MarshalTraces(td)
		if err == nil {
			_, err = s.Append(b, blocktest.TestEpoch)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	return s
}

// TestLookupBound looks up traces in a block with thousands of processes, whose normal and out-of-window
// traces have the same ID range. Every lookup must take at most two requests, and a true negative of the
// filter only one request of at most 100 kB.
func TestLookupBound(t *testing.T) {
	seed := testseed.New(t)
	rng := rand.New(rand.NewPCG(seed, 0))
	random := func() (id trace.ID) {
		for i := range id {
			id[i] = byte(rng.Uint32())
		}
		return id
	}
	// Half of the IDs are others inverted. The filter takes these for traces of both kinds.
	var ids []trace.ID
	for range effort.Size(t, 3000, 6000) {
		id := random()
		ids = append(ids, id)
		if len(ids)%4 == 1 {
			ids = append(ids, bloom.InvertID(&id))
		}
	}
	opts := formattest.TestOptions()
	opts.RowGroupRows, opts.PageRows = 700, 100
	objects, m := formattest.WriteSet(t, singleSpans(t, ids, func(i int) bool { return i/3%3 == 0 }), opts)
	if len(m.Blooms) != 1 || m.Wild.Traces < 500 {
		t.Fatalf("%d bloom objects, %d traces out of window", len(m.Blooms), m.Wild.Traces)
	}
	b, err := Open(t.Context(), objects, m, nil)
	if err != nil {
		t.Fatal(err)
	}
	f, err := b.Bloom(t.Context(), 0)
	if err != nil {
		t.Fatal(err)
	}
	ask := func(id trace.ID, want bool) {
		t.Helper()
		may := f.Holds(&m.Blooms[0], &id, meta.NormalTraces|meta.OutOfWindowTraces)
		var u load.Usage
		_, found, err := b.Fragment(load.WithUsage(t.Context(), &u), nil, id)
		if err != nil || found != want || u.Gets.Load() > 2 || may == 0 && (u.Gets.Load() > 1 || u.Bytes.Load() > bloom.MaxBytes) {
			t.Fatalf("trace %s: found %t, want %t; %d requests, %d bytes; %v", id, found, want, u.Gets.Load(), u.Bytes.Load(), err)
		}
	}
	both := 0
	for i := range ids {
		if f.Holds(&m.Blooms[0], &ids[i], meta.NormalTraces|meta.OutOfWindowTraces) == meta.NormalTraces|meta.OutOfWindowTraces {
			both++
		} else if i%10 > 0 {
			continue
		}
		ask(ids[i], true)
	}
	wrong := 0
	for n := 0; wrong < 30; n++ {
		id := random()
		if f.Holds(&m.Blooms[0], &id, meta.NormalTraces|meta.OutOfWindowTraces) != 0 {
			wrong++
		} else if n > 100 {
			continue
		}
		ask(id, false)
	}
	if both < 500 {
		t.Errorf("the filter takes %d traces for both kinds", both)
	}
}

// TestFalsePositives looks up absent traces with a cold cache. Per 1,000 lookups, the filters give about
// one false positive for each kind of trace. Every other lookup must take one request of at most 100 kB.
func TestFalsePositives(t *testing.T) {
	rng := rand.New(rand.NewPCG(47, 0)) // always the same: a filter may be good or bad by chance
	random := func() (id trace.ID) {
		binary.LittleEndian.PutUint64(id[:], rng.Uint64())
		binary.LittleEndian.PutUint64(id[8:], rng.Uint64())
		return id
	}
	ids := make([]trace.ID, 2000)
	for i := range ids {
		ids[i] = random()
	}
	opts := formattest.TestOptions()
	opts.RowGroupRows = 500
	strange := effort.Size(t, 50_000, 100_000)
	for kinds, outOfWindow := range []func(int) bool{func(int) bool { return false }, func(i int) bool { return i%2 == 0 }} {
		objects, m := formattest.WriteSet(t, singleSpans(t, ids, outOfWindow), opts)
		b, err := Open(t.Context(), objects, m, nil)
		if err != nil {
			t.Fatal(err)
		}
		wrong := 0
		for range strange {
			var u load.Usage
			id := random()
			_, found, err := b.Fragment(load.WithUsage(t.Context(), &u), nil, id)
			gets, bytes := u.Gets.Load(), u.Bytes.Load()
			if err != nil || found || gets > 2 || gets < 2 && bytes > 100_000 {
				t.Fatalf("trace %s: found %t, %d requests, %d bytes, %v", id, found, gets, bytes, err)
			}
			if gets == 2 {
				wrong++
			}
		}
		rate := 1000 * float64(wrong) / float64(strange)
		t.Logf("%d kinds of traces: rows are read for %.2f of 1,000 strange IDs", kinds+1, rate)
		if want := float64(kinds + 1); rate > 1.3*want || rate < want/1.5 {
			t.Errorf("%d kinds of traces: rows are read for %.2f of 1,000 strange IDs: want about %v", kinds+1, rate, want)
		}
	}
}

// TestLookupLargeTrace looks up a trace that spans many row groups. They must be read with one request and
// cached separately.
func TestLookupLargeTrace(t *testing.T) {
	s := blocktest.RandomSet(t, 44, 30)
	opts := formattest.TestOptions()
	opts.RowGroupRows, opts.PageRows = 1, 1
	objects, meta := formattest.WriteSet(t, s, opts)
	x, err := index.Decode(objects[object.Index])
	if err != nil {
		t.Fatal(err)
	}
	l, most := openLookup(t, objects, meta), 0
	for n, id := range x.Traces.IDs[:x.Traces.Normal] {
		rows := int(x.Traces.FirstRow[n+1] - x.Traces.FirstRow[n])
		if most = max(most, rows); rows < 5 {
			continue
		}
		l = openLookup(t, objects, meta)
		if gets, _, found := l.ask(id); !found || gets != 2 {
			t.Errorf("trace of %d spans: found %t, %d requests, want 2", rows, found, gets)
		}
		if gets, _, found := l.ask(id); !found || gets != 0 {
			t.Errorf("trace of %d spans: again: found %t, %d requests", rows, found, gets)
		}
	}
	if most < 5 {
		t.Errorf("no trace has more than %d spans", most)
	}
}

// TestBloomBytes checks that bloom objects cover fewer traces when they would exceed the size limit.
func TestBloomBytes(t *testing.T) {
	opts := formattest.TestOptions()
	opts.RowGroupRows, opts.ShardTraces = 20, 400
	set := blocktest.RandomSet(t, 45, 800)
	for _, most := range []int{700, 1500, 0}[:effort.Size(t, 1, 3)] {
		opts.BloomBytes = most
		_, m := formattest.WriteSet(t, set, opts)
		traces := uint64(0)
		for _, b := range m.Blooms {
			traces += b.Traces
			if b.Traces > 400 || most > 0 && b.Size > uint64(most) {
				t.Errorf("an object of %d bytes and %d traces, want %d", b.Size, b.Traces, most)
			}
		}
		if traces != m.Traces || most == 0 && len(m.Blooms) != 2 {
			t.Errorf("%d objects of %d traces, want %d", len(m.Blooms), traces, m.Traces)
		}
	}
}
