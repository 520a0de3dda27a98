package copies

import (
	"context"
	"fmt"
	"slices"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace"
)

// Traces that two blocks share are few, and lie in nearly every batch. So excerpts are read: whole columns
// would push all else out of the cache.

// excerpt is some traces of a batch, or all.
type excerpt struct {
	batch  storage.Batch
	places []uint32 // of the traces in the whole batch
	shifts []uint32 // by how many rows each stands nearer to the beginning here
}

// rowOf returns where a row of the whole batch is, of the trace at a place.
func (e *excerpt) rowOf(at, row uint32) uint32 {
	k, _ := slices.BinarySearch(e.places, at)
	return row - e.shifts[k]
}

// excerptOf returns the traces at some places of batch n, which ascend.
func (s *Spans) excerptOf(ctx context.Context, n int, places []uint32, fields []storage.Field) (excerpt, error) {
	b, in, err := storage.ExcerptOf(ctx, s.batches[n], places, fields)
	if err != nil {
		return excerpt{}, err
	}
	there, err := storage.TraceIDsOf(ctx, b)
	if err != nil {
		return excerpt{}, err
	}
	e := excerpt{b, places, make([]uint32, len(places))}
	for k, at := range places {
		e.shifts[k] = s.traces[n].First[at] - there.First[in[k]]
	}
	return e, nil
}

// want says of which traces, by their places in the source, columns are read from now on.
func (s *Spans) want(list []Shared, place func(Shared) uint32) {
	s.Close()
	s.wanted = make([][]uint32, len(s.batches))
	for _, t := range list {
		f := s.fragment(place(t))
		s.wanted[f.batch] = append(s.wanted[f.batch], f.at)
	}
	for n, places := range s.wanted {
		slices.Sort(places)
		s.wanted[n] = slices.Compact(places)
	}
}

// identitiesIn returns those of some rows of batch n, which ascend.
func (s *Spans) identitiesIn(ctx context.Context, by trace.Likeness, n int, rows []uint32) ([][32]byte, error) {
	traces := make([]uint32, len(rows))
	for i, row := range rows {
		next, _ := slices.BinarySearch(s.traces[n].First, row+1)
		traces[i] = uint32(next - 1)
	}
	e, err := s.excerptOf(ctx, n, slices.Compact(slices.Clone(traces)), []storage.Field{{Of: storage.OfParentID}})
	if err != nil {
		return nil, err
	}
	b, ok := e.batch.(storage.Identifier)
	if !ok {
		return nil, fmt.Errorf("a batch of type %T does not tell which spans are equal", e.batch)
	}
	there := make([]uint32, len(rows))
	for i, row := range rows {
		there[i] = e.rowOf(traces[i], row)
	}
	return b.Identities(ctx, by, there)
}
