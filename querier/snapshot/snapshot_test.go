package snapshot

import (
	"context"
	"testing"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
)

// emptyTenant has neither live spans nor blocks.
type emptyTenant struct{ Blocks }

func (emptyTenant) Recent(context.Context, tenant.ID, uint64) (storage.Recent, uint64) {
	return storage.Recent{}, 0
}

func (emptyTenant) View(context.Context, tenant.ID, uint64) (*manifest.State, error) {
	return new(manifest.State), nil
}

// A query can end after the disk cache has counted a prefetch, and before the block has counted it.
func TestQueryEndsDuringACachedRead(t *testing.T) {
	env := &Env{Recent: emptyTenant{}, Blocks: emptyTenant{}, Report: NewReporter(nil, nil)}
	c, err := env.Run(t.Context(), Request{Tenant: "shop", Kind: "traceql"}, func(ctx context.Context, _ *Snapshot) error {
		block.CountCached(ctx, 100, true)
		return nil
	})
	if err != nil || c.Gets != 0 || c.Bytes != 0 {
		t.Errorf("%d reads of %d bytes from the store, want none: %v", c.Gets, c.Bytes, err)
	}
}
