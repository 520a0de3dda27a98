package scan

import (
	"context"

	"github.com/clewtrace/clew/internal/validtext"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/column"
)

// HasRepairedKey reports whether the key of an attribute may stand for invalid UTF-8. A batch compares keys by their
// bytes, so only a Scan can say what it has of such a field.
func HasRepairedKey(f storage.Field) bool { return validtext.MayBeRepaired(f.Key) }

// repairedKeyColumn combines the columns of the keys that a repaired key stands for. If a row has several, the smallest counts.
func repairedKeyColumn(ctx context.Context, b storage.Batch, f storage.Field) (storage.Column, error) {
	keys, err := b.Keys(ctx, f.Of)
	if err != nil {
		return nil, err
	}
	var values []storage.Value
	byRow, own := make([]int32, b.Rows()), make([]int32, b.Rows())
	for row := range byRow {
		byRow[row] = -1
	}
	for _, key := range keys {
		if !validtext.Matches(f.Key, key) {
			continue
		}
		c, err := b.Column(ctx, storage.Field{Of: f.Of, Key: key})
		if err != nil {
			return nil, err
		}
		c.Numbers(own)
		for row, n := range own {
			if n >= 0 && byRow[row] < 0 {
				byRow[row], values = int32(len(values)), append(values, c.Value(int(n)))
			}
		}
	}
	return column.NewColumn(byRow, values), nil
}
