package metrics

import (
	"context"
	"errors"

	"github.com/clewtrace/clew/storage"
)

// minutesBatch has a row for each storage.SpanMinutes, with the fields that it tells: what a query
// says of the row holds for all spans that it stands for. They have no IDs and no traces.
type minutesBatch struct {
	list   []storage.SpanMinutes
	within storage.TimeRange // all of them start there
}

var errNotCounted = errors.New("counts of spans do not have this")

func (b *minutesBatch) Rows() int { return len(b.list) }

func (b *minutesBatch) Times() storage.Times {
	return storage.Times{MinStart: b.within.Start, MaxStart: b.within.Start}
}

func (b *minutesBatch) Traces(context.Context) (*storage.TraceRows, error) {
	return nil, errNotCounted
}

func (b *minutesBatch) Tree(context.Context) (*storage.Tree, error) { return nil, errNotCounted }

func (b *minutesBatch) Domain(storage.Field) (values []storage.Value, null, ok bool) {
	return nil, false, false
}

func (b *minutesBatch) Keys(context.Context, storage.FieldOf) ([]string, error) {
	return nil, errNotCounted
}

func (b *minutesBatch) KeysOf(context.Context, storage.FieldOf, storage.Bitmap) ([]string, error) {
	return nil, errNotCounted
}

func (b *minutesBatch) Bytes(storage.Field) int64 { return 0 }

func (b *minutesBatch) Column(_ context.Context, f storage.Field) (storage.Column, error) {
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
			if s.HasService {
				*v = storage.Value{Type: storage.Text, Text: s.Service}
			}
		default:
			return nil, errNotCounted
		}
	}
	return out, nil
}

// valueByRow is a column with a value for each row; None: it has none.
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
