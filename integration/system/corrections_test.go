package system

import (
	"fmt"
	"slices"
	"syscall"
	"testing"

	"github.com/clewtrace/clew/integration/harness"
	"github.com/clewtrace/clew/storage/backend/s3test"
	"github.com/clewtrace/clew/storage/storagetest/effort"
)

// TestCorrectionsInACluster has compactor and queriers in processes of their own, on a bucket.
func TestCorrectionsInACluster(t *testing.T) {
	effort.Require(t, effort.Full)
	t.Parallel()
	hour, bucket, members := harness.NewSplitHour(), harness.OnS3(s3test.Start(t)), 0
	alone := harness.Start(t, t.TempDir(), slices.Concat(bucket, hour.Flags("24h"))...) // in a ring it would begin with the oldest format
	hour.Load(t, alone)
	alone.Stop(t, syscall.SIGTERM)
	member := func(target string, more ...string) *harness.Process {
		members++
		return harness.Start(t, t.TempDir(), slices.Concat(bucket, hour.Flags("1s"), more, []string{"--target", target, "--set", "shutdown_delay=0s",
			"--set", "ring.enabled=true", "--set", "ring.port=0", "--set", "ring.replication_factor=1", "--set", fmt.Sprint("ring.name=member-", members)})...)
	}
	ingester := member("ingester")
	ingester.AwaitReady(t)
	address, _ := ingester.RingOf(t)
	join := "--set=ring.join=[" + address + "]"
	hour.CheckNotesSpare(t, func() *harness.Process { return member("frontend,querier", join) }, func() *harness.Process { return member("compactor", join) })
}
