package duplicates

import (
	"bytes"
	"cmp"
	"context"
	"math"
	"slices"

	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace"
)

// Spans holds the spans of one source, opened for comparison. The spans must not change. It is not safe
// for concurrent use.
type Spans struct {
	// LastStart is the latest start of any span. It may be left 0 if that is before the year 2262.
	LastStart uint64

	key     Key
	batches []storage.Batch
	traces  []*storage.TraceRows
	first   []uint32   // index of each batch's first trace, followed by the total
	wanted  [][]uint32 // per batch, the ascending indexes of the traces whose columns are read
	columns spanColumns
	opened  int    // the batch that columns belongs to
	release func() // frees the memory of columns; nil if no columns are loaded
}

// spanColumns are the columns that distinguish spans. They may cover only the wanted traces.
type spanColumns struct {
	excerpt
	starts []int64
	ids    storage.Column // nil unless they are needed
}

// The fields that are compared in the first and second pass. Start times come first, because queries read
// them anyway and span IDs are the largest column of a block.
var (
	comparedFirst = []storage.Field{{Of: storage.OfStart}}
	comparedThen  = []storage.Field{{Of: storage.OfStart}, {Of: storage.OfSpanID}}
)

// Open prepares the batches of a source for comparison. The key may be zero.
func Open(ctx context.Context, k Key, batches []storage.Batch) (*Spans, error) {
	s := &Spans{key: k, batches: batches, first: []uint32{0}}
	for _, b := range batches {
		t, err := b.Traces(ctx)
		if err != nil {
			return nil, err
		}
		s.traces = append(s.traces, t)
		s.first = append(s.first, s.first[len(s.first)-1]+uint32(len(t.IDs)))
	}
	return s, nil
}

// fragment is the part of a trace that is in one source.
type fragment struct {
	batch    int
	at       uint32 // index of the trace in the batch
	trace    *trace.ID
	from, to uint32 // rows
	start    uint64 // the earliest span start
	end      uint64 // no span starts later
}

func (s *Spans) fragment(place uint32) fragment {
	n, _ := slices.BinarySearch(s.first, place+1)
	n--
	t, at := s.traces[n], place-s.first[n]
	end := max(t.Start[at], t.End[at])
	if s.LastStart > math.MaxInt64 { // the end of such a span may have wrapped around, so the trace's end is no bound
		end = s.LastStart
	}
	return fragment{n, at, &t.IDs[at], t.First[at], t.First[at+1], t.Start[at], end}
}

// span is a row of a batch, with the fields that distinguish it.
type span struct {
	id    trace.SpanID
	start int64
	batch int
	row   uint32
}

func compareSpans(a, b span) int {
	return cmp.Or(bytes.Compare(a.id[:], b.id[:]), cmp.Compare(a.start, b.start))
}

// openBatch reads the columns of batch n, unless they are already loaded.
func (s *Spans) openBatch(ctx context.Context, n int, ids bool) error {
	if s.release != nil && s.opened == n && (s.columns.ids != nil || !ids) {
		return nil
	}
	s.Close() // traces and batches are both ordered by trace ID
	step, release := memory.Step(ctx)
	s.release, s.opened = release, n
	fields := comparedFirst
	if ids {
		fields = comparedThen
	}
	ctx = storage.WithFields(step, fields)
	var err error
	if s.columns.excerpt, err = s.excerptOf(ctx, n, s.wanted[n], fields); err != nil {
		return err
	}
	b := s.columns.batch
	starts, err := b.Column(ctx, storage.Field{Of: storage.OfStart})
	if err != nil {
		return err
	}
	s.columns.starts = starts.Ints()
	if ids {
		s.columns.ids, err = b.Column(ctx, storage.Field{Of: storage.OfSpanID})
	}
	return err
}

// appendStarts appends the sorted start times of a fragment's spans.
func (s *Spans) appendStarts(ctx context.Context, out []int64, f *fragment) ([]int64, error) {
	if err := s.openBatch(ctx, f.batch, false); err != nil {
		return nil, err
	}
	from := len(out)
	out = append(out, s.columns.starts[s.columns.rowOf(f.at, f.from):][:f.to-f.from]...)
	slices.Sort(out[from:])
	return out, nil
}

// appendSpans appends the sorted spans of a fragment.
func (s *Spans) appendSpans(ctx context.Context, out []span, f *fragment) ([]span, error) {
	if err := s.openBatch(ctx, f.batch, true); err != nil {
		return nil, err
	}
	c, from := &s.columns, len(out)
	for row, there := f.from, c.rowOf(f.at, f.from); row < f.to; row, there = row+1, there+1 {
		out = append(out, span{start: c.starts[there], batch: f.batch, row: row})
		if n := c.ids.Number(int(there)); n >= 0 {
			copy(out[len(out)-1].id[:], c.ids.Value(n).Text)
		}
	}
	slices.SortFunc(out[from:], compareSpans)
	return out, nil
}

// Close releases the loaded columns.
func (s *Spans) Close() {
	if s.release != nil {
		s.release()
	}
	s.columns, s.release = spanColumns{}, nil
}
