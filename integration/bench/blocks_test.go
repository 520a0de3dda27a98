package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/internal/loadgen"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/s3"
	"github.com/clewtrace/clew/storage/backend/s3test"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
)

// Blocks of the load's traffic, for benchmarks of reading.
//
//	CLEW_BENCH_SPANS   spans in all, default 60,000
//	CLEW_BENCH_BLOCK   spans of a block, default a third of them
//	CLEW_BENCH_MERGED  merge them all, if it is set
//	CLEW_BENCH_S3      read them from an S3 server on this machine, if it is set
//	CLEW_BENCH_BLOCKS  folder where they are kept and found again

// blockFixture is a folder of blocks and what is known of their spans.
type blockFixture struct {
	dir    string
	store  backend.Store // with a copy, if there is one
	Spans  int64
	Traces []fixtureTrace
	Rare   []string
	Longest,
	Absent map[string]time.Duration
}

type fixtureTrace struct {
	ID    [16]byte
	Spans int
	Start uint64
}

func envInt(name string, value int64) int64 {
	if v, err := strconv.ParseInt(os.Getenv(name), 10, 64); err == nil {
		return v
	}
	return value
}

var fixture struct {
	sync.Mutex
	made *blockFixture
	dir  string
}

func TestMain(m *testing.M) {
	code := m.Run()
	if fixture.dir != "" {
		os.RemoveAll(fixture.dir)
	}
	os.Exit(code)
}

// openFixture makes the blocks if they are not there yet.
func openFixture(t testing.TB) *blockFixture {
	t.Helper()
	fixture.Lock()
	defer fixture.Unlock()
	if fixture.made != nil {
		return fixture.made
	}
	spans := envInt("CLEW_BENCH_SPANS", 60_000)
	perBlock := envInt("CLEW_BENCH_BLOCK", spans/3)
	dir := os.Getenv("CLEW_BENCH_BLOCKS")
	if dir == "" {
		var err error
		if dir, err = os.MkdirTemp("", "clew-blocks-"); err != nil {
			t.Fatal(err)
		}
		fixture.dir = dir
	}
	merged := os.Getenv("CLEW_BENCH_MERGED") != ""
	dir = filepath.Join(dir, fmt.Sprintf("%d-%d", spans, perBlock))
	if merged {
		dir += "-merged"
	}
	known := filepath.Join(dir, "known.json")
	s := &blockFixture{dir: dir}
	if b, err := os.ReadFile(known); err == nil {
		if err := json.Unmarshal(b, s); err != nil {
			t.Fatal(err)
		}
		fixture.made = s
		return s
	}
	s.make(t, spans, perBlock)
	if merged {
		s.merge(t)
	}
	b, err := json.Marshal(s)
	if err == nil {
		err = os.WriteFile(known, b, 0o644)
	}
	if err != nil {
		t.Fatal(err)
	}
	fixture.made = s
	return s
}

func (s *blockFixture) make(t testing.TB, spans, perBlock int64) {
	t.Helper()
	cfg := loadgen.DefaultConfig()
	cfg.Spans = spans
	tr := newKnownSpans()
	cfg.Watch = tr.watch
	g, err := loadgen.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	var set *columns.Set
	blocks := 0
	write := func() {
		if set == nil || set.Len() == 0 {
			return
		}
		set.Seal()
		id := ulid.ULID{14: byte((blocks + 1) >> 8), 15: byte(blocks + 1)}
		dir := filepath.Join(s.dir, id.String())
		if err := os.MkdirAll(dir, 0o755); err != nil {
			t.Fatal(err)
		}
		if _, err := block.Write(context.Background(), folder(dir), set, set.Order(), block.WriteOptions{ID: id, Tenant: tenant.Single, ClusterID: "bench"}); err != nil {
			t.Fatal(err)
		}
		blocks++
		set = nil
	}
	for {
		r, ok := g.Next(nil)
		if !ok {
			break
		}
		if set == nil {
			set = columns.New(fmt.Sprint("set ", blocks), columns.DefaultOptions())
		}
		if _, err := set.Append(r.Body, uint64(r.Clock)); err != nil {
			t.Fatal(err)
		}
		if int64(set.Len()) >= perBlock {
			write()
		}
	}
	write()
	tr.endTrace()
	s.Spans, s.Rare, s.Longest = g.Stats().Spans, tr.rareUsers(), tr.Longest
	for _, k := range tr.Traces {
		s.Traces = append(s.Traces, fixtureTrace{k.ID, k.Spans, k.Start})
	}
	slices.SortFunc(s.Traces, func(a, b fixtureTrace) int { return slices.Compare(a.ID[:], b.ID[:]) })
}

