package remote

import (
	"context"

	"github.com/clewtrace/clew/internal/cluster/remote/remotepb"
	"github.com/clewtrace/clew/storage"
)

var _ storage.Excerpter = (*batch)(nil)

// excerpt is a subset of the traces of a batch. Only their rows are transferred.
type excerpt struct {
	*fetcher
	whole  *batch
	picked storage.Bitmap // rows of whole
	traces storage.TraceRows
}

// Excerpt implements storage.Excerpter.
func (b *batch) Excerpt(ctx context.Context, places []uint32, fields []storage.Field) (storage.Batch, error) {
	if len(places) == 0 {
		return nil, nil
	}
	all, err := b.Traces(ctx)
	if err != nil {
		return nil, err
	}
	e := &excerpt{whole: b, picked: storage.NewBitmap(b.rows), traces: storage.TraceRows{First: []uint32{0}}}
	t := &e.traces
	for k, at := range places {
		from, to := all.First[at], all.First[at+1]
		e.picked.SetRange(int(from), int(to))
		t.IDs, t.Ordinals, t.First = append(t.IDs, all.IDs[at]), append(t.Ordinals, all.OrdinalOf(at)), append(t.First, t.First[k]+to-from)
		t.Start, t.End = append(t.Start, all.Start[at]), append(t.End, all.End[at])
	}
	e.fetcher = newFetcher(b.remoteSession, &remotepb.BatchAt{Session: b.id, Batch: b.at.GetBatch(), Rows: put64(e.picked)}, int(t.First[len(places)]))
	if len(fields) > 0 {
		if _, err := e.Column(storage.WithFields(ctx, fields), fields[0]); err != nil {
			return nil, err
		}
	}
	return e, nil
}

func (e *excerpt) Times() storage.Times        { return e.whole.Times() }
func (e *excerpt) Bytes(f storage.Field) int64 { return e.whole.Bytes(f) }

func (e *excerpt) Traces(context.Context) (*storage.TraceRows, error) { return &e.traces, nil }

func (e *excerpt) Domain(f storage.Field) (values []storage.Value, null, ok bool) {
	return e.whole.Domain(f)
}

func (e *excerpt) Keys(ctx context.Context, of storage.FieldOf) ([]string, error) {
	return e.whole.KeysOf(ctx, of, e.picked)
}

func (e *excerpt) KeysOf(ctx context.Context, of storage.FieldOf, rows storage.Bitmap) ([]string, error) {
	there, here := storage.NewBitmap(e.whole.rows), 0
	for row := range e.picked.Each {
		if rows.Has(here) {
			there.Set(row)
		}
		here++
	}
	return e.whole.KeysOf(ctx, of, there)
}
