package chart

import (
	"os/exec"
	"strings"
	"testing"
)

// TestVersion checks that the chart has the version of the program. The chart's default image tag is then
// the tag that make image gives.
func TestVersion(t *testing.T) {
	t.Parallel()
	bin, err := clew()
	if err != nil {
		t.Fatal("build clew:", err)
	}
	out, err := exec.CommandContext(t.Context(), bin, "version").Output()
	if err != nil {
		t.Fatal(err)
	}
	m := load(t).Metadata
	if m.AppVersion != m.Version || !strings.HasPrefix(string(out), "clew "+m.Version+" (") {
		t.Errorf("the chart has version %s and appVersion %s, and clew version prints %s", m.Version, m.AppVersion, out)
	}
}
