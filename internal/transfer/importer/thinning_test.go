package importer

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/clewtrace/clew/compactor"
	"github.com/clewtrace/clew/integration/lab"
	"github.com/clewtrace/clew/integration/lab/compaction"
	it "github.com/clewtrace/clew/internal/transfer/importer/importertest"
	"github.com/clewtrace/clew/storage/retention"
)

// TestWithCompactor lets a real compactor thin and expire imported spans, also in the middle of an import.
func TestWithCompactor(t *testing.T) {
	cfg := compactor.DefaultConfig()
	cfg.Interval, cfg.RetentionRulesDelay, cfg.RetentionRulesFile = 10*time.Minute, 0, filepath.Join(t.TempDir(), "rules.yaml")
	it.Must(0, os.WriteFile(cfg.RetentionRulesFile, []byte(`rules: [{query: '{ span.keep != "yes" }', retention: 3d}]`), 0o600))
	lab.At(t, now, func(t *testing.T) {
		f := newFixture(t)
		f.Checkpoint, f.Policy.Lists = 0, []retention.Rules{{List: []retention.Rule{{Retention: 3 * day}}}}
		compact := func() error {
			compaction.Run(t, f.Store, f.Manifests, cfg, 2*time.Hour)
			return nil
		}
		span := func(n uint64, age time.Duration, keep string) []byte {
			return it.Request("shop", it.Span(n, 1, now.Add(-age), it.Text("keep", keep)))
		}
		kept, young := span(1, 5*day, "yes"), span(2, day, "no")
		// Two copies of an hour, as Tempo's ingesters write them. Both must be in the store before it is thinned.
		hour := slices.Concat(kept, span(3, 5*day, "no"), span(4, 5*day+time.Minute, "no"))
		units := []Unit{f.unit("young", young), then(f.unit("copy 1", hour), compact), then(f.unit("copy 2", hour, span(5, 5*day+time.Minute, "no")), compact),
			f.unit("expires", span(6, 14*day-time.Minute, "yes"))}
		if r := f.run(units...); r.Imported != 6 || r.Problems > 0 {
			t.Errorf("%+v: %q", r, f.reports)
		}
		check := func() {
			t.Helper()
			it.Must(0, compact())
			it.SameSpans(t, f.stored(), slices.Concat(kept, young))
			removed := uint64(0)
			for _, e := range f.state().Blocks {
				removed += e.Removed
			}
			if removed != 3 {
				t.Errorf("the rollups count %d removed spans, want 3", removed)
			}
		}
		check()

		f.Again = true
		if r := f.run(f.unit("copy 3", hour)); r.Imported != 0 || r.LeftOut[Thinned] != 3 {
			t.Errorf("%+v", r)
		}
		f.says("from 2030-05-15T12:", "already downsampled that time", "--- begins", "3 spans: in a time that was already downsampled")
		check()
	})
}
