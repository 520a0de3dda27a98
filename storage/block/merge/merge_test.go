package merge

import (
	"context"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/blocktest"
	"github.com/clewtrace/clew/storage/block/cache"
	"github.com/clewtrace/clew/storage/block/formattest"
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/inspect"
	"github.com/clewtrace/clew/storage/block/meta"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/block/read"
	"github.com/clewtrace/clew/storage/block/write"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/trace"
	"github.com/clewtrace/clew/storage/trace/tracetest"
)

// merged is a merge into memory.
type merged struct {
	*Merged
	objects []blocktest.Memory
}

func (m *merged) open(t testing.TB, i int, c *cache.Cache) *read.Block {
	t.Helper()
	b, err := read.Open(context.Background(), m.objects[i], m.Blocks[i], c)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func mergeBlocks(t testing.TB, inputs []*read.Block, o Options) *merged {
	t.Helper()
	ctx := context.Background()
	out := new(merged)
	next := func() (ulid.ULID, object.Output, error) {
		out.objects = append(out.objects, blocktest.Memory{})
		n := len(out.objects)
		return ulid.ULID{9, byte(n >> 8), byte(n)}, &blocktest.MemoryOutput{Objects: out.objects[n-1]}, nil
	}
	o.Tenant, o.ClusterID = "tenant", "cluster"
	var err error
	if out.Merged, err = Merge(ctx, inputs, next, o); err != nil {
		t.Fatal(err)
	}
	for i, m := range out.Blocks {
		if errs := inspect.Check(ctx, out.objects[i], m); len(errs) > 0 {
			t.Fatalf("output %d: %v", i, errs)
		}
	}
	n := -1
	if err := out.Verify(ctx, func(*meta.Meta) (*read.Block, error) { n++; return out.open(t, n, nil), nil }); err != nil {
		t.Fatal(err)
	}
	return out
}

// mergeCase is random requests in random blocks, and all of them in one Set.
type mergeCase struct {
	rng    *rand.Rand
	all    *columns.Set
	inputs []*read.Block
	// objects of the inputs; local says which stand for local files.
	objects []blocktest.Memory
	local   []bool
	spans   uint64 // in the inputs
	want    map[[32]byte]int
	rows    int // distinct spans that were taken
}

var mergeRules = []write.Promotion{write.DefaultPromotion(), {MaxColumns: 1000, MinShare: 1e-9}, {MaxColumns: 3, MinShare: 0.0001}, {MinShare: 2}}

func newMergeCase(t testing.TB, seed uint64) *mergeCase {
	t.Helper()
	return mergeCaseOf(t, seed, false)
}

// mergeCaseOf is newMergeCase, with differing copies of spans if copies is set and the seed is odd.
func mergeCaseOf(t testing.TB, seed uint64, copies bool) *mergeCase {
	t.Helper()
	rng := rand.New(rand.NewPCG(seed, 77))
	c := &mergeCase{rng: rng, all: columns.New("all", columns.DefaultOptions()), want: map[[32]byte]int{}}
	var requests [][]byte
	if seed%2 == 0 {
		requests = blocktest.RandomRequests(t, seed, 1+rng.IntN(120))
	} else {
		gen := tracetest.New(rng, tracetest.Config{Traces: 1 + rng.IntN(40), Now: blocktest.TestEpoch, Copies: copies})
		for range 3 + rng.IntN(60) {
			requests = append(requests, gen.Request())
		}
	}
	sets := make([]*columns.Set, 1+rng.IntN(6))
	for i := range sets {
		sets[i] = columns.New("input", columns.DefaultOptions())
	}
	for _, b := range requests {
		for _, s := range append([]*columns.Set{c.all, sets[rng.IntN(len(sets))]}, sets[:rng.IntN(12)/10]...) {
			if _, err := s.Append(b, blocktest.RandomArrival); err != nil {
				t.Fatal(err)
			}
		}
		if err := tracetest.Identities(c.want, b); err != nil {
			t.Fatal(err)
		}
	}
	c.all.Seal()
	c.rows = len(c.all.Order().Rows)
	for i, s := range sets {
		if s.Len() == 0 {
			continue
		}
		opts := formattest.TestOptions()
		opts.ID, opts.Promotion = ulid.ULID{byte(i)}, mergeRules[rng.IntN(len(mergeRules))]
		opts.RowGroupRows, opts.PageRows = 1+rng.IntN(400), 1+rng.IntN(100)
		objects, m := formattest.WriteSet(t, s, opts)
		if (int(seed)+i)%3 == 0 {
			m.Assembly = 0 // as after 0.6.0 has written the manifest
		}
		local := rng.IntN(2) == 0
		c.inputs, c.spans = append(c.inputs, openMemory(t, objects, m, local)), c.spans+m.Rows
		c.objects, c.local = append(c.objects, objects), append(c.local, local)
	}
	return c
}

// openMemory opens an in-memory block as either local or remote.
func openMemory(t testing.TB, objects blocktest.Memory, m *meta.Meta, local bool) *read.Block {
	t.Helper()
	var o object.Objects = objects
	if local {
		o = blocktest.LocalMemory{Memory: objects}
	}
	b, err := read.Open(context.Background(), o, m, nil)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// options are those of a merge into one block.
func (c *mergeCase) options(t testing.TB) Options {
	return Options{Scratch: []string{"", t.TempDir(), "/no/such/folder"}[c.rng.IntN(3)], Promotion: mergeRules[c.rng.IntN(len(mergeRules))], rowGroupRows: 1 + c.rng.IntN(300), pageRows: 1 + c.rng.IntN(90), shardTraces: 1 + c.rng.IntN(50), idleBytes: 1 << c.rng.IntN(27)}
}

// TestMerge merges random blocks and compares the result with the same spans in memory and with a block
// written directly from them.
func TestMerge(t *testing.T) {
	for seed := range uint64(effort.Rounds(t, 6, 20, 60)) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			c := mergeCaseOf(t, seed, seed%4 == 1)
			o := c.options(t)
			m := mergeBlocks(t, c.inputs, o)
			if len(m.Blocks) != 1 || m.InputSpans != c.spans || m.Spans != uint64(c.rows) {
				t.Fatalf("%d blocks, %d spans read, %d written; want 1, %d, %d", len(m.Blocks), m.InputSpans, m.Spans, c.spans, c.rows)
			}
			opts := formattest.TestOptions()
			opts.Promotion = o.Promotion
			objects, _ := formattest.WriteSet(t, c.all, opts)
			x := sameStatistics(t, m.objects[0], objects)
			if seed%2 == 0 { // of the others, equal spans are not always the same bytes
				formattest.CheckParquet(t, c.all, m.objects[0][object.Data], x)
			}
			sameAnswers(t, c, m.open(t, 0, mergeCache(t, 64<<20)))
		})
	}
}

