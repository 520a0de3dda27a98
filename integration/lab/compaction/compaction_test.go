package compaction

import (
	"testing"
	"time"

	"github.com/clewtrace/clew/compactor"
	"github.com/clewtrace/clew/integration/lab"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/tenant"
)

// TestWholeLab runs an ingester, a compactor and a querier together on the virtual clock.
func TestWholeLab(t *testing.T) {
	now := time.Date(2060, 1, 1, 12, 10, 0, 0, time.UTC)
	lab.At(t, now, func(t *testing.T) {
		const blocks = 8
		l := lab.New(t)
		for n := range uint64(blocks) {
			l.Next.Add(spans.Span{Trace: spans.TraceID(1), ID: spans.ID(n + 1), Service: "shop", Start: now, Duration: time.Second})
			l.Push(tenant.Single, true)
		}
		manifests, err := manifest.Open(l.Blocks.Store(), manifest.Options{})
		if err != nil {
			t.Fatal(err)
		}
		cfg := compactor.DefaultConfig()
		cfg.Interval = 10 * time.Minute
		Run(t, l.Blocks.Store(), manifests, cfg, 2*time.Hour)

		state, err := manifests.Read(t.Context(), tenant.Single, 0)
		if err != nil || len(state.Blocks) != 1 {
			t.Fatalf("the blocks were not merged into one: %+v, %v", state, err)
		}
		found, _, err := l.Querier.Trace(t.Context(), tenant.Single, spans.TraceID(1), storage.TimeRange{})
		if err != nil || found == nil || len(found.Spans) != blocks {
			t.Errorf("got %+v, %v; want %d spans", found, err, blocks)
		}
	})
}
