package rollups_test

import (
	"testing"

	"github.com/clewtrace/clew/internal/loadgen"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/derived/derivedtest"
	"github.com/clewtrace/clew/storage/rollups"
)

// BenchmarkEdges counts live spans, whose batches keep their facts. BenchmarkFacts has the cost of those.
func BenchmarkEdges(b *testing.B) {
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
	batches, err := set.Parts()[0].(storage.Scanner).Batches(derivedtest.Context(b))
	if err != nil {
		b.Fatal(err)
	}
	ctx := derivedtest.Context(b)
	for b.Loop() {
		table := rollups.NewTable(rollups.Finest)
		for _, batch := range batches {
			if err := rollups.CountEdges(ctx, batch, func(int) *rollups.Table { return table }); err != nil {
				b.Fatal(err)
			}
		}
	}
}
