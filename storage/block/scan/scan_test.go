package scan

import (
	"testing"

	"go.uber.org/goleak"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/blocktest"
	"github.com/clewtrace/clew/storage/block/cache"
	"github.com/clewtrace/clew/storage/block/formattest"
	"github.com/clewtrace/clew/storage/block/load"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// TestBatchesReadAlong checks that the columns that a query declares are read with one request and are
// eventually released.
func TestBatchesReadAlong(t *testing.T) {
	objects, meta := formattest.WriteSet(t, blocktest.RandomSet(t, 1, 300), formattest.TestOptions())
	fields := []storage.Field{{Of: storage.OfName}, {Of: storage.OfKind}, {Of: storage.OfStatus}}
	for _, c := range []struct {
		told []storage.Field
		gets int64
	}{{nil, 3}, {fields, 1}} {
		kept, err := cache.New(64<<20, nil)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(kept.Close)
		batches, err := Batches(t.Context(), load.New(objects, meta, kept), false)
		if err != nil {
			t.Fatal(err)
		}
		var u load.Usage
		ctx := load.WithUsage(t.Context(), &u)
		if c.told != nil {
			ctx = storage.WithFields(ctx, c.told)
		}
		for _, f := range fields {
			if _, err := batches[0].Column(ctx, f); err != nil {
				t.Fatal(err)
			}
		}
		if got := u.Gets.Load(); got != c.gets {
			t.Errorf("told of %d fields: %d requests, want %d", len(c.told), got, c.gets)
		}
		if g := batches[0].(*batch).groups[0]; g.HasBytes() {
			t.Error("bytes are held for columns that were read")
		}
	}
}
