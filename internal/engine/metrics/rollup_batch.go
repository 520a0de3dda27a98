package metrics

import (
	"context"
	"errors"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
)

// rollupBatch presents a rollup as a storage.Batch, so that filters and by() can run on it. Each row is
// one entry of the rollup, and stands for all of its spans. The rows have no IDs and no traces.
type rollupBatch struct {
	list   []rollupRow
	within storage.TimeRange // the query's range, which contains all rows
}

type rollupRow struct {
	rollups.Key
	entry   rollups.Entry
	divided bool // a step of the query begins or ends within one of its minutes
}

var errNotInRollup = errors.New("a rollup does not have this data")

func (b *rollupBatch) Rows() int { return len(b.list) }

func (b *rollupBatch) Times() storage.Times {
	return storage.Times{MinStart: b.within.Start, MaxStart: b.within.Start}
}

func (b *rollupBatch) Traces(context.Context) (*storage.TraceRows, error) {
	return nil, errNotInRollup
}

func (b *rollupBatch) Tree(context.Context) (*storage.Tree, error) { return nil, errNotInRollup }

func (b *rollupBatch) Domain(storage.Field) (values []storage.Value, null, ok bool) {
	return nil, false, false
}

func (b *rollupBatch) Keys(context.Context, storage.FieldOf) ([]string, error) {
	return nil, errNotInRollup
}

func (b *rollupBatch) KeysOf(context.Context, storage.FieldOf, storage.Bitmap) ([]string, error) {
	return nil, errNotInRollup
}

func (b *rollupBatch) Bytes(storage.Field) int64 { return 0 }

func (b *rollupBatch) Column(_ context.Context, f storage.Field) (storage.Column, error) {
	out := make(valueByRow, len(b.list))
	for i := range b.list {
		s, v := &b.list[i], &out[i]
		switch f {
		case storage.Field{Of: storage.OfName}:
			*v = storage.Value{Type: storage.Text, Text: s.Name}
		case storage.Field{Of: storage.OfKind}:
			*v = storage.Value{Type: storage.Int, Num: uint64(s.Kind)}
		case storage.Field{Of: storage.OfStatus}:
			*v = storage.Value{Type: storage.Int, Num: uint64(s.Status)}
		case storage.Field{Of: storage.OfResource, Key: "service.name"}:
			if s.State&rollups.NoServiceName == 0 {
				*v = storage.Value{Type: storage.Text, Text: s.Service}
			}
		default:
			return nil, errNotInRollup
		}
	}
	return out, nil
}

// Operations implements scan.OperationLister.
func (b *rollupBatch) Operations() storage.Column {
	out := make(valueByRow, len(b.list))
	for i := range b.list {
		out[i] = storage.Value{Type: storage.Text, Text: b.list[i].Operation}
	}
	return out
}

// Environments implements scan.EnvironmentLister.
func (b *rollupBatch) Environments() storage.Column {
	out := make(valueByRow, len(b.list))
	for i := range b.list {
		out[i] = storage.Value{Type: storage.Text, Text: b.list[i].Environment}
	}
	return out
}

// Classes implements scan.ClassLister.
func (b *rollupBatch) Classes() storage.Column {
	out := make(valueByRow, len(b.list))
	for i := range b.list {
		k := &b.list[i].Key
		out[i] = storage.Value{Type: storage.Text, Text: string(derived.ClassOf(k.Facts, k.Kind, k.State&rollups.NoParent == 0))}
	}
	return out
}

// Facts implements scan.FactLister.
func (b *rollupBatch) Facts() []derived.Facts {
	out := make([]derived.Facts, len(b.list))
	for i := range b.list {
		out[i] = b.list[i].Facts
	}
	return out
}

// valueByRow is a column with one value per row. A row without a value has type None.
type valueByRow []storage.Value

func (c valueByRow) Values() int               { return len(c) }
func (c valueByRow) Value(i int) storage.Value { return c[i] }
func (c valueByRow) Ints() []int64             { return nil }

func (c valueByRow) Number(row int) int {
	if c[row].Type == storage.None {
		return -1
	}
	return row
}

func (c valueByRow) Numbers(dst []int32) {
	for row := range dst {
		dst[row] = int32(c.Number(row))
	}
}

func (c valueByRow) Select(set []uint8, in, out storage.Bitmap) {
	for row := range in.Each {
		if c.Number(row) >= 0 && set[row] != 0 {
			out.Set(row)
		}
	}
}
