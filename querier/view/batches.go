package view

import (
	"cmp"
	"context"
	"slices"

	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/crossblock/traceindex"
	"github.com/clewtrace/clew/storage/tenant/redact"
	"github.com/clewtrace/clew/storage/trace"
)

// Batch is a batch of a view, and which of its rows count.
type Batch struct {
	// Spans has all rows of the batch, as the user may see them.
	Spans storage.Batch
	// Traces is the set of traces to evaluate here. nil means all.
	Traces storage.Bitmap
	// Except is a set of rows that do not count although their traces do. nil means none.
	Except storage.Bitmap
	// Split is the set of traces that count, and must be joined with other fragments first. They
	// are not in Traces. nil means none.
	Split storage.Bitmap
}

// Empty reports whether there is no trace to evaluate in the batch itself.
func (b *Batch) Empty() bool { return b.Traces != nil && !b.Traces.Any() }

// Rows returns the set of rows to evaluate here.
func (b *Batch) Rows(ctx context.Context) (storage.Bitmap, error) {
	rows := storage.NewBitmap(b.Spans.Rows())
	if b.Traces == nil {
		rows.SetRange(0, b.Spans.Rows())
	} else if !b.Empty() {
		t, err := storage.TraceIDsOf(ctx, b.Spans)
		if err != nil {
			return nil, err
		}
		for at := range b.Traces.Each {
			rows.SetRange(int(t.First[at]), int(t.First[at+1]))
		}
	}
	for w, word := range b.Except {
		rows[w] &^= word
	}
	return rows, nil
}

// SpansOf returns the Spans of each batch.
func SpansOf(batches []Batch) []storage.Batch {
	out := make([]storage.Batch, len(batches))
	for n := range batches {
		out[n] = batches[n].Spans
	}
	return out
}

// forUser returns a batch as the user may see it. The batch must not have redacted attributes.
func (s *Set) forUser(b storage.Batch) storage.Batch {
	return s.reader.Batches([]storage.Batch{b})[0]
}

// redacted returns a stored batch of the view as the user may see it.
func (v View) redacted(ctx context.Context, b storage.Batch) (storage.Batch, error) {
	b, err := v.withoutRedacted(ctx, b)
	if err != nil {
		return nil, err
	}
	return v.set.forUser(b), nil
}

// NumberOf returns the number that a Batch.Spans of the view has within its source.
func (v View) NumberOf(b storage.Batch) int {
	return slices.Index(v.set.Opened(v.Source).Batches, redact.Stored(b))
}

// Batches returns the batches of the view. It reads no columns of spans.
func (v View) Batches(ctx context.Context) ([]Batch, error) {
	return v.BatchesWhere(ctx, nil)
}

// BatchesWhere returns those batches of the view that keep accepts, or all if it is nil. n is as for NumberOf.
// Deciding which traces count takes a pass over their IDs, which this saves for the others. If keep lists some
// traces, the caller ignores the rest, which may then not count.
func (v View) BatchesWhere(ctx context.Context, keep func(n int, spans storage.Batch) (among []uint32, ok bool)) ([]Batch, error) {
	s := v.set
	o, err := s.OpenAsStep(ctx, v.Source)
	if err != nil {
		return nil, err
	}
	duplicates, err := s.duplicates.Rows(ctx, o, v.hiddenDuplicates())
	if err != nil {
		return nil, err
	}
	from, to := s.OwnBatches(v.Source, len(o.Batches))
	if v.Part != nil && v.Part.Live() {
		from, to = v.Part.Batch, v.Part.Batch+1
	}
	stored, duplicates := o.Batches[from:to], duplicates[from:to]
	byTrace := !s.Shard.All() || !v.Shard().All() || s.tombstones.mayHold(v.Source)
	if s.unit == Traces && !byTrace {
		byTrace = s.Split.HasAnyIn(v.Source) || len(s.leftOutOf(v.Source).traces) > 0
	}
	deleted, err := v.deletedIn(ctx, stored)
	if err != nil {
		return nil, err
	}
	stored, duplicates, deleted = inSample(v, from, stored), inSample(v, from, duplicates), inSample(v, from, deleted)
	out := make([]Batch, len(stored))
	for n, b := range stored {
		if out[n].Spans, err = v.redacted(ctx, b); err != nil {
			return nil, err
		}
		var among []uint32
		isKept := true
		if keep != nil {
			among, isKept = keep(slices.Index(o.Batches, b), out[n].Spans)
		}
		if !isKept {
			out[n].Spans = nil
		} else if byTrace || duplicates[n] != nil {
			t, err := storage.TraceIDsOf(ctx, b)
			if err == nil {
				err = v.mark(ctx, &out[n], t, among, deleted[n], duplicates[n])
			}
			if err != nil {
				return nil, err
			}
		}
	}
	return slices.DeleteFunc(out, func(b Batch) bool { return b.Spans == nil }), nil
}

// mark decides for each trace of a batch whether it counts, given the traces that are deleted and the rows
// that are duplicates. If among is not empty, no other traces count.
func (v View) mark(ctx context.Context, b *Batch, t *storage.TraceRows, among []uint32, deleted, duplicates storage.Bitmap) error {
	s := v.set
	shard := v.Shard()
	counted := storage.NewBitmap(len(t.IDs))
	all := len(among) == 0
	taken := s.leftOutOf(v.Source).traces
	for at := range cmp.Or(len(among), len(t.IDs)) {
		if at%storage.StepsPerCheck == 0 && ctx.Err() != nil {
			return ctx.Err()
		}
		if len(among) > 0 {
			at = int(among[at])
		}
		here := !s.hides(t.IDs, at, deleted) && shard.Has(&t.IDs[at]) && !taken[t.IDs[at]]
		if here && s.unit == Traces {
			if hash := traceindex.Hash(&t.IDs[at]); s.Split.Has(hash) {
				repeated := s.repeated.in(hash, v.Source)
				if here = !repeated && s.onlyOriginal(hash, v.Source); !here && !repeated {
					if b.Split == nil {
						b.Split = storage.NewBitmap(len(t.IDs))
					}
					b.Split.Set(at)
				}
			}
		} else if here && duplicates != nil {
			from, to := int(t.First[at]), int(t.First[at+1])
			n := duplicates.CountRange(from, to)
			if here = n == 0 || n < to-from && s.unit != Values; here && n > 0 {
				b.Except = duplicates
			}
		}
		if all = all && here; here {
			counted.Set(at)
		}
	}
	if !all {
		b.Traces = counted
	}
	return nil
}

