package atscale

import (
	"log/slog"
	"testing"
	"time"

	"github.com/clewtrace/clew/compactor"
	"github.com/clewtrace/clew/internal/cluster/ring"
	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/storagetest/effort"
)

func totalBytes(s *manifest.State) (bytes uint64) {
	for _, e := range s.Blocks {
		bytes += e.Bytes()
	}
	return bytes
}

// TestUpkeep measures what the owner of a large tenant does besides merges: its sweep, its passes with a size
// limit, and its status. The manifest records the removal of many blocks that an earlier owner has deleted.
func TestUpkeep(t *testing.T) {
	effort.Require(t, effort.Full)
	s := million()
	s.days = max(s.days, 0.25)
	simulate(t, s, func(w *world) {
		p, before := w.start("compactor", ring.Compactor), w.manifest()
		cfg := compactor.DefaultConfig()
		cfg.Retention, cfg.RetentionBytes = 0, setting.SizeLimit(totalBytes(before)-1)
		c := must(compactor.New(p.manifests, listedBlocks{p.store, w}, cfg, compactor.Options{Logger: slog.New(failOnError{t, p}),
			Owns: func(work string) bool { return work == string(big) }, AllPeersNotify: func() bool { return true }}))
		c.ManifestChanged(big)
		p.spawn(c.Run)
		spent := func(work func()) time.Duration {
			began := cpuTime()
			work()
			return cpuTime() - began
		}
		cpu := spent(func() { w.run(10 * time.Minute) })
		w.report("the first ten minutes, with a sweep", "%.1f CPU-s; listing takes %s", cpu.Seconds(), &w.listings)
		w.run(20 * time.Minute)
		cpu = spent(func() { w.run(100 * cfg.Interval) })
		w.report("a pass with a size limit", "%.1f ms of CPU", cpu.Seconds()*1000/100)
		cpu = spent(func() {
			for range 100 {
				c.Status()
			}
		})
		w.report("status", "%.1f ms of CPU", cpu.Seconds()*1000/100)

		after, objects := w.manifest(), int64(0)
		for _, e := range before.Blocks {
			if after.Block(e.ID) == nil {
				objects += int64(len(e.Objects()))
			}
		}
		if left := totalBytes(after); left > uint64(cfg.RetentionBytes) || left < uint64(cfg.RetentionBytes)*3/4 {
			t.Errorf("%d bytes are left with a limit of %d", left, cfg.RetentionBytes)
		}
		if deletes := w.server.traffic("blocks").Deletes; deletes != objects {
			t.Errorf("%d objects were deleted, and %d have expired", deletes, objects)
		}
		if n := w.listings.count(); n != 1 {
			t.Errorf("all blocks were listed %d times", n)
		}
	})
}
