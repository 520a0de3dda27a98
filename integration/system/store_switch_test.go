package system

import (
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"

	"github.com/clewtrace/clew/integration/harness"
	"github.com/clewtrace/clew/storage/backend/s3test"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

// TestSwitchOfStoreInACluster grows one process into a ring, and then moves the ring to another
// bucket with one copy. No step is preceded by a flush of all spans.
func TestSwitchOfStoreInACluster(t *testing.T) {
	effort.Require(t, effort.Full)
	t.Parallel()
	dirs, tr, join := []string{t.TempDir(), t.TempDir(), t.TempDir()}, harness.NewTraffic(), ""
	flags := func(s *s3test.Server, n int) []string {
		return append(harness.OnS3(s), "--set", "ring.enabled=true", "--set", "ring.port=0", "--set", "ring.join=["+join+"]",
			"--set", fmt.Sprint("ring.zone=z", n), "--set", fmt.Sprint("ring.name=ingester-", n))
	}
	startRing := func(s *s3test.Server, traces int) (all []*harness.Process) {
		for n, dir := range dirs {
			all = append(all, harness.StartReplaying(t, dir, flags(s, n)...))
			join, _ = all[0].RingOf(t)
		}
		for _, p := range all {
			p.AwaitReady(t)
		}
		for k := range traces {
			testwait.NoError(t, "a trace is whole", func() error {
				spans, said, err := all[1].Ask(t.Context(), tr.ID(k))
				if err != nil || said != "" {
					return errors.Join(fmt.Errorf("trace %d: %s", k, said), err)
				}
				if v := harness.Judge([harness.Parts]bool{true, true, true}, spans); v != (harness.Verdict{}) {
					t.Errorf("trace %d: %v", k, v)
				}
				return nil
			})
		}
		return all
	}
	copyTo := func(s *s3test.Server, n int, want string) {
		t.Helper()
		if out, _ := harness.StoreCopy(t, dirs[n], flags(s, n)...).CombinedOutput(); !strings.Contains(string(out), want) {
			t.Fatalf("the copy does not say %q:\n%s", want, out)
		}
	}
	first, second := s3test.Start(t), s3test.Start(t)
	alone := harness.Start(t, dirs[0])
	harness.SendRange(t, alone, tr, 0, 4)
	alone.Flush(t)
	harness.SendRange(t, alone, tr, 4, 8)
	alone.Stop(t, syscall.SIGTERM)
	copyTo(first, 0, "The copy is complete")

	ring := startRing(first, 8-harness.Parts)
	harness.SendRange(t, ring[1], tr, 8, 12)
	ring[1].Flush(t)
	harness.SendRange(t, ring[2], tr, 12, 16)
	ring[2].Stop(t, syscall.SIGKILL)
	copyTo(second, 2, "stop the whole cluster")
	ring[1].Stop(t, syscall.SIGKILL)
	ring[0].Stop(t, syscall.SIGKILL)
	join = ""
	if out := harness.FailedStart(t, dirs[1], flags(second, 1)...); !strings.Contains(out, "clew store copy") {
		t.Fatalf("the refusal has no remedy:\n%s", out)
	}
	copyTo(second, 2, "The copy is complete")
	startRing(second, 16-harness.Parts)
}
