package system

import (
	"slices"
	"syscall"
	"testing"

	"github.com/clewtrace/clew/integration/harness"
	"github.com/clewtrace/clew/storage/backend/s3test"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

func TestHangingBucketInACluster(t *testing.T) {
	effort.Require(t, effort.Full)
	t.Parallel()
	proxy, tr, join := s3test.Start(t).Proxy(t), harness.NewTraffic(), ""
	member := func(name, target string) *harness.Process {
		p := harness.Start(t, t.TempDir(), slices.Concat(harness.PatientBucket(&proxy.Server), []string{"--target", target, "--set", "ring.enabled=true", "--set", "ring.port=0",
			"--set", "ring.name=" + name, "--set", "ring.zone=" + name, "--set", "ring.join=[" + join + "]"})...)
		if join == "" {
			join, _ = p.RingOf(t)
		}
		return p
	}
	ingesters := []*harness.Process{member("a", "ingester"), member("b", "ingester"), member("c", "ingester")}
	door, querier := member("door", "distributor,frontend"), member("q1", "querier")
	for _, p := range ingesters {
		p.AwaitReady(t)
	}
	harness.SendRange(t, door, tr, 0, 6)
	for _, p := range ingesters {
		p.Flush(t)
	}
	testwait.Until(t, "a query is answered", func() bool { _, said, err := door.Ask(t.Context(), tr.ID(0)); return err == nil && said == "" })

	proxy.Hook(func(string, string) s3test.Fault { return s3test.Fault{Hang: true} })
	harness.SendRange(t, door, tr, 6, 12)
	testwait.Until(t, "the querier's circuit breaker is open", func() bool {
		_, said, _ := door.Ask(t.Context(), tr.ID(7))
		return said != "" && querier.Metric(t, "clew_storage_breaker_open") > 0
	})
	harness.ExpectFastAnswers(t, tr, 7, door)
	member("q2", "querier").AwaitReady(t) // it has read neither roster nor manifest
	querier.Stop(t, syscall.SIGTERM)
	harness.ExpectFastAnswers(t, tr, 7, door)

	proxy.Hook(nil)
	harness.ExpectRecovery(t, door, tr, 12-harness.Parts, ingesters...)
}
