package main

import (
	"context"
	"fmt"
	"time"

	"github.com/clewtrace/clew/integration/bench/harness"
	"github.com/clewtrace/clew/integration/bench/host"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/blocklist"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
)

// mergeInputs is the number of input blocks in the compaction benchmarks.
const mergeInputs = 64

// compaction is the cost of merging the blocks that a server found at startup.
type compaction struct {
	inputs, outputs int
	spans           uint64  // of the outputs
	bytes           uint64  // of all their objects
	merged          float64 // spans that went into merges
	cpu, took       time.Duration
	peak            int64
}

func (c *compaction) cpuPerMillion() float64 { return c.cpu.Seconds() * 1e6 / c.merged }
func (c *compaction) peakMiB() float64       { return float64(c.peak) / (1 << 20) }
func (c *compaction) bytesPerSpan() float64  { return float64(c.bytes) / float64(c.spans) }

// inputs returns 8 million spans in blocks as ingesters cut them.
func (l *lab) inputs() (*cachedStore, error) {
	return l.cut(blockPlan{name: "inputs", spans: 8 * l.Spans, perSecond: 20_000, least: int(l.Spans * 16 / 1000), most: int(l.Spans * 70 / 1000)})
}

// compact has a server merge the first few blocks of a cached store, or all of them if few is 0. If keep
// is not nil, the output blocks are copied to it.
func (l *lab) compact(s *cachedStore, few int, remote bool, keep backend.Store) (*compaction, error) {
	metas, err := readMetas(l.Ctx, s.store)
	if err != nil {
		return nil, err
	}
	if few > 0 {
		metas = metas[:min(few, len(metas))]
	}
	p, err := l.newStoreLocation(remote)
	if err != nil {
		return nil, err
	}
	if err := p.fill(l.Ctx, s, metas); err != nil {
		return nil, err
	}
	srv, err := l.NewServer(p.dataDir, append(p.settings, harness.MergeSoon...)...)
	if err != nil {
		return nil, err
	}
	defer l.Discard(srv)
	c := &compaction{inputs: len(metas)}
	if err := c.watch(l, srv); err != nil {
		return nil, err
	}
	if _, err := srv.Stop(); err != nil {
		return nil, err
	}
	var rows uint64
	for _, m := range metas {
		rows += m.Rows
	}
	if err := c.look(l.Ctx, p, keep); err != nil {
		return nil, err
	}
	if c.spans != rows {
		return nil, fmt.Errorf("merges made %d spans of %d", c.spans, rows)
	}
	l.Progress("%d blocks merged into %d: %.2f CPU-s, %.0f MiB", c.inputs, c.outputs, c.cpu.Seconds(), float64(c.peak)/(1<<20))
	return c, nil
}

// watch waits until nothing is left to merge.
func (c *compaction) watch(l *lab, srv *harness.Server) error {
	if err := srv.WaitRead(l.Ctx); err != nil {
		return err
	}
	before, err := host.CPU(srv.PID())
	if err != nil {
		return err
	}
	began, failed := time.Now(), false
	err = srv.WaitFor(l.Ctx, "merge all blocks", 10*time.Minute, 250*time.Millisecond, func() bool {
		v, err := srv.Metrics()
		failed = err == nil && v[harness.MergeFailures] > 0
		c.merged = v[harness.MergedSpans]
		return failed || err == nil && c.merged > 0 && v[harness.BlocksToMerge] == 0
	})
	if failed {
		err = fmt.Errorf("a merge failed: %s", srv.LogTail())
	}
	if err != nil {
		return err
	}
	c.took = time.Since(began)
	after, err := host.CPU(srv.PID())
	if err != nil {
		return err
	}
	c.cpu = after - before
	c.peak, err = host.Peak(srv.PID())
	return err
}

// look adds up the output blocks, and copies them to keep if it is not nil.
func (c *compaction) look(ctx context.Context, p *storeLocation, keep backend.Store) error {
	store, err := p.open()
	if err != nil {
		return err
	}
	defer store.Close()
	lists, err := manifest.Open(store, manifest.Options{})
	if err != nil {
		return err
	}
	s, err := lists.Read(ctx, tenant.Single, 0)
	if err != nil {
		return err
	}
	metas, err := readMetas(ctx, store)
	if err != nil {
		return err
	}
	for _, m := range metas {
		if s.Block(m.Block) == nil { // an input
			continue
		}
		c.outputs++
		c.spans += m.Rows
		if err := store.List(ctx, backend.BlockPrefix(m.Tenant, m.Block), func(o backend.Object) error {
			c.bytes += uint64(o.Size)
			return nil
		}); err != nil {
			return err
		}
		if keep != nil {
			if err := blocklist.New(keep, nil, blocklist.Options{}).Upload(ctx, store, m); err != nil {
				return err
			}
		}
	}
	return nil
}

// newMerges merges the same blocks once per run.
func (l *lab) newMerges() (out []*compaction, err error) {
	s, err := l.inputs()
	for err == nil && len(out) < l.Runs {
		var c *compaction
		if c, err = l.compact(s, mergeInputs, false, nil); err == nil {
			out = append(out, c)
		}
	}
	return out, err
}

// ofMerges collects one value from each compaction run.
func (l *lab) ofMerges(format string, value func(*compaction) float64) (measured, error) {
	runs, err := l.merged.get(l.newMerges)
	if err != nil {
		return measured{}, err
	}
	m := measured{format: format}
	for _, c := range runs {
		m.values = append(m.values, value(c))
	}
	c := runs[len(runs)-1]
	m.note = fmt.Sprintf("%d blocks of %.0f spans became %d; %.1f s", c.inputs, c.merged/float64(c.inputs), c.outputs, c.took.Seconds())
	return m, nil
}

func mergeCPU(l *lab) (measured, error) { return l.ofMerges("%.2f CPU-s", (*compaction).cpuPerMillion) }

func mergeMemory(l *lab) (measured, error) { return l.ofMerges("%.0f MiB", (*compaction).peakMiB) }

func mergedBytes(l *lab) (measured, error) { return l.ofMerges("%.1f B", (*compaction).bytesPerSpan) }

// mergeRemote merges the blocks in a bucket.
func mergeRemote(l *lab) (measured, error) {
	s, err := l.inputs()
	if err != nil {
		return measured{}, err
	}
	c, err := l.compact(s, mergeInputs, true, nil)
	if err != nil {
		return measured{}, err
	}
	return measured{values: []float64{c.cpuPerMillion()}, format: "%.2f CPU-s", note: fmt.Sprintf("%.0f MiB; %.1f s", c.peakMiB(), c.took.Seconds())}, nil
}

// mergeGiant merges blocks that share one trace of a million spans.
func mergeGiant(l *lab) (measured, error) {
	s, err := l.cut(blockPlan{name: "giant", spans: mergeInputs * l.Spans * 43 / 1000, perSecond: 20_000, least: int(l.Spans * 16 / 1000), most: int(l.Spans * 70 / 1000), giant: l.Spans})
	if err != nil {
		return measured{}, err
	}
	c, err := l.compact(s, mergeInputs, false, nil)
	if err != nil {
		return measured{}, err
	}
	return measured{values: []float64{c.peakMiB()}, format: "%.0f MiB", note: fmt.Sprintf("%d blocks, %d spans in one trace; %.2f CPU-s per million spans", c.inputs, l.Spans, c.cpuPerMillion())}, nil
}
