package integration

import (
	"os/exec"
	"syscall"
	"testing"

	"github.com/clewtrace/clew/storage/backend/s3test"
	"github.com/clewtrace/clew/storage/testwait"
)

// TestOnStores does the main job on S3 servers of other makers: blocks are written and merged,
// and a process with an empty disk finds every span once.
func TestOnStores(t *testing.T) {
	if testing.Short() {
		t.Skip("the same code as on the test server")
	}
	t.Parallel()
	for _, m := range s3test.Vendors {
		t.Run(m.Name, func(t *testing.T) {
			t.Parallel() // they mostly wait
			testOnStore(t, m)
		})
	}
}

func testOnStore(t *testing.T, m s3test.Vendor) {
	const traces = 16 // so many blocks are merged
	flags := append(onS3(m.Start(t)), "--set", "compactor.interval=1s")
	p, tr := start(t, t.TempDir(), flags...), newTraffic()
	for n := range traces + parts - 1 {
		if err := p.send(t.Context(), tr.request(n)); err != nil {
			t.Fatal(err)
		}
		p.flush(t)
	}
	check := func(when string) {
		t.Helper()
		for k := range traces {
			if v := judge([parts]bool{true, true, true}, p.spansOf(t, tr.id(k))); v != (verdict{}) {
				t.Errorf("%s: trace %d: %v", when, k, v)
			}
		}
	}
	check("written")
	testwait.Until(t, "blocks are merged", func() bool { return p.metric(t, "clew_compactor_merges_total") > 0 })
	check("merged")
	p.stop(t, syscall.SIGTERM)
	p = start(t, t.TempDir(), flags...)
	p.awaitReady(t)
	check("started again")
	bin, err := clew()
	if err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command(bin, "verify", "--endpoint", p.otlpGRPC, "--query", "http://"+p.tempo, "--wait", "0").CombinedOutput(); err != nil {
		t.Errorf("clew verify: %v\n%s", err, out)
	}
}
