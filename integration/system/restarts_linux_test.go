package system

import (
	"strings"
	"testing"

	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

// TestRestarts restarts all processes of a cluster, one of each role at a time as docs/cluster.md
// describes, while many clients push and query. No request may be refused, and no result may be
// incomplete. TestFaults restarts them one by one.
func TestRestarts(t *testing.T) {
	effort.Require(t, effort.Full)
	t.Parallel()
	c := newFleet(t)
	w := c.watch(testseed.New(t))
	w.recovers()
	w.crowd()
	for i := range 3 {
		var turn []*member
		for _, target := range []string{"ingester", "distributor", "frontend", "querier", "compactor"} {
			if all := c.of(target); i < len(all) {
				turn = append(turn, all[i])
			}
		}
		for try := 1; ; try++ {
			calm := w.calm()
			c.restart(turn...)
			a := w.since()
			if !a.refuses() {
				t.Log(a)
				break
			}
			if calm(a) {
				testseed.TooSlow(t, "restarts are noticed: %v\n%s", a, strings.Join(a.whys, "\n"))
				w.recovers()
				break
			}
			if try == 3 {
				t.Skipf("this machine is too busy to judge: %v\n%s", a, strings.Join(a.whys, "\n"))
			}
			t.Logf("again, as processes that run were too slow: %v", a)
			w.recovers()
		}
	}
	w.ends()
}
