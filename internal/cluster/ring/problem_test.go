package ring

import (
	"bytes"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"
)

// TestWarnings starts a cluster with fewer zones than replicas. A warning with the numbers and the key
// must appear after a minute. If the ring was complete before, it must appear quickly.
func TestWarnings(t *testing.T) {
	var log bytes.Buffer
	c := DefaultConfig()
	c.Name = "d"
	r, _, err := newRing(c, Options{Cluster: "lab", ListenHost: "127.0.0.1", Roles: Distributor, Logger: slog.New(slog.NewTextHandler(&log, nil))}, defaultTiming)
	if err != nil {
		t.Fatal(err)
	}
	now := time.Now()
	for n, step := range []struct {
		zones int
		after time.Duration // since the step before
		want  string        // is logged then; empty: nothing
	}{
		{0, 0, ""},
		{1, 5 * time.Second, ""},
		{2, 5 * time.Second, ""},
		{2, 59 * time.Second, ""},
		{2, time.Second, "spans get 2 replicas instead of 3 (ring.replication_factor), as there are no more zones: zone z0: 1 ACTIVE; zone z1: 1 ACTIVE. Start ingesters in more zones (ring.zone), or set ring.replication_factor to 2 in all processes"},
		{2, time.Hour, ""},
		{3, time.Second, ""},
		{3, 3 * time.Second, "the ring is complete"},
		{1, time.Second, ""},
		{1, 3 * time.Second, "2 ingesters in different zones must take a span (ring.replication_factor is 3), and there are 1: zone z0: 1 ACTIVE. Start"},
	} {
		known := records{}
		for k := range step.zones {
			i := &Instance{Name: fmt.Sprint("i", k), Zone: fmt.Sprint("z", k), State: Active, Tokens: []uint32{uint32(k)}}
			known[i.Name] = i
		}
		now = now.Add(step.after)
		log.Reset()
		r.mu.Lock()
		r.view.Store(newView(known, allAlive))
		r.logProblem(now)
		r.mu.Unlock()
		if got := log.String(); (got == "") != (step.want == "") || !strings.Contains(got, step.want) {
			t.Errorf("step %d, %d zones: logged %q, want %q", n, step.zones, got, step.want)
		}
	}
}
