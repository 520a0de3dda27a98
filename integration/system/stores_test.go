package system

import (
	"os/exec"
	"syscall"
	"testing"

	"github.com/clewtrace/clew/integration/harness"
	"github.com/clewtrace/clew/storage/backend/s3test"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

// TestOnStores does the main job on S3 servers of other makers: blocks are written and merged,
// and a process with an empty disk finds every span once.
func TestOnStores(t *testing.T) {
	effort.RequireSuite(t, effort.Stores)
	t.Parallel()
	for _, m := range s3test.Vendors {
		t.Run(m.Name, func(t *testing.T) {
			t.Parallel() // they mostly wait
			testOnStore(t, harness.OnS3(m.Start(t)))
		})
	}
}

func testOnStore(t *testing.T, bucket []string) {
	const traces = 16 // so many blocks are merged
	flags := append(bucket, "--set", "compactor.interval=1s")
	p, tr := harness.Start(t, t.TempDir(), flags...), harness.NewTraffic()
	for n := range traces + harness.Parts - 1 {
		if err := p.Send(t.Context(), tr.Request(n)); err != nil {
			t.Fatal(err)
		}
		p.Flush(t)
	}
	check := func(when string) {
		t.Helper()
		for k := range traces {
			if v := harness.Judge([harness.Parts]bool{true, true, true}, p.SpansOf(t, tr.ID(k))); v != (harness.Verdict{}) {
				t.Errorf("%s: trace %d: %v", when, k, v)
			}
		}
	}
	check("written")
	testwait.Until(t, "blocks are merged", func() bool { return p.Metric(t, "clew_compactor_merges_total") > 0 })
	check("merged")
	p.Stop(t, syscall.SIGTERM)
	p = harness.Start(t, t.TempDir(), flags...)
	p.AwaitReady(t)
	check("started again")
	bin, err := harness.Clew()
	if err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command(bin, "verify", "--otlp-url", p.OTLPGRPC, "--url", "http://"+p.Tempo, "--wait", "0").CombinedOutput(); err != nil {
		t.Errorf("clew verify: %v\n%s", err, out)
	}
}
