package blocklist_test

import (
	"errors"
	"strings"
	"syscall"
	"testing"
	"time"
	"uuid"

	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/local"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/blocklist"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/crossblock/corrections"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
	"github.com/clewtrace/clew/storage/versions"
)

var stream = block.Coverage{Boot: uuid.UUID{1}, Builder: "i", Incarnation: uuid.UUID{2}}

func covers(from, to uint64) []block.Coverage {
	c := stream
	c.Intervals.Add(from, to)
	return []block.Coverage{c}
}

// oneSpan is a sealed Set with one span.
func oneSpan(t *testing.T) *columns.Set {
	t.Helper()
	set := columns.New("test", columns.DefaultOptions())
	span := append([]byte{1<<3 | 2, 16}, make([]byte, 16)...)
	span[2] = 7
	span = append(span, 2<<3|2, 8, 1, 2, 3, 4, 5, 6, 7, 8)
	wrap := func(num byte, b []byte) []byte { return append([]byte{num<<3 | 2, byte(len(b))}, b...) }
	if res, err := set.Append(wrap(1, wrap(2, wrap(2, span))), 0); err != nil || res.Spans != 1 {
		t.Fatal(res, err)
	}
	set.Seal()
	return set
}

func open(t *testing.T, fs vfs.FS) (*blocklist.List, backend.Store) {
	t.Helper()
	store, err := local.Open(fs, "data/store")
	if err != nil {
		t.Fatal(err)
	}
	return list(t, store), store
}

func list(t *testing.T, store backend.Store) *blocklist.List {
	t.Helper()
	lists, err := manifest.Open(store, manifest.Options{})
	if err != nil {
		t.Fatal(err)
	}
	return blocklist.New(store, lists, blocklist.Options{})
}

// write builds a block of one span in the store and adds it.
func write(t *testing.T, l *blocklist.List, id tenant.ID, coverage []block.Coverage) (uint64, error) {
	opened, err := l.BeginBlock(t.Context(), id)
	if err != nil {
		return 0, err
	}
	m, err := l.Build(t.Context(), l.Store(), oneSpan(t), block.WriteOptions{Tenant: id, Coverage: coverage})
	if err != nil {
		return 0, err
	}
	return l.Add(t.Context(), m, opened)
}