// sameStatistics compares two indexes, except for their columns and pages, and returns the first.
func sameStatistics(t *testing.T, merged, written blocktest.Memory) *index.Index {
	t.Helper()
	var x [2]*index.Index
	for i, objects := range []blocktest.Memory{merged, written} {
		var err error
		if x[i], err = index.Decode(objects[object.Index]); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct {
		name      string
		got, want any
	}{
		{"operations", x[0].Operations, x[1].Operations}, {"edges", x[0].Edges, x[1].Edges}, {"half-edges", x[0].HalfEdges, x[1].HalfEdges},
		{"links", x[0].Linked, x[1].Linked}, {"names", x[0].Names, x[1].Names}, {"trace IDs", x[0].Traces.IDs, x[1].Traces.IDs},
		{"rows of traces", x[0].Traces.FirstRow, x[1].Traces.FirstRow}, {"roots", x[0].Traces.Root, x[1].Traces.Root},
		{"starts", x[0].Traces.Start, x[1].Traces.Start}, {"ends", x[0].Traces.End, x[1].Traces.End}, {"orphans", x[0].Traces.Orphans, x[1].Traces.Orphans},
		{"services", servicesOf(&x[0].Traces), servicesOf(&x[1].Traces)}, {"normal traces", x[0].Traces.Normal, x[1].Traces.Normal}, {"resources", len(x[0].Tables.Resources), len(x[1].Tables.Resources)},
	} {
		if !reflect.DeepEqual(c.got, c.want) {
			t.Errorf("%s differ: %.300s, want %.300s", c.name, fmt.Sprintf("%+v", c.got), fmt.Sprintf("%+v", c.want))
		}
	}
	return x[0]
}

// servicesOf lists services and root of each trace by name.
func servicesOf(t *index.TraceTable) (out []string) {
	for i := range t.IDs {
		s := fmt.Sprint(t.Root[i])
		if t.Root[i] != index.NoRow {
			s += t.Strings[t.RootService[i]] + t.Strings[t.RootName[i]]
		}
		for _, c := range t.Services[t.SvcFirst[i]:t.SvcFirst[i+1]] {
			s += fmt.Sprint(t.Strings[c.Service], c.Spans, c.Errors)
		}
		out = append(out, s)
	}
	return out
}

// sameAnswers compares what a block answers with what live columns do.
func sameAnswers(t *testing.T, c *mergeCase, b *read.Block) {
	t.Helper()
	ctx := context.Background()
	parts, err := b.Parts(ctx)
	if err != nil {
		t.Fatal(err)
	}
	found := 0
	blocktest.EachPart(t, c.all, parts, func(live, block storage.Source) {
		ids, _, err := block.(*read.Part).TraceIDs(ctx)
		if err != nil {
			t.Fatal(err)
		}
		found += len(ids)
		for _, id := range ids {
			want, ok, _ := live.Fragment(ctx, nil, id)
			got, _, err := block.Fragment(ctx, nil, id)
			if err != nil || !ok {
				t.Fatalf("trace %s: in memory: %t; %v", id, ok, err)
			}
			if w, g := blocktest.SpanBodies(t, want), blocktest.SpanBodies(t, got); !slices.Equal(w, g) {
				t.Fatalf("trace %s: %d spans, want %d, or they differ", id, len(g), len(w))
			}
		}
		for range 25 {
			q := blocktest.RandomQuery(c.rng)
			want, _ := live.Search(ctx, &q)
			got, err := block.Search(ctx, &q)
			if err != nil || !slices.Equal(blocktest.MatchIDs(got), blocktest.MatchIDs(want)) {
				t.Fatalf("%+v: %d matches, want %d: %v", q, len(got), len(want), err)
			}
		}
	})
	if found != c.all.NumTraces() {
		t.Errorf("%d of %d traces", found, c.all.NumTraces())
	}
}

// TestMergeOutputs merges into several blocks while hiding some traces. Every remaining span must be in
// the outputs exactly once, and no trace may be in two outputs.
func TestMergeOutputs(t *testing.T) {
	ctx := context.Background()
	hidden, outputs := uint64(0), 0
	for seed := range uint64(effort.Rounds(t, 5, 16, 40)) {
		c := newMergeCase(t, seed)
		hide := func(id *trace.ID) bool { return seed%3 == 0 && id[15]%4 == 1 }
		o := c.options(t)
		o.Hidden, o.MaxRows = hide, uint64(1+c.rng.IntN(300))
		m := mergeBlocks(t, c.inputs, o)
		got, traces := map[[32]byte]int{}, map[trace.ID]bool{}
		for i := range m.Blocks {
			parts, err := m.open(t, i, nil).Parts(ctx)
			if err != nil {
				t.Fatal(err)
			}
			for _, p := range parts {
				ids, _, err := p.(*read.Part).TraceIDs(ctx)
				if err != nil {
					t.Fatal(err)
				}
				for _, id := range ids {
					if hide(&id) || traces[id] {
						t.Fatalf("seed %d: trace %s is hidden (%t), or there twice", seed, id, hide(&id))
					}
					traces[id] = true
					raw, _, err := p.Fragment(ctx, nil, id)
					if err == nil {
						err = tracetest.Identities(got, raw)
					}
					if err != nil {
						t.Fatal(err)
					}
				}
			}
		}
		for id, n := range got {
			if n != 1 || c.want[id] == 0 {
				t.Fatalf("seed %d: a span is there %d times; %d went in", seed, n, c.want[id])
			}
		}
		if m.InputSpans != c.spans || m.Hidden == 0 && len(got) != c.rows || len(traces)+int(m.HiddenTraces) != c.all.NumTraces() {
			t.Fatalf("seed %d: %d spans, want %d; %d read, want %d", seed, len(got), c.rows, m.InputSpans, c.spans)
		}
		hidden, outputs = hidden+m.Hidden, outputs+len(m.Blocks)
	}
	if hidden == 0 || outputs < 20 {
		t.Errorf("%d spans hidden, %d outputs: want more", hidden, outputs)
	}
}

func mergeCache(t testing.TB, bytes int64) *cache.Cache {
	t.Helper()
	c, err := cache.New(bytes, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}
