package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/clewtrace/clew/integration/bench/harness"
	"github.com/clewtrace/clew/integration/bench/host"
	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/internal/wait"
	"github.com/clewtrace/clew/storage/backend/local"
)

// ingestRun is the way of some spans from their client into merged blocks.
type ingestRun struct {
	*writeRun
	merge    compaction
	mergeCPU time.Duration // including the compactor's indexes of the merged blocks
}

// ingestFigures are the rows of the table.
var ingestFigures = []struct {
	name  string
	value func(*ingestRun) float64
}{
	{"CPU-s for a million spans, until they are in merged blocks", func(r *ingestRun) float64 { return r.perMillion(r.allCPU + r.mergeCPU) }},
	{"… until the last acknowledgement", func(r *ingestRun) float64 { return r.perMillion(r.ackCPU) }},
	{"… until they are in blocks", func(r *ingestRun) float64 { return r.perMillion(r.allCPU) }},
	{"… to merge, verify and index those", func(r *ingestRun) float64 { return r.perMillion(r.mergeCPU) }},
	{"bytes a span, as cut", func(r *ingestRun) float64 { return r.perSpan(r.blocks) }},
	{"bytes a span, merged", func(r *ingestRun) float64 { return r.merge.bytesPerSpan() }},
	{"peak MiB, until they are in blocks", func(r *ingestRun) float64 { return float64(r.peak >> 20) }},
	{"peak MiB of the merge", func(r *ingestRun) float64 { return r.merge.peakMiB() }},
}

// ingestPart compares the cost of ingest with that of the binary of -against. Rollups cost most where a
// minute has few spans, so it runs at the rate of a busy system and of a quiet one.
func ingestPart(l *lab, out io.Writer) error {
	if l.Against == "" {
		return errors.New("name the binary to compare with: -against BINARY")
	}
	fmt.Fprintf(out, "\nMachine: %s. Medians of %d runs of %d spans. Both binaries run at the same time.\n\n", host.Describe(l.Dir), l.Runs, l.Spans)
	fmt.Fprint(out, "| spans a second | figure | this binary | the other | ratio | range of the ratio |\n|---|---|---|---|---|---|\n")
	for _, rate := range []int64{20_000, 1_000} {
		runs := make([][2]*ingestRun, l.Runs)
		for i := range runs {
			var err error
			runs[i], err = l.ingestWithBoth(harness.Traffic{Window: time.Duration(l.Spans) * time.Second / time.Duration(rate), End: l.Began})
			if err != nil {
				return err
			}
		}
		for _, f := range ingestFigures {
			var own, other, ratios []float64
			for _, r := range runs {
				a, b := f.value(r[0]), f.value(r[1])
				own, other, ratios = append(own, a), append(other, b), append(ratios, a/b)
			}
			fmt.Fprintf(out, "| %d | %s | %.4g | %.4g | %.3f | %.3f to %.3f |\n", rate, f.name,
				harness.Median(own), harness.Median(other), harness.Median(ratios), slices.Min(ratios), slices.Max(ratios))
		}
	}
	return nil
}

// ingestWithBoth runs both binaries at the same time, so that other load on the machine affects both.
func (l *lab) ingestWithBoth(t harness.Traffic) (runs [2]*ingestRun, err error) {
	var both errgroup.Group
	for i, binary := range []string{l.Binary, l.Against} {
		both.Go(func() error {
			dir, err := os.MkdirTemp(l.Dir, filepath.Base(binary)+"-")
			if err != nil {
				return err
			}
			rig := *l.Rig
			rig.Binary, rig.Dir = binary, dir
			runs[i], err = (&lab{Rig: &rig}).ingest(t)
			if !l.Keep {
				err = errors.Join(err, os.RemoveAll(dir))
			}
			return err
		})
	}
	err = both.Wait()
	return runs, err
}

// ingest has one server cut the traffic into about three blocks, and another one merge them. The first would do
// that only when the hour is over.
func (l *lab) ingest(t harness.Traffic) (*ingestRun, error) {
	const liveBytesPerSpan, defaultBlockBytes = 190, 200 << 20
	s, err := l.NewServer("", fmt.Sprint("ingester.block.max_bytes=", min(l.Spans*liveBytesPerSpan/3, defaultBlockBytes)))
	if err != nil {
		return nil, err
	}
	defer l.Discard(s)
	w, err := l.writeRun(s, t)
	if err != nil {
		return nil, err
	}
	if w.flushErr != nil {
		return nil, w.flushErr
	}
	cut, err := local.OpenReadOnly(vfs.OS{}, filepath.ToSlash(filepath.Join(s.DataDir, harness.StoreDir)))
	if err != nil {
		return nil, err
	}
	defer cut.Close()
	r := &ingestRun{writeRun: w}
	return r, l.mergeAndIndex(&cachedStore{store: cut}, r)
}

// mergeAndIndex has a server merge all blocks of a store, and waits until it has nothing left to do.
func (l *lab) mergeAndIndex(cut *cachedStore, r *ingestRun) error {
	metas, err := readMetas(l.Ctx, cut.store)
	if err != nil {
		return err
	}
	if len(metas) < 2 {
		return fmt.Errorf("%d blocks cannot be merged: lower ingester.block.max_bytes, or send more spans", len(metas))
	}
	p, err := l.newStoreLocation(false)
	if err != nil {
		return err
	}
	if err := p.fill(l.Ctx, cut, metas); err != nil {
		return err
	}
	s, err := l.NewServer(p.dataDir, harness.MergeSoon...)
	if err != nil {
		return err
	}
	defer l.Discard(s)
	r.mergeCPU, err = harness.CPUOf(s, func() error {
		if err := r.merge.watch(l, s); err != nil {
			return err
		}
		wait.Sleep(l.Ctx, 3*time.Second) // for some passes of the compactor, which start its indexes
		return s.WaitQuiet(l.Ctx)
	})
	if err != nil {
		return err
	}
	if _, err := s.Stop(); err != nil {
		return err
	}
	return r.merge.look(l.Ctx, p, nil)
}
