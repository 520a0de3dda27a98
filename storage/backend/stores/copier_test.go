package stores_test

import (
	"context"

	"github.com/clewtrace/clew/internal/transfer/storecopy"
	"github.com/clewtrace/clew/storage/backend/stores"
)

func init() {
	stores.Copier.Places = func(ctx context.Context, from, to *stores.Place, merge bool) error {
		_, err := storecopy.CopyPlaces(ctx, from, to, storecopy.Options{Merge: merge, Concurrency: 2})
		return err
	}
	stores.Copier.Tree = storecopy.Tree
	stores.Copier.ErrRefused = storecopy.ErrRefused
}
