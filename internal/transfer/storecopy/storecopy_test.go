package storecopy_test

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"os"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/internal/transfer/storecopy"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/manifest"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// filled returns a store of a cluster with an object of every class, and the key of its block.
func filled(t *testing.T, cluster string, blockBytes int) (*backendtest.Memory, string) {
	t.Helper()
	s, id := &backendtest.Memory{}, ulid.Make()
	_, err := backend.Claim(t.Context(), s, backend.NewIdentity(cluster))
	must(t, err)
	lists, err := manifest.Open(s, manifest.Options{Shared: true})
	must(t, err)
	_, err = lists.Commit(t.Context(), "acme", manifest.Add{Block: &manifest.Entry{ID: id}}, manifest.AddPin{Name: id.String()})
	must(t, err)
	key := backend.BlockPrefix("acme", id) + "data.parquet"
	must(t, s.Put(t.Context(), key, bytes.Repeat([]byte("0123456"), blockBytes/7)))
	for _, key := range []string{"roster.json", "acme/overrides.json", "acme/copies", "acme/traces/root", "acme/state/rules", "acme/corrections/" + id.String() + ".own-usage1.00000000000000ff",
		"other/state/" + id.String()} {
		must(t, s.Put(t.Context(), key, id[:]))
	}
	must(t, s.Put(t.Context(), "acme/corrections/empty", nil))
	return s, key
}

// objects returns all objects but the identity.
func objects(t *testing.T, s backend.Store) map[string]string {
	t.Helper()
	all := map[string]string{}
	must(t, s.List(t.Context(), "", func(o backend.Object) error {
		data, _, err := s.Read(t.Context(), o.Key, "")
		all[o.Key] = string(data)
		return err
	}))
	delete(all, backend.ClaimKey)
	return all
}

func run(t *testing.T, src, dst backend.Store, o storecopy.Options) error {
	_, err := storecopy.Copy(t.Context(), src, dst, o)
	return err
}

func usable(t *testing.T, s backend.Store) bool {
	t.Helper()
	id, _, err := backend.ReadIdentity(t.Context(), s)
	must(t, err)
	return id != nil && id.Allows(s, id.Cluster) == nil
}

// TestResume ends a copy at each of its requests. The destination is never usable and incomplete,
// and the next run writes only what is missing.
func TestResume(t *testing.T) {
	killed := errors.New("killed")
	for at := int64(1); ; at++ {
		src, _ := filled(t, "a", 100)
		dst, want := &backendtest.Memory{}, objects(t, src)
		var requests atomic.Int64
		dies := func(_, _ string, do func() error) error {
			if n := requests.Add(1); n < at {
				return do()
			} else if n == at {
				_ = do() // only the answer is lost
			}
			return killed
		}
		_ = run(t, src.Client(dies), dst.Client(dies), storecopy.Options{})
		there := objects(t, dst)
		if usable(t, dst) && !maps.Equal(there, want) {
			t.Fatalf("request %d: the destination is usable with %d of %d objects", at, len(there), len(want))
		}
		must(t, run(t, src, dst.Client(func(op, key string, do func() error) error {
			if _, copied := there[key]; copied && op == "Put" {
				t.Errorf("request %d: %s is written again", at, key)
			}
			return do()
		}), storecopy.Options{Concurrency: 3}))
		if !usable(t, dst) || !maps.Equal(objects(t, dst), want) || !maps.Equal(objects(t, src), want) {
			t.Fatalf("request %d: the stores differ after the second run", at)
		}
		if requests.Load() < at {
			return
		}
	}
}

// faulty changes a byte in the first writes of blocks, and records the largest read.
type faulty struct {
	backend.Store
	badWrites, largestRead int
}

func (f *faulty) Put(ctx context.Context, key string, data []byte) error {
	if strings.Contains(key, "/blocks/") && f.badWrites > 0 {
		f.badWrites--
		data = bytes.Replace(data, []byte("3"), []byte("x"), 1)
	}
	return f.Store.Put(ctx, key, data)
}

func (f *faulty) Read(ctx context.Context, key string, known backend.Tag) ([]byte, backend.Tag, error) {
	data, tag, err := f.Store.Read(ctx, key, known)
	f.largestRead = max(f.largestRead, len(data))
	return data, tag, err
}

func (f *faulty) ReadRange(ctx context.Context, key string, off, length int64) ([]byte, error) {
	f.largestRead = max(f.largestRead, int(length))
	return f.Store.ReadRange(ctx, key, off, length)
}

func TestVerifies(t *testing.T) {
	src, key := filled(t, "a", 100)
	dst := &faulty{Store: &backendtest.Memory{}, badWrites: 4}
	if err := run(t, src, dst, storecopy.Options{}); err == nil || !strings.Contains(err.Error(), key) || usable(t, dst) {
		t.Fatalf("a destination that keeps damaging %s: %v", key, err)
	}
	must(t, run(t, src, dst, storecopy.Options{})) // finds the damage of the first run, and one more
	if !maps.Equal(objects(t, src), objects(t, dst)) {
		t.Error("the damage has stayed")
	}
}

func TestLargeObjectIsReadInChunks(t *testing.T) {
	store, _ := filled(t, "a", 9<<20)
	src, dst := &faulty{Store: store}, &faulty{Store: &backendtest.Memory{}}
	must(t, run(t, src, dst, storecopy.Options{}))
	if most := max(src.largestRead, dst.largestRead); most > 4<<20 || !maps.Equal(objects(t, store), objects(t, dst.Store)) {
		t.Errorf("the stores differ, or %d bytes were read at once", most)
	}
}

