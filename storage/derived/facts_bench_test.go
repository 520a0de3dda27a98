package derived_test

import (
	"context"
	"testing"

	"github.com/clewtrace/clew/internal/loadgen"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/derived"
)

// forgetfulBatch does not keep its facts.
type forgetfulBatch struct{ liveBatch }

type liveBatch interface {
	storage.Batch
	Parentless(context.Context) (*storage.Parentless, error)
}

// BenchmarkFacts reads the facts of more live spans than the CPU's cache holds.
func BenchmarkFacts(b *testing.B) {
	cfg := loadgen.DefaultConfig()
	cfg.Spans = 200_000
	g, err := loadgen.New(cfg)
	if err != nil {
		b.Fatal(err)
	}
	set := columns.New("live", columns.DefaultOptions())
	for r, ok := g.Next(nil); ok; r, ok = g.Next(nil) {
		if _, err := set.Append(r.Body, uint64(r.Clock)); err != nil {
			b.Fatal(err)
		}
	}
	batches, err := set.Parts()[0].(storage.Scanner).Batches(b.Context())
	if err != nil {
		b.Fatal(err)
	}
	for b.Loop() {
		for _, batch := range batches {
			if _, err := derived.ReadFacts(b.Context(), forgetfulBatch{batch.(liveBatch)}); err != nil {
				b.Fatal(err)
			}
		}
	}
	b.ReportMetric(float64(b.Elapsed())/float64(b.N)/float64(cfg.Spans), "ns/span")
}
