package duplicates

import (
	"context"
	"fmt"
	"slices"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace"
)

// Two blocks share few traces, but those traces are spread over nearly every batch. Comparisons read
// excerpts, because whole columns would evict everything else from the cache.

// excerpt holds some or all traces of a batch.
type excerpt struct {
	batch  storage.Batch
	places []uint32 // indexes of the traces in the whole batch
	shifts []uint32 // for each trace, its first row in the whole batch minus its first row here
}

// rowOf converts a row of the whole batch to a row of the excerpt. at is the index of the row's trace.
func (e *excerpt) rowOf(at, row uint32) uint32 {
	k, _ := slices.BinarySearch(e.places, at)
	return row - e.shifts[k]
}

// excerptOf returns the traces of batch n with the given ascending indexes.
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

// want selects the traces whose columns are read from now on. place returns a trace's index in this
// source.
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

// identitiesIn returns the identities of the given ascending rows of batch n.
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
		return nil, fmt.Errorf("a batch of type %T cannot identify duplicate spans", e.batch)
	}
	there := make([]uint32, len(rows))
	for i, row := range rows {
		there[i] = e.rowOf(traces[i], row)
	}
	return b.Identities(ctx, by, there)
}
