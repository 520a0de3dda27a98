package querier_test

import (
	"bytes"
	"context"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/block/blocktest"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/crossblock/duplicates"
	"github.com/clewtrace/clew/storage/crossblock/traceindex"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/redaction"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

func newQuerier(recent querier.Recent, blocks querier.Blocks) *querier.Querier {
	cfg := querier.DefaultConfig()
	cfg.MaxMetricsRange, cfg.MaxBy = 100*365*24*time.Hour, 100
	return querier.New(cfg, recent, blocks, querier.Options{ProgressEvery: time.Nanosecond})
}

// objects holds the objects of a block in memory.
type objects struct {
	refuse atomic.Pointer[func() bool] // decides for each read whether it fails

	data   map[string]*bytes.Buffer
	local  bool
	cached func(off, length int64) bool // reports what is in the disk cache; nil means no disk cache
	fail   atomic.Bool                  // reads fail
	gone   atomic.Bool                  // there are no objects
	hang   atomic.Bool                  // reads wait for the end of their context
	read   func()                       // called before each read, if it is there
	wait   func(context.Context)        // like read; the read fails if its context has ended meanwhile
	// What was read.
	gets, bytes atomic.Int64
}

type objectWriter struct{ *bytes.Buffer }

func (objectWriter) Sync() error  { return nil }
func (objectWriter) Close() error { return nil }

func (o *objects) Create(name string) (block.OutputObject, error) {
	o.data[name] = new(bytes.Buffer)
	return objectWriter{o.data[name]}, nil
}

func (o *objects) ReadRange(ctx context.Context, name string, off, length int64) ([]byte, error) {
	if o.read != nil {
		o.read()
	}
	if o.wait != nil {
		if o.wait(ctx); ctx.Err() != nil {
			return nil, fmt.Errorf("read %s: %w", name, ctx.Err())
		}
	}
	if o.hang.Load() {
		<-ctx.Done()
		return nil, fmt.Errorf("read %s: %w", name, ctx.Err())
	}
	if o.gone.Load() {
		return nil, fmt.Errorf("read %s: %w", name, fs.ErrNotExist)
	}
	b := o.data[name].Bytes()
	if refuse := o.refuse.Load(); o.fail.Load() || refuse != nil && (*refuse)() || off < 0 || length < 0 || off+length > int64(len(b)) {
		return nil, fmt.Errorf("%s: cannot read %d+%d", name, off, length)
	}
	o.gets.Add(1)
	o.bytes.Add(length)
	return b[off : off+length], nil
}

// ReadRanges reads local blocks into reused buffers, as for files.
func (o *objects) ReadRanges(ctx context.Context, name string, ranges []block.Range) error {
	for _, r := range ranges {
		b, err := o.ReadRange(ctx, name, r.Off, int64(len(r.Into)))
		if err != nil {
			return err
		}
		copy(r.Into, b)
	}
	return nil
}

// cachedObjects are remote objects with a disk cache.
type cachedObjects struct{ *objects }

func (o cachedObjects) Cached(_ context.Context, _ string, off, length int64) bool {
	return o.cached(off, length)
}

func (o *objects) Local() bool { return o.local }

// memoryBlocks is a Blocks over in-memory blocks. Its state changes as a manifest does, and blocks are
// opened from its entries.
type memoryBlocks struct {
	cache *block.Cache
	read  func() // the read hook for new blocks

	table       atomic.Pointer[traceindex.Table] // nil: none
	copies      atomic.Pointer[duplicates.Table]
	copiesStore backendtest.Memory
	segments    segmentedIndex
	notes       notes          // nil means that corrections are not used
	redactions  redaction.List // what merges apply

	mu    sync.Mutex
	state *manifest.State // its Blocks are replaced, never written to
	files map[ulid.ULID]*objects
}

func newMemoryBlocks(cache *block.Cache) *memoryBlocks {
	return &memoryBlocks{cache: cache, state: new(manifest.State), files: map[ulid.ULID]*objects{}}
}

func (s *memoryBlocks) View(_ context.Context, id tenant.ID, _ uint64) (*manifest.State, error) {
	if id != tenant.Single {
		return new(manifest.State), nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.state, nil
}

func (s *memoryBlocks) Open(id tenant.ID, e *manifest.Entry) (*block.Block, error) {
	if o := s.objects(e.ID); o != nil && o.cached != nil {
		return block.Open(context.Background(), cachedObjects{o}, e.Meta(id), s.cache)
	}
	return block.Open(context.Background(), s.objects(e.ID), e.Meta(id), s.cache)
}

func (s *memoryBlocks) objects(id ulid.ULID) *objects {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.files[id]
}

func (s *memoryBlocks) list() []*manifest.Entry {
	v, _ := s.View(context.Background(), tenant.Single, 0)
	return v.Blocks
}

// create makes the objects of a new block.
func (s *memoryBlocks) create(rng *rand.Rand) (ulid.ULID, *objects) {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := len(s.files) + 1 // the trace index reserves 0 for no block
	id := ulid.ULID{14: byte(n >> 8), 15: byte(n)}
	s.files[id] = &objects{data: map[string]*bytes.Buffer{}, local: rng.IntN(2) == 0, read: s.read}
	if n%3 > 0 { // makes successive answers inconsistent, as when parts come and go
		s.files[id].cached = func(off, length int64) bool { return (off+length)%5 > 0 }
	}
	return id, s.files[id]
}

// replace makes a new version of the manifest.
func (s *memoryBlocks) replace(old []*manifest.Entry, metas ...*block.Meta) []*manifest.Entry {
	defer s.manifestChanged()
	s.mu.Lock()
	defer s.mu.Unlock()
	next := *s.state
	next.Version++
	next.Blocks = slices.DeleteFunc(slices.Clone(next.Blocks), func(e *manifest.Entry) bool { return slices.Contains(old, e) })
	var added []*manifest.Entry
	for _, m := range metas {
		added = append(added, manifest.NewEntry(m, time.Unix(0, 0)))
	}
	next.Blocks = append(next.Blocks, added...)
	slices.SortFunc(next.Blocks, func(a, b *manifest.Entry) int { return bytes.Compare(a.ID[:], b.ID[:]) })
	s.state = &next
	return added
}

// write seals live columns and adds them to the manifest as a block with tiny row groups.
func (s *memoryBlocks) write(t testing.TB, rng *rand.Rand, set *columns.Set) *manifest.Entry {
	t.Helper()
	return s.writeGroups(t, rng, set, 1+rng.IntN(20), 1+rng.IntN(10))
}

// writeGroups is write with the given rows per row group and page; 0 means the default.
func (s *memoryBlocks) writeGroups(t testing.TB, rng *rand.Rand, set *columns.Set, group, page int) *manifest.Entry {
	t.Helper()
	set.Seal()
	id, o := s.create(rng)
	m, err := block.Write(t.Context(), o, set, set.Order(), block.WriteOptions{ID: id, Tenant: tenant.Single, ClusterID: "c",
		RowGroupRows: group, PageRows: page})
	if err != nil {
		t.Fatal(err)
	}
	return s.replace(nil, m)[0]
}

// writeEarlier adds some pushes as a block with the rows and trees of 0.6.0.
func (s *memoryBlocks) writeEarlier(t testing.TB, rng *rand.Rand, pushes ...[]byte) *manifest.Entry {
	t.Helper()
	set, order := blocktest.AssembledEarlier(t, base, pushes...)
	id, o := s.create(rng)
	opts := block.WriteOptions{ID: id, Tenant: tenant.Single, ClusterID: "c"}
	if len(order.Rows) < 1000 {
		opts.RowGroupRows, opts.PageRows = 1+rng.IntN(20), 1+rng.IntN(10)
	}
	m, err := block.Write(t.Context(), o, set, order, opts)
	if err != nil {
		t.Fatal(err)
	}
	m.Assembly = 0
	return s.replace(nil, m)[0]
}

// merge replaces some blocks by one block, or by several that divide the traces by ID. It deletes the
// objects of the inputs.
func (s *memoryBlocks) merge(t testing.TB, rng *rand.Rand) {
	list := slices.Clone(s.list())
	if len(list) == 0 {
		return
	}
	rng.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
	list = list[:1+rng.IntN(len(list))]
	var inputs []*block.Block
	for _, e := range list {
		b, err := s.Open(tenant.Single, e)
		if err != nil {
			t.Error(err)
			return
		}
		inputs = append(inputs, b)
	}
	next := func() (ulid.ULID, block.Output, error) {
		id, o := s.create(rng)
		return id, o, nil
	}
	m, err := block.Merge(context.Background(), inputs, next, block.MergeOptions{Tenant: tenant.Single, ClusterID: "c", Level: 1, MaxRows: uint64(rng.IntN(30)), Redactions: s.redactions})
	if err != nil {
		t.Error(err)
		return
	}
	s.replace(list, m.Blocks...)
	for _, e := range list {
		s.objects(e.ID).gone.Store(true)
	}
}

// buildTraceTable builds the trace index and the duplicates table for the current blocks.
func (s *memoryBlocks) buildTraceTable(t testing.TB) *backendtest.Memory {
	t.Helper()
	store := new(backendtest.Memory)
	var blocks []*block.Block
	for _, e := range s.list() {
		b, err := s.Open(tenant.Single, e)
		if err != nil {
			t.Fatal(err)
		}
		blocks = append(blocks, b)
	}
	if _, err := traceindex.Build(t.Context(), store, tenant.Single, blocks); err != nil {
		t.Fatal(err)
	}
	s.table.Store(traceindex.New(store, nil).Of(t.Context(), tenant.Single))
	if segmentEvery > 0 {
		s.addSegment(tenant.Single, s.list())
	}
	s.updateDuplicateIndex(t)
	return store
}

// updateDuplicateIndex compares the blocks that were added since the last call.
func (s *memoryBlocks) updateDuplicateIndex(t testing.TB) {
	t.Helper()
	u := duplicates.Update{Store: &s.copiesStore, Tenant: tenant.Single, List: s.list(), Time: time.Hour, Open: func(e *manifest.Entry) (*block.Block, error) {
		return block.Open(t.Context(), s.objects(e.ID), e.Meta(tenant.Single), nil)
	}}
	for range 2 { // the second round uses the table as read back from the store
		done, err := u.Run(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		s.copies.Store(done.Table)
	}
}

func (s *memoryBlocks) DuplicateIndex(_ context.Context, id tenant.ID, _ []*manifest.Entry) *duplicates.Table {
	if id != tenant.Single {
		return nil
	}
	return s.copies.Load()
}

// TraceIndex implements the method of blocklist.List.
func (s *memoryBlocks) TraceIndex(_ context.Context, id tenant.ID) *traceindex.Table {
	if id != tenant.Single {
		return nil
	}
	return s.table.Load()
}

// markDeleted adds a tombstone.
func (s *memoryBlocks) markDeleted(ids ...trace.ID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	next := *s.state
	next.Version++
	next.Tombstones = append(slices.Clip(next.Tombstones), manifest.Tombstone{Seq: uint64(len(next.Tombstones) + 1), Traces: ids})
	s.state = &next
}

func parse(t testing.TB, text string) *traceql.Query {
	t.Helper()
	query, err := traceql.Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	return query
}
