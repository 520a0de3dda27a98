package formattest

import (
	"os"
	"path/filepath"
	"testing"
	"time"
	"uuid"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/block/meta"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/block/page"
	"github.com/clewtrace/clew/storage/block/write"
	"github.com/clewtrace/clew/storage/trace"
)

// KeptFolders returns the golden blocks for the tests of storage/block and its subpackages. Each directory
// holds a block as one version wrote it, the requests that it was built from, and its query results. They
// are never regenerated: if a reader cannot read them, the reader is wrong.
func KeptFolders() []string {
	dir := "testdata"
	if _, err := os.Stat(dir); err != nil {
		dir = filepath.Join("..", dir)
	}
	folders := []string{"v1", "v2", "v3", "v4", "v5", "v6", "v7"}
	for i, name := range folders {
		folders[i] = filepath.Join(dir, name)
	}
	return folders
}

// AsReleased makes spans that share an ID sort as in blocks of formats 1 and 2, until the test ends.
func AsReleased(t testing.TB) {
	trace.WholeOrder = true
	t.Cleanup(func() { trace.WholeOrder = false })
}

// TestMeta is a meta.json with something in every field.
func TestMeta() *meta.Meta {
	return &meta.Meta{
		Format: meta.FormatVersion(), MinReader: meta.FormatVersion(), Block: ulid.ULID{1, 2}, Tenant: "tenant", Cluster: `a "cluster"`, Level: 2,
		Created: time.Date(2026, 1, 2, 3, 4, 5, 6, time.UTC), Rows: 10, Traces: 3, Duplicates: 1,
		Normal:    meta.Part{Rows: 9, Traces: 2, MinStart: 1, MaxStart: 2, MaxEnd: 3, MaxTraceStart: 2, IDs: meta.IDRange{Min: trace.ID{1}, Max: trace.ID{9}}},
		Wild:      meta.Part{Rows: 1, Traces: 1, MaxStart: 1<<64 - 1, MaxEnd: 1<<64 - 1, IDs: meta.IDRange{Min: trace.ID{0xff}, Max: trace.ID{0xff}}},
		IDs:       meta.IDRange{Min: trace.ID{1}, Max: trace.ID{0xff}},
		Codec:     page.Codec,
		Promotion: write.DefaultPromotion().String(),
		Objects:   []object.Info{{Name: object.Data, Size: 100, CRC: 7}, {Name: object.Index, Size: 10, CRC: 1<<32 - 1}, {Name: "bloom-0", Size: 30}},
		Blooms:    []meta.Bloom{{IDs: meta.IDRange{Min: trace.ID{1}, Max: trace.ID{9}}, Traces: 3, Probe: 20, Size: 30}},
		Coverage:  []meta.Coverage{{Boot: uuid.UUID{1}, Builder: "b", Incarnation: uuid.UUID{2}, Intervals: meta.Intervals{{From: 1, To: 4}, {From: 7, To: 1<<64 - 1}}}},
		Lineage:   []ulid.ULID{{3}, {4}},
	}
}
