package remote

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/column"
	"github.com/clewtrace/clew/storage/trace"
)

// Ingesters of f494173 and bf2859b0 have no column of weights. During a rolling update, the querier fetches
// their spans and reads the trace states itself.

var weightField = storage.Field{Of: storage.OfWeight}

// lacksWeights reports whether a request for columns failed because of that. Those releases have no
// code for it, so this matches their text, which has the number of the field. Later releases know the field.
func lacksWeights(err error) bool {
	s := status.Convert(err)
	return s.Code() == codes.InvalidArgument && strings.Contains(s.Message(), fmt.Sprintf("field %d,", storage.OfWeight))
}

// fetchWithoutWeights is fetch for such an ingester.
func (b *fetcher) fetchWithoutWeights(ctx context.Context, fields []storage.Field) (storage.Column, error) {
	if fields[0] != weightField {
		return b.fetch(ctx, slices.DeleteFunc(fields, func(f storage.Field) bool { return f == weightField }))
	}
	spanIDs, err := b.fetch(ctx, []storage.Field{{Of: storage.OfSpanID}})
	if err != nil {
		return nil, err
	}
	traces, err := b.tracesOf(ctx)
	if err != nil {
		return nil, err
	}
	if err := memory.Of(ctx).Charge(4 * int64(b.rows)); err != nil {
		return nil, err
	}
	spans := spanReader{source: b.source, traces: traces, spanIDs: spanIDs}
	c, err := column.NewWeights(ctx, b.rows, func(row int) []byte { return spans.at(ctx, row) })
	if err != nil || spans.err != nil {
		return nil, errors.Join(err, spans.err)
	}
	b.columns.Store(weightField, c)
	memory.Of(ctx).AtEnd(func() { b.columns.Delete(weightField) })
	return c, nil
}

// spanReader fetches the spans of a batch in row order, a few traces at a time.
type spanReader struct {
	source  *source
	traces  *storage.TraceRows
	spanIDs storage.Column

	trace, fetched int // the index of the current trace, and the number of traces fetched so far
	spans          map[spanKey][]byte
	err            error
}

type spanKey struct {
	trace trace.ID
	span  trace.SpanID
}

// fetchedSpans is about how many spans a spanReader holds.
const fetchedSpans = 2000

// at returns the wire bytes of a row's span. It may return nil for a span without a sampling threshold.
func (r *spanReader) at(ctx context.Context, row int) []byte {
	for int(r.traces.First[r.trace+1]) <= row {
		r.trace++
	}
	if r.trace >= r.fetched && r.err == nil {
		r.err = r.fetch(ctx)
	}
	k := spanKey{trace: r.traces.IDs[r.trace]}
	if n := r.spanIDs.Number(row); n >= 0 {
		copy(k.span[:], r.spanIDs.Value(n).Text)
	}
	return r.spans[k]
}

func (r *spanReader) fetch(ctx context.Context) error {
	t := r.traces
	for r.fetched = r.trace + 1; r.fetched < len(t.IDs) && t.First[r.fetched+1]-t.First[r.trace] <= fetchedSpans; {
		r.fetched++
	}
	fragments, err := r.source.Fragments(ctx, t.IDs[r.trace:r.fetched])
	if err != nil {
		return err
	}
	all, err := trace.AssembleAll(slices.DeleteFunc(fragments, func(b []byte) bool { return !bytes.Contains(b, []byte("ot=")) })...)
	r.spans = map[spanKey][]byte{}
	for _, one := range all {
		for i := range one.Spans {
			r.spans[spanKey{one.ID, one.Spans[i].ID}] = one.Spans[i].Raw
		}
	}
	return err
}
