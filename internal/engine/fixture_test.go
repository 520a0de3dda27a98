package engine

import (
	"fmt"
	"testing"

	"github.com/clewtrace/clew/internal/engine/scan"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived/derivedtest"
)

func compile(t testing.TB, query string, within storage.TimeRange) *Program {
	t.Helper()
	q, err := traceql.Parse(query)
	if err != nil {
		t.Fatalf("%s: %v", query, err)
	}
	p, err := New(q.Pipeline, within)
	if err != nil {
		t.Fatalf("%s: %v", query, err)
	}
	return p
}

// selected returns the spans that a query selects: trace and span ID of each, in the
// order of rows.
func selected(t testing.TB, b storage.Batch, query string) string {
	t.Helper()
	return selectedWithin(t, b, query, storage.TimeRange{})
}

func selectedWithin(t testing.TB, b storage.Batch, query string, within storage.TimeRange) string {
	t.Helper()
	ctx := derivedtest.Context(t)
	rows, err := compile(t, query, within).SelectRows(ctx, b, nil)
	if err != nil {
		t.Fatalf("%s: %v", query, err)
	}
	traces, err := b.Traces(ctx)
	if err != nil {
		t.Fatal(err)
	}
	ids, err := b.Column(ctx, storage.Field{Of: storage.OfSpanID})
	if err != nil {
		t.Fatal(err)
	}
	out := ""
	r := scan.Scan{Traces: traces}
	for row := range rows.Each {
		out += fmt.Sprintf(" %d.%d", traces.IDs[r.TraceOf(row)][15], ids.Value(ids.Number(row)).Text[7])
	}
	if out == "" {
		return ""
	}
	return out[1:]
}
