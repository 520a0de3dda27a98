package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/clewtrace/clew/integration/bench/harness"
	"github.com/clewtrace/clew/integration/bench/host"
	"github.com/clewtrace/clew/internal/loadgen"
	"github.com/clewtrace/clew/internal/loadgen/drive"
)

// clusterSize is the number of ingesters and queriers of a cluster.
type clusterSize struct{ ingesters, queriers int }

func (s clusterSize) String() string { return fmt.Sprintf("%d + %d", s.ingesters, s.queriers) }

// growthSizes begins with the two clusters that the targets are about.
var growthSizes = []clusterSize{{24, 8}, {3, 1}, {9, 4}}

const (
	// growthSpans is the default number of spans. They cover growthWindow.
	growthSpans  = 1_400_000
	growthWindow = 56 * time.Minute
	// The last 1/growthLiveShare of the spans stay live. The others go into about growthBlocks blocks in every
	// cluster, because the ingesters of a large tenant cut blocks by size and not by age.
	growthLiveShare, growthBlocks = 7, 24
	// growthRequest is the number of spans in a request: the default batch size of the OpenTelemetry Collector.
	growthRequest = 8192
)

// growthSettings apply to all processes. Only the benchmark cuts blocks.
var growthSettings = slices.Concat(harness.HoldBlocks, []string{
	"memory_limit_bytes=512MiB",
	// Merged blocks are small, so that there are about as many as a large tenant has in a few minutes.
	"compactor.block_bytes=2MiB", "compactor.interval=1s",
	// No queries run in the background.
	"limits.findings.retention=0s",
})

// growthPart measures how work divides. It sends the same spans to clusters of three sizes, and runs the same
// queries on each.
func growthPart(l *lab, out io.Writer) error {
	spans := cmp.Or(l.DataSize, growthSpans)
	fmt.Fprintf(out, "Machine: %s. One tenant, %d spans in requests of %d, with retries and paused traces. The last 1/%d of them are live. "+
		"Each process has a memory limit of 512 MiB. A cell has the sum over the processes of a role, and in brackets the busiest process.\n",
		host.Describe(l.Dir), spans, growthRequest, growthLiveShare)
	var runs []*growthRun
	for _, size := range growthSizes {
		r, err := l.runGrowth(size, spans)
		if r != nil {
			r.print(out)
		}
		if err != nil {
			return fmt.Errorf("%d ingesters and %d queriers: %w", size.ingesters, size.queriers, err)
		}
		runs = append(runs, r)
	}
	slices.SortFunc(runs, func(a, b *growthRun) int { return a.size.ingesters - b.size.ingesters })
	return printGrowthVerdict(out, runs)
}

// growthRun is the measurement of one cluster.
type growthRun struct {
	*cluster
	size  clusterSize
	steps []growthStep
	// idle is the CPU time that a process uses in a second without requests, for gossip and timers.
	idle float64
}

// growthStep is what the processes did for the ingest, the compaction or one query.
type growthStep struct {
	name   string
	took   time.Duration
	used   map[string][]processUsage // by role
	answer string                    // of a query, in a form that does not depend on the cluster
}

func (l *lab) runGrowth(size clusterSize, spans int64) (r *growthRun, err error) {
	l.Progress("starting %d ingesters", size.ingesters)
	r = &growthRun{size: size}
	if r.cluster, err = l.startCluster(append(slices.Repeat([]string{"ingester"}, size.ingesters), "distributor", "distributor"), growthSettings...); err != nil {
		return nil, err
	}
	defer func() {
		if r.kill(); !l.Keep {
			err = errors.Join(err, os.RemoveAll(r.place.dataDir))
		}
	}()
	end := l.Began.Truncate(time.Minute)
	if err := r.waitForRing(l); err != nil {
		return r, err
	}
	if err := r.measure(l, "ingest", func() (string, error) { return "", r.ingest(l, spans, end) }); err != nil {
		return r, err
	}
	if err := r.compact(l); err != nil {
		return r, err
	}
	for _, q := range growthQueries {
		if q.cold {
			if err := r.restartReaders(l); err != nil {
				return r, err
			}
		}
		if err := r.measure(l, q.name, func() (string, error) { return q.ask(r.of("frontend")[0], end.Add(-time.Hour), end) }); err != nil {
			return r, err
		}
	}
	if live, err := counted(r.of("ingester"), harness.LiveMetrics[0]); err != nil || int64(live) < spans/growthLiveShare/2 {
		return r, cmp.Or(err, fmt.Errorf("only %.0f spans have stayed live", live))
	}
	return r, r.measureIdle()
}

// measureIdle sets idle.
func (r *growthRun) measureIdle() error {
	began := time.Now()
	before, err := r.spent()
	time.Sleep(10 * time.Second)
	after, failed := r.spent()
	for role := range after {
		r.idle += (after[role] - before[role]).Seconds() / time.Since(began).Seconds() / float64(len(r.all))
	}
	return errors.Join(err, failed)
}

