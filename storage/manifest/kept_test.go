package manifest_test

import (
	"encoding/json"
	"flag"
	"os"
	"path/filepath"
	"testing"
	"time"
	"uuid"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/trace"
)

// testdata/v1 is a manifest as version 1 wrote it, and what it says. It is never
// made again: a reader that cannot read it is wrong. (Until version 1 was final:
// -update.)
var update = flag.Bool("update", false, "write testdata again")

const says = "says.json"

func TestKept(t *testing.T) {
	dir := filepath.Join("testdata", "v1")
	if *update {
		writeKept(t, dir)
	}
	files, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	store, want := &backendtest.Memory{}, ""
	for _, f := range files {
		b, err := os.ReadFile(filepath.Join(dir, f.Name()))
		if err != nil {
			t.Fatal(err)
		}
		if f.Name() == says {
			want = string(b)
		} else if err := store.Put(t.Context(), "x/manifest/"+f.Name(), b); err != nil {
			t.Fatal(err)
		}
	}
	s, err := open(t, store).Read(t.Context(), "x", 0)
	if err != nil {
		t.Fatal(err)
	}
	if got := describe(t, s); got != want || len(s.Chunks()) < 2 {
		t.Errorf("%d chunks; it says\n%s\nand said\n%s", len(s.Chunks()), got, want)
	}
}

func describe(t *testing.T, s *manifest.State) string {
	t.Helper()
	b, err := json.MarshalIndent(s, "", " ")
	if err != nil {
		t.Fatal(err)
	}
	return string(b) + "\n"
}

// writeKept writes a manifest with an entry of every kind, in chunks and in the root.
func writeKept(t *testing.T, dir string) {
	t.Helper()
	store := &backendtest.Memory{}
	m, err := manifest.Open(store, manifest.Options{Cluster: "kept"})
	if err != nil {
		t.Fatal(err)
	}
	m.Shrink()
	id := func(n byte) ulid.ULID { return ulid.ULID{1, 155, 5: n, 15: n} }
	at := time.Date(2026, 1, 2, 3, 4, 5, 6, time.UTC)
	add := func(n byte) manifest.Add {
		start := uint64(at.Add(-time.Hour).UnixNano())
		p := manifest.Part{Rows: 1000 * uint64(n), Traces: 50 * uint64(n), MinStart: start, MaxStart: start + 1e12, MaxEnd: start + 2e12, MaxTraceStart: start + 1e11}
		e := &manifest.Entry{ID: id(n), Committed: at.UnixNano(), Normal: p, IndexBytes: 300, DataBytes: 40_000, MinReader: 1,
			Blooms: []manifest.Bloom{{First: 1 << 24, Last: 1<<63 - 1, Traces: 49, Probe: 96, Size: 700}, {First: 1 << 63, Last: 1<<64 - 1, Traces: 1, Probe: 96, Size: 500}}}
		if n%2 == 0 {
			e.OutOfWindow = manifest.Part{Rows: 1, Traces: 1, MinStart: 5, MaxStart: 5, MaxEnd: 7, MaxTraceStart: 5}
			e.Blooms = append(e.Blooms, manifest.Bloom{First: 0, Last: 1<<24 - 1, Traces: 1, Probe: 96, Size: 400, OutOfWindow: true})
		}
		at = at.Add(40 * time.Minute)
		return manifest.Add{Block: e, BegunAt: 100, Coverage: []block.Coverage{{Boot: uuid.UUID{n % 3}, Builder: "ingester-0", Incarnation: uuid.UUID{7},
			Intervals: block.Intervals{{From: uint64(n) * 10, To: uint64(n)*10 + 4}}}}}
	}
	merged := add(20).Block
	merged.Level = 2
	for _, ops := range [][]manifest.Op{
		{manifest.Abort{Blocks: []manifest.Removed{{ID: id(90), Job: id(91)}, {ID: id(92), Blooms: 3}}}},
		{add(1), add(2), add(3), add(4)}, {add(5), add(6)}, {add(7)},
		{manifest.AddTombstone{ID: id(50), Traces: []trace.ID{{1}, {15: 2}}}, manifest.AddTombstone{ID: id(51), Traces: []trace.ID{{3}}}},
		{manifest.AddPin{Name: "backup"}, manifest.ApplyTombstones{Blocks: []ulid.ULID{id(5)}, Seq: 1}},
		{manifest.Replace{Job: id(60), Inputs: []ulid.ULID{id(1), id(3)}, Outputs: []*manifest.Entry{merged}, Why: manifest.Merged, BegunAt: 100}},
		{manifest.Expire{Job: id(61), Blocks: []ulid.ULID{id(2)}}, manifest.Forget{Blocks: []ulid.ULID{id(92)}}},
	} {
		if _, err := m.Commit(t.Context(), "x", ops...); err != nil {
			t.Fatal(err)
		}
	}
	s, err := m.Read(t.Context(), "x", 0)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.RemoveAll(dir); err != nil {
		t.Fatal(err)
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	names := []string{"root"}
	for _, c := range s.Chunks() {
		names = append(names, c.Name.String())
	}
	for _, n := range names {
		b, _, err := store.Read(t.Context(), "x/manifest/"+n, backend.Tag(""))
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, n), b, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.WriteFile(filepath.Join(dir, says), []byte(describe(t, s)), 0o644); err != nil {
		t.Fatal(err)
	}
}
