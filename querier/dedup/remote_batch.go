package dedup

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/trace"
)

// identified returns a batch of a source as a storage.Identifier that works with any ingester.
func identified(b storage.Batch, from storage.Source) storage.Batch {
	if _, far := b.(storage.Evaluator); far {
		return &remoteBatch{b, from}
	}
	return b
}

// remoteBatch is a batch in another process. If that process is too old to compute the identities of
// spans, remoteBatch fetches the traces and computes them here.
type remoteBatch struct {
	storage.Batch
	from storage.Source
}

// Excerpt implements storage.Excerpter.
func (b *remoteBatch) Excerpt(ctx context.Context, places []uint32, fields []storage.Field) (storage.Batch, error) {
	few, _, err := storage.ExcerptOf(ctx, b.Batch, places, fields)
	if few == b.Batch || err != nil {
		return nil, err
	}
	return &remoteBatch{few, b.from}, nil
}

// remoteSpan matches a row of the remote batch with a row of the fetched trace.
type remoteSpan struct {
	id    string
	start int64
	row   uint32
}

func compareRemote(a, b remoteSpan) int {
	return cmp.Or(cmp.Compare(a.id, b.id), cmp.Compare(a.start, b.start))
}

// Identities implements storage.Identifier. The spans of a trace have the same order in both processes,
// even those that share ID and start. The other process may have received more meanwhile.
func (b *remoteBatch) Identities(ctx context.Context, by trace.Likeness, rows []uint32) ([][32]byte, error) {
	if ids, err := b.Batch.(storage.Identifier).Identities(ctx, by, rows); !errors.Is(err, storage.ErrNotEvaluated) {
		return ids, err
	}
	t, err := b.Traces(ctx)
	if err != nil {
		return nil, err
	}
	var list []int
	for at := 0; len(rows) > 0 && at < len(t.IDs); at++ {
		if i, _ := slices.BinarySearch(rows, t.First[at]); i < len(rows) && rows[i] < t.First[at+1] {
			list = append(list, at)
		}
	}
	out := make([][32]byte, len(rows))
	for some := range slices.Chunk(list, fetchAtOnce) {
		if err := b.identify(ctx, by, t, some, rows, out); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// identify sets the identities of the rows that belong to the traces in list.
func (b *remoteBatch) identify(ctx context.Context, by trace.Likeness, t *storage.TraceRows, list []int, rows []uint32, out [][32]byte) error {
	here, err := b.fetch(ctx, t, list)
	if err != nil {
		return err
	}
	for _, batch := range here {
		all := make([]uint32, batch.Rows())
		for i := range all {
			all[i] = uint32(i)
		}
		ids, err := batch.(storage.Identifier).Identities(ctx, by, all)
		if err != nil {
			return err
		}
		got, err := batch.Traces(ctx)
		if err != nil {
			return err
		}
		for i := range got.IDs {
			at := list[slices.IndexFunc(list, func(at int) bool { return t.IDs[at] == got.IDs[i] })]
			there, err := spansIn(ctx, b.Batch, t.First[at], t.First[at+1])
			if err != nil {
				return err
			}
			own, err := spansIn(ctx, batch, got.First[i], got.First[i+1])
			if err != nil {
				return err
			}
			for k, n := 0, 0; k < len(there) && n < len(own); n++ {
				for k+1 < len(there) && compareRemote(there[k], own[n]) < 0 { // 0.6.0 has a row for each differing copy
					k++
				}
				if compareRemote(there[k], own[n]) == 0 {
					if at, ok := slices.BinarySearch(rows, there[k].row); ok {
						out[at] = ids[own[n].row]
					}
					k++
				}
			}
		}
	}
	return nil
}

// fetch assembles some of the traces in this process.
func (b *remoteBatch) fetch(ctx context.Context, t *storage.TraceRows, list []int) ([]storage.Batch, error) {
	ids := make([]trace.ID, len(list))
	for i, at := range list {
		ids[i] = t.IDs[at]
	}
	fragments, err := snapshot.ReadFragments(ctx, b.from, ids, memory.Of(ctx))
	if err != nil {
		return nil, err
	}
	set, err := columns.Assemble(fragments...)
	if err != nil {
		return nil, err
	}
	return set.Batches(ctx)
}

// spansIn returns the rows [from, to) of a batch, sorted by ID and start.
func spansIn(ctx context.Context, b storage.Batch, from, to uint32) ([]remoteSpan, error) {
	ctx = storage.WithFields(ctx, []storage.Field{{Of: storage.OfSpanID}, {Of: storage.OfStart}})
	ids, err := b.Column(ctx, storage.Field{Of: storage.OfSpanID})
	if err != nil {
		return nil, err
	}
	starts, err := b.Column(ctx, storage.Field{Of: storage.OfStart})
	if err != nil {
		return nil, err
	}
	out := make([]remoteSpan, 0, to-from)
	for row := from; row < to; row++ {
		s := remoteSpan{start: starts.Ints()[row], row: row}
		if n := ids.Number(int(row)); n >= 0 {
			s.id = ids.Value(n).Text
		}
		out = append(out, s)
	}
	slices.SortStableFunc(out, compareRemote)
	return out, nil
}

// fetchAtOnce is how many traces are fetched at a time. It bounds the spans in memory.
const fetchAtOnce = 256