func TestSourceChanges(t *testing.T) {
	for name, change := range map[string]func(ctx context.Context, s backend.Store, block string) error{
		"state is replaced": func(ctx context.Context, s backend.Store, _ string) error {
			return s.Put(ctx, "acme/copies", make([]byte, 16))
		},
		"a block is deleted": func(ctx context.Context, s backend.Store, block string) error { return s.Delete(ctx, block) },
		"a tenant comes": func(ctx context.Context, s backend.Store, _ string) error {
			return s.Put(ctx, "aaa/overrides.json", []byte("{}"))
		},
	} {
		t.Run(name, func(t *testing.T) {
			src, block := filled(t, "a", 100)
			dst := &backendtest.Memory{}
			err := run(t, src, dst.Client(func(op, key string, do func() error) error {
				if op == "Put" && key == "acme/state/rules" {
					return errors.Join(change(t.Context(), src, block), do())
				}
				return do()
			}), storecopy.Options{})
			if !errors.Is(err, storecopy.ErrSourceChanged) || usable(t, dst) {
				t.Fatalf("got %v", err)
			}
			must(t, run(t, src, dst, storecopy.Options{}))
			if !maps.Equal(objects(t, src), objects(t, dst)) {
				t.Error("the stores differ")
			}
		})
	}
}

func TestRefusals(t *testing.T) {
	src, _ := filled(t, "a", 100)
	withData, _ := filled(t, "a", 100)
	ofAnother, unfinished, usedCopy := &backendtest.Memory{}, &backendtest.Memory{}, &backendtest.Memory{}
	_, err := backend.Claim(t.Context(), ofAnother, backend.NewIdentity("b"))
	must(t, err)
	_ = run(t, withData, &faulty{Store: unfinished, badWrites: 9}, storecopy.Options{})
	must(t, run(t, src, usedCopy, storecopy.Options{}))
	must(t, usedCopy.Put(t.Context(), "acme/overrides.json", make([]byte, 16)))
	for name, c := range map[string]struct {
		src, dst backend.Store
		says     string
	}{
		"other data":              {src, withData, "--merge"},
		"a copy that was used":    {src, usedCopy, "--merge"},
		"another cluster":         {src, ofAnother, "another cluster"},
		"another unfinished copy": {src, unfinished, "unfinished copy"},
		"the same store":          {src, src.Client(nil), "the same store"},
		"an empty source":         {&backendtest.Memory{}, withData, "check its name"},
		"an unfinished source":    {unfinished, &backendtest.Memory{}, "not finished"},
	} {
		before := objects(t, c.dst)
		if err := run(t, c.src, c.dst, storecopy.Options{}); !errors.Is(err, storecopy.ErrRefused) || !strings.Contains(err.Error(), c.says) || !maps.Equal(before, objects(t, c.dst)) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestForeignObjectsAreLeftAlone(t *testing.T) {
	src, _ := filled(t, "a", 100)
	dst := &backendtest.Memory{}
	must(t, src.Put(t.Context(), "nested/acme/manifest/root", nil))
	must(t, dst.Put(t.Context(), "photos/cat.jpg", nil))
	res, err := storecopy.Copy(t.Context(), src, dst, storecopy.Options{})
	must(t, err)
	got := objects(t, dst)
	_, kept := got["photos/cat.jpg"]
	if _, copied := got["nested/acme/manifest/root"]; copied || !kept || res.Source.Foreign != 1 {
		t.Errorf("copied %v, kept %v, reported %d", copied, kept, res.Source.Foreign)
	}
}

func TestMerge(t *testing.T) {
	src, _ := filled(t, "a", 100)
	dst, _ := filled(t, "a", 200)
	before := objects(t, dst)
	for range 2 {
		must(t, run(t, src, dst, storecopy.Options{Merge: true}))
	}
	lists, err := manifest.Open(dst, manifest.Options{})
	must(t, err)
	state, err := lists.Read(t.Context(), "acme", 0)
	must(t, err)
	after := objects(t, dst)
	if len(state.Blocks) != 2 || len(state.Pins) != 2 || len(after) != len(before)+2 || after["acme/overrides.json"] != before["acme/overrides.json"] {
		t.Errorf("%d blocks, %d pins, %d objects more; want 2 of each, and the destination's limits", len(state.Blocks), len(state.Pins), len(after)-len(before))
	}
}

// TestEveryDocumentedKeyHasAClass fails when a new kind of object would be left out of copies.
func TestEveryDocumentedKeyHasAClass(t *testing.T) {
	doc, err := os.ReadFile("../../../storage/FORMAT.md")
	must(t, err)
	_, section, _ := strings.Cut(string(doc), "\n## The store\n")
	section, _, _ = strings.Cut(section, "\n## ")
	rows := regexp.MustCompile("(?m)^\\| `([^`]+)`").FindAllStringSubmatch(section, -1)
	if len(rows) < 10 {
		t.Fatalf("storage/FORMAT.md lists %d keys", len(rows))
	}
	for _, row := range rows {
		key := strings.Replace(row[1], "~logs/…", "~logs/manifest/…", 1) // a companion has the keys of a tenant
		if class, _ := backend.Classify(strings.ReplaceAll(key, "…", "x")); class == backend.Foreign {
			t.Errorf("backend.Classify does not know %s", row[1])
		}
	}
}
