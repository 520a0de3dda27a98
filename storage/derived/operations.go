package derived

import (
	"context"

	"github.com/clewtrace/clew/storage"
)

// OperationFields returns the fields that Operations may read.
func OperationFields(context.Context) []storage.Field { return []storage.Field{{Of: storage.OfName}} }

// Operations returns the operation of every span of a batch, as Text. Spans of one operation should have
// the same value number.
func Operations(ctx context.Context, b storage.Batch) (storage.Column, error) {
	return b.Column(ctx, storage.Field{Of: storage.OfName})
}
