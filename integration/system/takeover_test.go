package system

import (
	"bytes"
	"slices"
	"testing"
	"time"

	"github.com/clewtrace/clew/integration/harness"
	"github.com/clewtrace/clew/storage/backend/s3test"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

// TestDeletionsAndRemoteWriteAreTakenOver lets the bucket hang for the process that does both, while it still gossips.
func TestDeletionsAndRemoteWriteAreTakenOver(t *testing.T) {
	effort.Require(t, effort.Full)
	t.Parallel()
	const calls, traces, hidden = "traces_spanmetrics_calls_total", 10, `clew_querier_deletions_total{outcome="hidden"}`
	bucket, prometheus := s3test.Start(t), harness.StartReceiver(t)
	flags := slices.Concat(harness.RemoteWriteTo(t, "{name: main, endpoint: '"+prometheus.URL+"/api/v1/write'}", time.Second),
		[]string{"--set=ring.enabled=true", "--set=ring.port=0", "--set=ring.replication_factor=1", "--set=self_tracing.enabled=false", "--set=deletion.enabled=true"})
	links := map[*harness.Process]*s3test.Proxy{}
	start := func(name, target string) *harness.Process {
		link := bucket.Proxy(t)
		p := harness.Start(t, t.TempDir(), slices.Concat(flags, harness.OnS3(&link.Server), []string{"--target", target, "--set=ring.name=" + name})...)
		links[p] = link
		return p
	}
	writer := start("writer", "distributor,ingester")
	address, _ := writer.RingOf(t)
	flags = append(flags, "--set=ring.join=["+address+"]")
	owner, heir := start("reader-a", "frontend,querier"), start("reader-b", "frontend,querier")
	for _, p := range []*harness.Process{owner, heir} {
		testwait.Until(t, "the readers know each other", func() bool {
			_, ring := harness.Get(t, "http://"+p.Tempo+"/status/ring")
			return bytes.Contains(ring, []byte("reader-a")) && bytes.Contains(ring, []byte("reader-b"))
		})
	}
	deleteThrough := func(p *harness.Process, traceID string) {
		if _, err := (harness.API{Address: p.Tempo}).Submit(map[string]any{"traceIds": []string{traceID}}); err != nil {
			t.Fatal(err)
		}
	}

	writer.MustSend(t, checkouts(0, traces, time.Now().Add(-2*time.Minute)))
	prometheus.AwaitGrowth(t, calls, traces*spansPerCheckout)
	deleteThrough(heir, "1")
	testwait.Until(t, "one process has done the deletion", func() bool { return owner.Metric(t, hidden)+heir.Metric(t, hidden) == 1 })
	if heir.Metric(t, hidden) == 1 {
		owner, heir = heir, owner
	}
	testwait.Until(t, "the same process does the remote write", func() bool {
		const sends = `clew_duty_tenants{duty="remote_write.main"}`
		return owner.Metric(t, sends) == 1 && heir.Metric(t, sends) == 0
	})

	links[owner].Hook(func(string, string) s3test.Fault { return s3test.Fault{Hang: true} })
	cut := time.Now()
	writer.MustSend(t, checkouts(traces, traces, time.Now().Add(-2*time.Minute)))
	deleteThrough(heir, "2")
	testwait.Until(t, "the other process has done the deletion", func() bool { return heir.Metric(t, hidden) == 1 })
	testwait.Until(t, "the other process has sent samples of the time after the cut", func() bool {
		return heir.Metric(t, "clew_remote_write_reached_timestamp_seconds") > float64(cut.Unix())
	})
	if took := time.Since(cut); harness.Late(took, time.Minute) {
		testseed.TooSlow(t, "the takeover took %v", took)
	} else {
		t.Logf("the takeover took %v", took)
	}
	prometheus.AwaitGrowth(t, calls, 2*traces*spansPerCheckout)
}