// Size returns how many spans and traces a query looks at in some batches of the view.
func (v View) Size(ctx context.Context, batches []Batch) (spans, traces int64, err error) {
	if _, isBlock := v.source().BlockKey(); isBlock && v.isUndivided() {
		return int64(v.source().Bounds.Spans), int64(v.source().Bounds.Traces), nil
	}
	for _, b := range batches {
		t, err := storage.TraceIDsOf(ctx, b.Spans)
		if err != nil {
			return 0, 0, err
		}
		spans, traces = spans+int64(b.Spans.Rows()), traces+int64(len(t.IDs))
	}
	return spans, traces, nil
}

// Each calls read for each batch in turn, as one step of the query and within its limits. It
// prefetches fields. read gets the number of the batch within the view.
func (v View) Each(ctx context.Context, step string, fields []storage.Field, read func(ctx context.Context, n int, b *Batch) error) error {
	batches, err := v.Batches(ctx)
	if err != nil {
		return err
	}
	return v.set.Step(ctx, step, v.Name(), func(ctx context.Context, step *traceql.PlanStep) error {
		prefetch := snapshot.NewPrefetch(SpansOf(batches), func(context.Context, int) []storage.Field { return fields }).Start(ctx)
		for n := range batches {
			step.Spans += int64(batches[n].Spans.Rows())
			err := v.set.ReadBatch(ctx, prefetch, n, 0, func(ctx context.Context) error { return read(ctx, n, &batches[n]) })
			if err != nil {
				return err
			}
		}
		return nil
	})
}

// eachOf calls read for each stored batch that has some of the traces with the given ordinals, and
// prefetches fields of those batches. Only one goroutine at a time may call it for a source.
func (v View) eachOf(ctx context.Context, ordinals []uint32, fields []storage.Field, read func(n int, b storage.Batch, traces []uint32) error) error {
	o, err := v.set.Open(ctx, v.Source)
	if err != nil {
		return err
	}
	traces, err := o.ByBatch(ctx, ordinals)
	if err != nil {
		return err
	}
	prefetch := snapshot.NewPrefetch(v.set.reader.Batches(o.Batches), func(_ context.Context, n int) []storage.Field {
		if len(traces[n]) == 0 {
			return nil
		}
		return fields
	}).Start(ctx)
	for n, list := range traces {
		if len(list) > 0 {
			if err := prefetch.Read(ctx, n, func() error { return read(n, o.Batches[n], list) }); err != nil {
				return err
			}
		}
	}
	return nil
}

// TraceReader reads the traces at some indexes of a batch. The indexes ascend.
type TraceReader func(ctx context.Context, b storage.Batch, traces []uint32) error

// EachTrace calls read for each batch that has some of the traces with the given ordinals. It
// prefetches fields, and releases the memory of each batch afterwards.
func (v View) EachTrace(ctx context.Context, ordinals []uint32, fields []storage.Field, read TraceReader) error {
	return v.eachOf(ctx, ordinals, fields, func(_ int, b storage.Batch, traces []uint32) error {
		ctx, done := memory.Step(ctx)
		defer done()
		b, err := v.redacted(ctx, b)
		if err != nil {
			return err
		}
		return read(ctx, b, traces)
	})
}

// EachExcerpt is EachTrace for few traces. It reads only the pages that have them.
func (v View) EachExcerpt(ctx context.Context, ordinals []uint32, fields []storage.Field, read TraceReader) error {
	return v.eachOf(ctx, ordinals, fields, func(_ int, b storage.Batch, traces []uint32) error {
		ctx, leave := v.set.EnterBatch(ctx, b)
		defer leave()
		b, traces, err := storage.ExcerptOf(ctx, b, traces, fields)
		if err == nil {
			b, err = v.redacted(ctx, b)
		}
		if err != nil {
			return err
		}
		return read(ctx, b, traces)
	})
}

// Ordinals returns the ordinals of those of some traces that count in the view.
func (v View) Ordinals(ctx context.Context, ids []trace.ID) (ordinals []uint32, err error) {
	if ids, err = withoutHidden(ctx, v, ids, func(id *trace.ID) trace.ID { return *id }); len(ids) == 0 {
		return nil, err
	}
	places, err := v.source().Handle.Locate(ctx, ids)
	for _, at := range places {
		if at.Found {
			ordinals = append(ordinals, at.Ordinal)
		}
	}
	return ordinals, err
}

// ByBatch returns, by NumberOf, the indexes of those of some traces that count in the view. It returns nil if there are
// none, which the Bloom filters of a block usually tell without its index. It is not safe for concurrent use.
func (v View) ByBatch(ctx context.Context, ids []trace.ID) ([][]uint32, error) {
	ordinals, err := v.Ordinals(ctx, ids)
	if err != nil || len(ordinals) == 0 {
		return nil, err
	}
	o, err := v.set.OpenAsStep(ctx, v.Source)
	if err != nil {
		return nil, err
	}
	return o.ByBatch(ctx, ordinals)
}