// busyCPU returns the CPU time of a step without what its processes would have used in that time anyway. That
// depends on how long the step takes on this machine, and not on its work.
func (r *growthRun) busyCPU(s *growthStep) float64 {
	return max(0, s.cpu()-r.idle*s.took.Seconds()*float64(len(s.all())))
}

// measure records what each process uses during a call.
func (r *growthRun) measure(l *lab, name string, call func() (answer string, err error)) error {
	before, err := usageOf(r.all)
	if err != nil {
		return err
	}
	step, began := growthStep{name: name, used: map[string][]processUsage{}}, time.Now()
	if step.answer, err = call(); err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	step.took = time.Since(began)
	after, err := usageOf(r.all)
	if err != nil {
		return err
	}
	for n, u := range after {
		if n < len(before) { // otherwise the call has started the process
			u = u.since(before[n])
		}
		step.used[r.roles[n]] = append(step.used[r.roles[n]], u)
	}
	r.steps = append(r.steps, step)
	l.Progress("%s: %s took %.1f s and %.1f CPU-s %s", r.size, name, step.took.Seconds(), step.cpu(), strings.Join(step.shares(), "; "))
	return nil
}

// waitForRing waits until the processes that send requests see all others.
func (r *growthRun) waitForRing(l *lab) error {
	for _, s := range slices.Concat(r.of("distributor"), r.of("querier"), r.of("frontend")) {
		err := s.WaitFor(l.Ctx, "see the whole ring", 2*time.Minute, 500*time.Millisecond, func() bool {
			alive, err := activeMembersOf(s)
			return err == nil && alive == len(r.all)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// ingest sends the spans. All ingesters cut a block at even intervals, except during the spans that stay live.
func (r *growthRun) ingest(l *lab, spans int64, end time.Time) error {
	cuts := int64((growthBlocks + r.size.ingesters - 1) / r.size.ingesters)
	c := &cutter{cluster: r.cluster, every: (spans - spans/growthLiveShare) / cuts, left: cuts}
	_, err := l.Send(l.Ctx, harness.Traffic{To: r.of("distributor"), Seed: l.Seed, Spans: spans, PerRequest: growthRequest, Window: growthWindow, End: end, Fleet: true,
		Wrap: func(s drive.Sender) drive.Sender { return cuttingSender{s, c} }})
	return err
}

// cutter pauses the traffic at intervals, and has the ingesters flush.
type cutter struct {
	*cluster
	every int64 // spans

	sending    sync.WaitGroup
	mu         sync.Mutex
	sent, left int64 // spans since the last cut was due, and cuts
}

// admit waits until a request may be sent. The caller must then call sending.Done.
func (c *cutter) admit(ctx context.Context, spans int) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.left > 0 && c.sent >= c.every {
		c.sending.Wait()
		c.sent, c.left = c.sent-c.every, c.left-1
		var flushing errgroup.Group
		for _, s := range c.of("ingester") {
			flushing.Go(func() error { return s.Build(ctx) })
		}
		if err := flushing.Wait(); err != nil {
			return err
		}
	}
	c.sent += int64(spans)
	c.sending.Add(1)
	return nil
}

type cuttingSender struct {
	drive.Sender
	cutter *cutter
}

func (s cuttingSender) Send(ctx context.Context, r loadgen.Request) error {
	if err := s.cutter.admit(ctx, r.Spans); err != nil {
		return err
	}
	defer s.cutter.sending.Done()
	return s.Sender.Send(ctx, r)
}

// compact runs a compactor until it has merged and indexed the blocks.
func (r *growthRun) compact(l *lab) error {
	err := r.measure(l, "compaction", func() (string, error) {
		if err := r.add(l, "compactor"); err != nil {
			return "", err
		}
		s, last, idle := r.of("compactor")[0], -1.0, 0
		return "", s.WaitFor(l.Ctx, "finish compaction", 30*time.Minute, time.Second, func() bool {
			values, err := s.Metrics()
			moved := values[bucketWritten] + values[harness.BucketBytes]
			if idle++; err != nil || values[harness.BlocksToMerge] > 0 || moved-last > 64<<10 { // polling the manifest moves less
				idle = 0
			}
			last = moved
			return idle == 5
		})
	})
	return errors.Join(err, r.remove("compactor"), r.remove("distributor"))
}

// restartReaders replaces the queriers and the frontend with processes whose caches are empty.
func (r *growthRun) restartReaders(l *lab) error {
	if err := errors.Join(r.remove("frontend"), r.remove("querier")); err != nil {
		return err
	}
	if err := r.add(l, append(slices.Repeat([]string{"querier"}, r.size.queriers), "frontend")...); err != nil {
		return err
	}
	return r.waitForRing(l)
}
