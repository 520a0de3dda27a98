package join

import (
	"context"
	"errors"

	"github.com/clewtrace/clew/storage"
)

// SomeRows returns some rows of a batch as a batch: it is for what looks at each span alone, and
// does not say how spans hang together.
func SomeRows(ctx context.Context, b storage.Batch, rows storage.Bitmap) (storage.Batch, error) {
	t, err := storage.TraceIDsOf(ctx, b)
	if err != nil {
		return nil, err
	}
	s := &someRows{joined: joined{parts: []*Part{{batch: b}}}}
	at, last := 0, -1 // traces
	for row := range rows.Each {
		for int(t.First[at+1]) <= row {
			at++
		}
		if at != last {
			last = at
			s.traces.IDs = append(s.traces.IDs, t.IDs[at])
			s.traces.First = append(s.traces.First, uint32(len(s.rows)))
			s.places = append(s.places, uint32(at))
		}
		s.rows = append(s.rows, ref{0, uint32(row)})
	}
	s.traces.First = append(s.traces.First, uint32(len(s.rows)))
	return s, nil
}

type someRows struct {
	joined          // whose traces have no times
	places []uint32 // of these in the whole batch
}

// TraceIDs implements storage.TraceLister.
func (s *someRows) TraceIDs(context.Context) (*storage.TraceRows, error) { return &s.traces, nil }

// Traces implements storage.Batch. Few queries ask for it, and a block reads its whole trace table for the times.
func (s *someRows) Traces(ctx context.Context) (*storage.TraceRows, error) {
	all, err := s.parts[0].batch.Traces(ctx)
	if err != nil {
		return nil, err
	}
	t := s.traces
	for _, at := range s.places {
		t.Start, t.End = append(t.Start, all.Start[at]), append(t.End, all.End[at])
	}
	return &t, nil
}

// Tree implements storage.Batch.
func (s *someRows) Tree(context.Context) (*storage.Tree, error) {
	return nil, errors.New("some rows of a batch were asked how they hang together")
}

// Parentless implements storage.ParentlessLister: they are those of the whole batch.
func (s *someRows) Parentless(ctx context.Context) (*storage.Parentless, error) {
	whole, err := storage.ParentlessOf(ctx, s.parts[0].batch)
	if err != nil {
		return nil, err
	}
	out := storage.NewParentless(len(s.rows))
	for i, r := range s.rows {
		if whole.All.Has(int(r.row)) {
			out.Add(i, whole.Roots.Has(int(r.row)))
		}
	}
	return out, nil
}
