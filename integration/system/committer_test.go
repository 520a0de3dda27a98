package system

import (
	"context"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/clewtrace/clew/integration/harness"
	"github.com/clewtrace/clew/storage/backend/s3test"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

// TestCommitter makes a tenant busy, so that its manifest changes are forwarded, and kills its committer.
func TestCommitter(t *testing.T) {
	effort.Require(t, effort.Full)
	t.Parallel()
	present, err := harness.Clew()
	if err != nil {
		t.Fatal(err)
	}
	testCommitter(t, present, present)
}

// TestReleasedBesideACommitter has an ingester of the released program, which writes the same manifest itself.
func TestReleasedBesideACommitter(t *testing.T) {
	effort.Require(t, effort.Full)
	old, present := bothReleases(t)
	testCommitter(t, old, present)
}

// testCommitter runs the program first as member a, which also receives and checks the spans.
func testCommitter(t *testing.T, first, present string) {
	t.Helper()
	flags := slices.Concat(harness.OnS3(s3test.Start(t)), []string{"--set=ring.enabled=true", "--set=ring.port=0", "--set=ring.replication_factor=1"})
	dirs := map[string]string{"a": t.TempDir(), "b": t.TempDir(), "c": t.TempDir()}
	start := func(bin, name, target string) *harness.Process {
		p, err := harness.Launch(t, bin, nil, dirs[name], slices.Concat(flags, []string{"--target", target, "--set=ring.name=" + name})...)
		if err != nil {
			t.Fatal(err)
		}
		return p
	}
	a := start(first, "a", "distributor,ingester,querier,frontend")
	address, _ := a.RingOf(t)
	flags = append(flags, "--set=ring.join=["+address+"]")
	all := map[string]*harness.Process{"a": a, "b": start(present, "b", "ingester"), "c": start(present, "c", "ingester")}
	const complete = "a ACTIVE, b ACTIVE, c ACTIVE"
	harness.AwaitRing(t, complete, a, all["b"], all["c"])

	traffic := harness.NewTraffic()
	forwards := func(name string) float64 {
		return all[name].Metric(t, `clew_storage_manifest_forwards_total{result="done"}`)
	}
	// busy pushes and flushes until done returns true.
	busy := func(what string, done func() bool) {
		ctx, stop := context.WithCancel(t.Context())
		var wg sync.WaitGroup
		defer wg.Wait()
		defer stop()
		wg.Go(func() {
			for ctx.Err() == nil {
				_ = traffic.Push(ctx, 50*time.Millisecond, a.Send) // a push to a dead ingester fails, and is repeated
				time.Sleep(50 * time.Millisecond)
			}
		})
		for _, p := range all {
			wg.Go(func() { p.FlushOn(ctx, 300*time.Millisecond) })
		}
		testwait.Until(t, what, done)
	}
	// The committer forwards nothing. With these names it is not a.
	committer, other := "b", "c"
	busy("changes are forwarded", func() bool { return forwards("b")+forwards("c") >= 5 })
	if forwards("b") > forwards("c") {
		committer, other = other, committer
	}
	killed, version := false, all[other].Metric(t, "clew_storage_manifest_version")
	busy("the others go on without the committer", func() bool {
		if !killed {
			killed = true
			all[committer].Stop(t, syscall.SIGKILL)
		}
		return all[other].Metric(t, "clew_storage_manifest_version") >= version+10
	})
	all[committer] = start(present, committer, "ingester")
	harness.AwaitRing(t, complete, a, all["b"], all["c"])
	before := forwards(other)
	busy("the committer is back", func() bool { return forwards(other) > before })
	for _, p := range all {
		p.Flush(t)
	}
	// An ingester that was slow to answer while it restarted is skipped for some seconds, and has no replica here.
	testwait.Until(t, "an answer is complete", func() bool { _, said, err := a.Ask(t.Context(), traffic.ID(0)); return err == nil && said == "" })
	traffic.Check(t, a, "after the committer was killed")
}
