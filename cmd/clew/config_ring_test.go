package main

import (
	"strings"
	"testing"
)

// TestReplicas checks configurations that ask for replicas.
func TestReplicas(t *testing.T) {
	const alone = "warning: ring.replication_factor is 2 (--set), but spans get 1 replica, because ring.enabled is false\n"
	const ring = "ring.replication_factor is 3: that many zones (ring.zone) must have ingesters; with fewer than 2, pushes fail\n"
	for _, c := range []struct {
		set  []string
		want string
	}{
		{nil, ""},
		{[]string{"ring.replication_factor=1"}, ""},
		{[]string{"ring.replication_factor=2"}, alone},
		{[]string{"ring.enabled=true", "storage.cluster_id=a", "storage.backend=s3", "storage.s3.bucket=traces"}, ring},
	} {
		args := []string{"--verify-config"}
		for _, s := range c.set {
			args = append(args, "--set", s)
		}
		out, err := clew(t, args...)
		if err != nil || !strings.Contains(out, c.want) || c.want == "" && strings.Contains(out, "ring.replication_factor is") {
			t.Errorf("%v: %v, want %q in\n%s", c.set, err, c.want, out)
		}
	}
}