// merge puts one block in the place of all.
func (s *blockFixture) merge(t testing.TB) {
	t.Helper()
	o := s.openFiles(t)
	defer o.close()
	var inputs []*block.Block
	for _, e := range o.list.Blocks {
		b, err := o.Open(tenant.Single, e)
		if err != nil {
			t.Fatal(err)
		}
		inputs = append(inputs, b)
	}
	id := ulid.ULID{13: 1}
	dir := filepath.Join(s.dir, id.String())
	if err := os.MkdirAll(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	next := func() (ulid.ULID, block.Output, error) { return id, folder(dir), nil }
	if _, err := block.Merge(context.Background(), inputs, next, block.MergeOptions{Tenant: tenant.Single, ClusterID: "bench", Level: 1}); err != nil {
		t.Fatal(err)
	}
	for _, e := range o.list.Blocks {
		if err := os.RemoveAll(filepath.Join(s.dir, e.ID.String())); err != nil {
			t.Fatal(err)
		}
	}
}

// folder is block.Output and block.Objects over files of one folder.
type folder string

type objectFile struct{ *os.File }

func (d folder) Create(name string) (block.OutputObject, error) {
	f, err := os.Create(filepath.Join(string(d), name))
	return objectFile{f}, err
}

// openFolder keeps its files open.
type openFolder struct {
	dir   string
	mu    sync.Mutex
	files map[string]*os.File
}

func (d *openFolder) file(name string) (*os.File, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if f := d.files[name]; f != nil {
		return f, nil
	}
	f, err := os.Open(filepath.Join(d.dir, name))
	if err != nil {
		return nil, err
	}
	if d.files == nil {
		d.files = map[string]*os.File{}
	}
	d.files[name] = f
	return f, nil
}

func (d *openFolder) ReadRange(_ context.Context, object string, off, length int64) ([]byte, error) {
	f, err := d.file(object)
	if err != nil {
		return nil, err
	}
	b := make([]byte, length)
	_, err = f.ReadAt(b, off)
	return b, err
}

// Local implements block.LocalObjects.
func (d *openFolder) Local() bool { return true }

func (d *openFolder) close() error {
	var errs []error
	for _, f := range d.files {
		errs = append(errs, f.Close())
	}
	return errors.Join(errs...)
}

// opened is a fixture as a process sees it that was just started.
type opened struct {
	list    manifest.State
	bytes   uint64
	objects func(ulid.ULID) block.Objects
	cache   *block.Cache
	ends    []func() error
}

func (s *blockFixture) open(t testing.TB) *opened {
	t.Helper()
	o := s.openFiles(t)
	if os.Getenv("CLEW_BENCH_S3") != "" {
		store := s.bucket(t)
		o.objects = func(id ulid.ULID) block.Objects { return backend.BlockObjects(store, tenant.Single, id) }
	}
	return o
}

func (s *blockFixture) openFiles(t testing.TB) *opened {
	t.Helper()
	o := &opened{}
	var err error
	if o.cache, err = block.NewCache(block.DefaultCacheBytes, nil); err != nil {
		t.Fatal(err)
	}
	entries, err := os.ReadDir(s.dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries { // in the order of IDs
		if !e.IsDir() || strings.HasPrefix(e.Name(), ".") {
			continue
		}
		b, err := os.ReadFile(filepath.Join(s.dir, e.Name(), block.MetaObject))
		if err != nil {
			t.Fatal(err)
		}
		m, err := block.ParseMeta(b)
		if err != nil {
			t.Fatal(err)
		}
		o.list.Blocks = append(o.list.Blocks, manifest.NewEntry(m, time.Time{}))
		o.bytes += o.list.Blocks[len(o.list.Blocks)-1].Bytes()
	}
	folders := map[ulid.ULID]*openFolder{}
	for _, e := range o.list.Blocks {
		f := &openFolder{dir: filepath.Join(s.dir, e.ID.String())}
		folders[e.ID] = f
		o.ends = append(o.ends, f.close)
	}
	o.objects = func(id ulid.ULID) block.Objects { return folders[id] }
	return o
}

// bucket copies the fixture to an S3 server once.
func (s *blockFixture) bucket(t testing.TB) backend.Store {
	t.Helper()
	if s.store != nil {
		return s.store
	}
	store, err := s3.Open(s3test.Start(t).Config(), "", nil)
	if err != nil {
		t.Fatal(err)
	}
	files, err := filepath.Glob(filepath.Join(s.dir, "*", "*"))
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range files {
		b, err := os.ReadFile(f)
		if err != nil {
			t.Fatal(err)
		}
		id, err := ulid.ParseStrict(filepath.Base(filepath.Dir(f)))
		if err != nil {
			t.Fatal(err)
		}
		w, err := store.Create(t.Context(), backend.BlockPrefix(tenant.Single, id)+filepath.Base(f))
		if err == nil {
			_, err = w.Write(b)
		}
		if err == nil {
			err = w.Commit()
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	s.store = store
	return store
}

func (o *opened) close() {
	for _, end := range o.ends {
		end()
	}
	o.cache.Close()
}

// View and Open implement querier.Blocks.
func (o *opened) View(context.Context, tenant.ID, uint64) (*manifest.State, error) {
	return &o.list, nil
}

func (o *opened) Open(id tenant.ID, e *manifest.Entry) (*block.Block, error) {
	return block.Open(context.Background(), o.objects(e.ID), e.Meta(id), o.cache)
}

// Recent implements querier.Recent.
func (o *opened) Recent(context.Context, tenant.ID, uint64) (r storage.Recent, newer uint64) {
	return r, 0
}
