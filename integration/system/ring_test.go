package system

import (
	"fmt"
	"strings"
	"syscall"
	"testing"

	"github.com/clewtrace/clew/integration/harness"
	"github.com/clewtrace/clew/storage/backend/s3test"
	"github.com/clewtrace/clew/storage/storagetest/effort"
)

// TestRingOfProcesses kills and restarts one of three processes, and then restarts each in turn. All must
// regain their places in the ring, and the others must never lose the quorum.
func TestRingOfProcesses(t *testing.T) {
	effort.Require(t, effort.Full)
	t.Parallel()
	server := s3test.Start(t)
	names := []string{"a", "b", "c"}
	dirs, running, join := map[string]string{}, map[string]*harness.Process{}, ""
	launch := func(name string) {
		if dirs[name] == "" {
			dirs[name] = t.TempDir()
		}
		running[name] = harness.Start(t, dirs[name], append(harness.OnS3(server), "--set", "ring.enabled=true", "--set", "ring.port=0",
			"--set", "ring.name="+name, "--set", "ring.zone="+name, "--set", fmt.Sprintf("ring.join=[%s]", join))...)
		address, _ := running[name].RingOf(t)
		join = strings.TrimPrefix(join+", "+address, ", ")
	}
	others := func(name string) (out []*harness.Process) {
		for _, n := range names {
			if n != name {
				out = append(out, running[n])
			}
		}
		return out
	}
	for _, n := range names {
		launch(n)
	}
	const whole = "a ACTIVE, b ACTIVE, c ACTIVE"
	first := harness.AwaitRing(t, whole, others("")...)

	running["b"].Stop(t, syscall.SIGKILL)
	harness.AwaitRing(t, "a ACTIVE, b dead, c ACTIVE", others("b")...)
	launch("b")
	harness.AwaitRing(t, whole, others("")...)
	for i, n := range names {
		running[n].Stop(t, syscall.SIGTERM)
		harness.AwaitRing(t, strings.Replace(whole, n+" ACTIVE", n+" stopped", 1), others(n)...)
		for _, p := range others(n) {
			if code, body := harness.Get(t, "http://"+p.Tempo+"/ready"); code != 200 || !strings.Contains(string(body), "2 replicas instead of 3") {
				t.Errorf("while %s restarts: %d %s", n, code, body)
			}
		}
		launch(n)
		if now := harness.AwaitRing(t, whole, others("")...); now[i] != first[i] {
			t.Errorf("%s was %+v, is %+v", n, first[i], now[i])
		}
	}
}
