package engine

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/querier/traceqltest"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
)

// startsRead counts the rows of a batch whose starts are read.
type startsRead struct {
	storage.Paged
	rows *int
}

func (b startsRead) Column(ctx context.Context, f storage.Field) (storage.Column, error) {
	if f == startField {
		*b.rows += b.Rows()
	}
	return b.Paged.Column(ctx, f)
}

func (b startsRead) Page(ctx context.Context, f storage.Field, row int) (c storage.Column, from, to int, err error) {
	if c, from, to, err = b.Paged.Page(ctx, f, row); f == startField {
		*b.rows += to - from
	}
	return c, from, to, err
}

// TestStartsByTrace asks a block on a disk by page and by column: answers are the same, exemplars too.
// Where steps are long beside traces, most starts are not read.
func TestStartsByTrace(t *testing.T) {
	const spans = 20_000
	set, objects := traceqltest.ManySpans(t, spans, epoch), inMemory{}
	set.Seal()
	meta, err := block.Write(t.Context(), objects, set, set.Order(), block.WriteOptions{Tenant: "t", ClusterID: "c", RowGroupRows: 2000, PageRows: 50})
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		query     string
		exemplars int
		few       bool
	}{
		{`{ status = error } | rate()`, 100, true},
		{`{ } | max_over_time(duration)`, 100, true},
		{`{ } | rate() by (name)`, 0, true},
		{`{ } | quantile_over_time(duration, .9) by (resource.service.name)`, 100, false},
		{`({ status = error } | rate()) / ({ } | rate())`, 100, false},
	} {
		q, err := traceql.Parse(c.query)
		if err != nil {
			t.Fatal(err)
		}
		for _, step := range []time.Duration{100 * time.Millisecond, 20 * time.Second} {
			req := &traceql.MetricsRequest{Query: q, Start: epoch, End: epoch + uint64(80*time.Second), Step: uint64(step), Exemplars: c.exemplars}
			var got [2]string
			read := 0
			for k := range got {
				m, err := NewMetrics(req, MetricsOptions{})
				if err != nil {
					t.Fatal(err)
				}
				batches := openedBatches(t, localMemory{objects}, meta, 1<<30)
				for i, b := range batches {
					if _, err := b.Traces(t.Context()); err != nil { // as searches leave them in memory
						t.Fatal(err)
					}
					batches[i] = []storage.Batch{startsRead{b.(storage.Paged), &read}, byColumn{b}}[k]
				}
				got[k] = fmt.Sprintf("%+v", answerOf(t, m, batches...))
			}
			if got[0] != got[1] || got[0] == "[]" {
				t.Errorf("%s, a point each %v: by page %.300s\nby column %.300s", c.query, step, got[0], got[1])
			}
			if c.few && step > time.Second && read > spans/3 {
				t.Errorf("%s, a point each %v: starts of %d spans were read, of %d", c.query, step, read, spans)
			}
		}
	}
}
