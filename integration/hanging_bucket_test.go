package integration

import (
	"syscall"
	"testing"

	"github.com/clewtrace/clew/integration/harness"
	"github.com/clewtrace/clew/storage/backend/s3test"
	"github.com/clewtrace/clew/storage/storagetest/effort"
)

// TestHangingBucket asks a process that has seen the bucket work, and one that has never read it.
func TestHangingBucket(t *testing.T) {
	effort.Require(t, effort.Full)
	t.Parallel()
	for name, fault := range map[string]s3test.Fault{"no answer": {Hang: true}, "stalls in the body": {Stall: true}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			proxy := s3test.Start(t).Proxy(t)
			dir, tr, args := t.TempDir(), harness.NewTraffic(), harness.PatientBucket(&proxy.Server)
			p := harness.Start(t, dir, args...)
			harness.SendRange(t, p, tr, 0, 6)
			p.Flush(t)
			p.Stop(t, syscall.SIGTERM)
			p = harness.Start(t, dir, args...) // it has no local copy of the block
			p.SpansOf(t, tr.ID(0))

			proxy.Hook(func(string, string) s3test.Fault { return fault })
			harness.SendRange(t, p, tr, 6, 12)
			harness.TimedQuery(t, harness.EveryKindOfQuery(p, tr, 7)[1])
			harness.ExpectFastAnswers(t, tr, 7, p)
			p.Stop(t, syscall.SIGKILL)
			p = harness.Start(t, dir, args...)
			harness.ExpectFastAnswers(t, tr, 7, p)

			proxy.Hook(nil)
			harness.ExpectRecovery(t, p, tr, 12-harness.Parts, p)
		})
	}
}