func view(t *testing.T, l *blocklist.List, id tenant.ID) *manifest.State {
	t.Helper()
	s, err := l.View(t.Context(), id, 0)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestWriteAndOpenAgain(t *testing.T) {
	fs := vfs.NewMemory()
	l, store := open(t, fs)
	pinned := view(t, l, "LOCK") // any name that a tenant may have
	last := uint64(0)
	for n := range uint64(3) {
		version, err := write(t, l, "LOCK", covers(1+10*n, 5+10*n))
		if err != nil || version <= last {
			t.Fatalf("block %d: version %d after %d, %v", n, version, last, err)
		}
		last = version
	}
	if pinned.Version != 0 || len(pinned.Blocks) != 0 {
		t.Errorf("a view changed: %+v", pinned)
	}
	if err := store.Close(); err != nil {
		t.Fatal(err)
	}
	l, _ = open(t, fs)
	v := view(t, l, "LOCK")
	if len(v.Blocks) != 3 || v.Version != last {
		t.Errorf("opened again: %+v", v)
	}
	for _, e := range v.Blocks {
		b, err := l.Open("LOCK", e)
		if err != nil {
			t.Fatal(err)
		}
		parts, err := b.Parts(t.Context())
		if err != nil || len(parts) != 1 {
			t.Fatalf("%d parts: %v", len(parts), err)
		}
		if _, found, err := parts[0].Fragment(t.Context(), nil, trace.ID{7}); !found || err != nil {
			t.Errorf("block %s: found %t, %v", e.ID, found, err)
		}
	}
	other := stream
	other.Boot = uuid.UUID{9}
	for _, c := range []struct {
		id   tenant.ID
		of   *block.Coverage
		seq  uint64
		want bool
	}{
		{"LOCK", &stream, 1, true}, {"LOCK", &stream, 25, true}, {"LOCK", &stream, 6, false}, {"LOCK", &stream, 0, false},
		{"LOCK", &other, 1, false}, {"other", &stream, 1, false},
	} {
		s, err := l.Since(t.Context(), c.id, time.Now())
		if got := s.Covered(c.of, c.seq); err != nil || got != c.want {
			t.Errorf("portion %d of %s of tenant %s: covered %v, %v", c.seq, c.of.Boot, c.id, got, err)
		}
	}
	if n := len(view(t, l, "other").Blocks); n != 0 {
		t.Errorf("another tenant has %d blocks", n)
	}
}

// TestFailuresLeaveTheList fails each disk operation in turn. Every block in the manifest must be complete
// afterwards, and a retry must succeed.
func TestFailuresLeaveTheList(t *testing.T) {
	for n, done := 1, false; !done; n++ {
		count, op := 0, ""
		mem := vfs.NewMemory()
		fs := &vfs.Faulty{FS: mem, Hook: func(o, _ string) (int, error) {
			if count++; count == n {
				op = o
				return 3, syscall.EIO
			}
			return 0, nil
		}}
		store, err := local.Open(fs, "data/store")
		if err != nil {
			continue
		}
		l := list(t, store)
		if _, err := write(t, l, "a", covers(1, 2)); err == nil {
			if done = op == ""; done && n < 15 {
				t.Fatalf("only %d operations were tried", n)
			}
		} else if !errors.Is(err, syscall.EIO) {
			t.Errorf("operation %d (%s): %v does not say why", n, op, err)
		}
		if err := store.Close(); err != nil {
			t.Fatal(err)
		}
		again, _ := open(t, mem)
		before := len(view(t, again, "a").Blocks) // the outcome of a failure is unknown
		if _, err := write(t, again, "a", covers(1, 2)); err != nil {
			t.Errorf("operation %d (%s): tried again: %v", n, op, err)
		}
		v := view(t, again, "a")
		if len(v.Blocks) != 1 || before > 1 {
			t.Errorf("operation %d (%s): %d blocks, then %d; want one", n, op, before, len(v.Blocks))
		}
		for _, e := range v.Blocks {
			if b, err := again.Open("a", e); err != nil {
				t.Error(err)
			} else if _, err := b.Verify(t.Context()); err != nil {
				t.Errorf("operation %d (%s): %v", n, op, err)
			}
		}
	}
}

// TestUpload copies a block to another store, and checks that a damaged source is detected.
func TestUpload(t *testing.T) {
	mem := vfs.NewMemory()
	stage, err := local.Open(mem, "stage")
	if err != nil {
		t.Fatal(err)
	}
	l, _ := open(t, vfs.NewMemory())
	opened, err := l.BeginBlock(t.Context(), "a")
	if err != nil {
		t.Fatal(err)
	}
	for n, damage := range []string{"", block.DataObject, block.IndexObject, block.BloomObject(0)} {
		m, err := l.Build(t.Context(), stage, oneSpan(t), block.WriteOptions{Tenant: "a", Coverage: covers(uint64(n), uint64(n))})
		if err != nil {
			t.Fatal(err)
		}
		if damage != "" {
			mem.Corrupt("stage/"+backend.BlockPrefix("a", m.Block)+damage, func(b []byte) { b[len(b)/2] ^= 1 })
		}
		err = l.Upload(t.Context(), stage, m)
		if damage != "" {
			if !errors.Is(err, block.ErrCorrupt) || !strings.Contains(err.Error(), m.Block.String()+": "+damage) {
				t.Errorf("%s damaged: %v", damage, err)
			}
			continue
		}
		if err != nil {
			t.Fatal(err)
		}
		if _, err := l.Add(t.Context(), m, opened); err != nil {
			t.Fatal(err)
		}
		b, err := l.Open("a", view(t, l, "a").Block(m.Block))
		if err != nil {
			t.Fatal(err)
		}
		if _, err := b.Verify(t.Context()); err != nil {
			t.Error(err)
		}
		if err := l.Discard(stage, "a", m.Block); err != nil {
			t.Error(err)
		}
		if names, err := stage.Folders(t.Context(), "a/blocks/"); len(names) != 0 || err != nil {
			t.Errorf("discarded: %v, %v", names, err)
		}
	}
}

func TestSmallBlocksHaveNoSummariesDuringAnUpgrade(t *testing.T) {
	small, large := &manifest.Entry{Normal: manifest.Part{Rows: corrections.MinRows}}, &manifest.Entry{Normal: manifest.Part{Rows: corrections.LargeRows}}
	for _, writes := range []versions.Set{versions.Oldest, versions.Newest()} {
		l := blocklist.New(nil, nil, blocklist.Options{Writes: func() versions.Set { return writes }})
		if l.MayHave(corrections.Summaries, small) != writes.MayMigrate() || !l.MayHave(corrections.Summaries, large) || !l.MayHave(corrections.Split, small) {
			t.Errorf("a cluster that writes %+v expects other objects than its compactor stores", writes)
		}
	}
}
