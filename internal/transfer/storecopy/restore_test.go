package storecopy_test

import (
	"testing"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/internal/transfer/storecopy"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/manifest"
)

// An unpacked backup has no manifest, and only the times of its files may say how old its blocks are.
func TestCopyOfABackupKeepsAges(t *testing.T) {
	stored := time.Now().Add(-100 * time.Hour)
	id := ulid.MustNewDefault(stored)
	src, dst := &backendtest.Memory{Now: func() time.Time { return stored }}, &backendtest.Memory{}
	_, err := backend.Claim(t.Context(), src, backend.NewIdentity("a"))
	must(t, err)
	meta, err := (&block.Meta{Format: 3, MinReader: 2, Block: id, Tenant: "acme"}).Encode()
	must(t, err)
	must(t, src.Put(t.Context(), backend.BlockPrefix("acme", id)+block.MetaObject, meta))
	must(t, run(t, src, dst, storecopy.Options{}))
	lists, err := manifest.Open(dst, manifest.Options{})
	must(t, err)
	s, err := lists.Read(t.Context(), "acme", 0)
	must(t, err)
	if got := time.Unix(0, s.Block(id).Committed); !got.Equal(stored) {
		t.Errorf("the block was stored at %v, want %v", got, stored)
	}
}
