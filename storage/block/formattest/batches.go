package formattest

import (
	"context"
	"testing"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/storagetest/rowstest"
	"github.com/clewtrace/clew/storage/trace"
)

// Assembled returns the traces of a Set.
func Assembled(t testing.TB, s *columns.Set) (out []*trace.Trace) {
	t.Helper()
	for _, p := range s.Parts() {
		for i := range uint32(s.NumTraces()) {
			raw, found, err := p.Fragment(context.Background(), nil, s.TraceAt(i).ID)
			if err != nil {
				t.Fatal(err)
			}
			if found {
				tr, err := trace.Assemble(raw)
				if err != nil {
					t.Fatal(err)
				}
				out = append(out, tr)
			}
		}
	}
	return out
}

// CheckBatches compares the columns that a block's batches return with the expected traces.
func CheckBatches(t *testing.T, b interface {
	Parts(ctx context.Context) ([]storage.Source, error)
}, want []*trace.Trace) {
	t.Helper()
	parts, err := b.Parts(context.Background())
	if err != nil {
		t.Fatal(err)
	}
	rowstest.Check[storage.Source](t, parts, want)
}
