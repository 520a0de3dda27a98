package rollups

import (
	"context"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace"
)

// LinkingRows returns the rows that Gather considers. A merged span is among them only if one of its copies is.
func LinkingRows(ctx context.Context, b storage.Batch) (rows []uint32, err error) {
	linking, err := linkingRows(ctx, b, storage.FullBitmap(b.Rows()))
	for row := range linking.Each {
		rows = append(rows, uint32(row))
	}
	return rows, err
}

// Forget undoes Find and Claim for the links into a trace. It needs Sort.
func (l *Links) Forget(id *trace.ID) {
	list := l.into(id)
	for i := range list {
		list[i].to, list[i].claimed, list[i].replaced = nil, false, false
	}
}
