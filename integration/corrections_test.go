package integration

import (
	"bytes"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/clewtrace/clew/integration/harness"
	"github.com/clewtrace/clew/storage/crossblock/corrections"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/tenant"
)

// TestCorrectionsReachQueriers checks that the edge deltas from one process's compactor save the next
// process from reading spans. The graph stays the same if the deltas are damaged or lost.
func TestCorrectionsReachQueriers(t *testing.T) {
	effort.Require(t, effort.Full)
	t.Parallel()
	dir, hour := t.TempDir(), harness.NewSplitHour()
	idle := func() *harness.Process { return harness.Start(t, dir, hour.Flags("24h")...) }
	p := idle()
	hour.Load(t, p)
	p.Stop(t, syscall.SIGTERM)
	want := hour.CheckNotesSpare(t, idle, func() *harness.Process { return harness.Start(t, dir, hour.Flags("1s")...) })

	files, err := filepath.Glob(filepath.Join(dir, "store", corrections.Prefix(tenant.Single), "*"))
	if err != nil || len(files) < 3 {
		t.Fatalf("notes are %v, %v", files, err)
	}
	for n, file := range files {
		if n%2 == 0 {
			err = os.Truncate(file, 17)
		} else {
			err = os.Remove(file)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if got, _ := hour.FirstGraph(t, idle()); !bytes.Equal(got, want) {
		t.Errorf("with damaged notes the graph is\n%s\nwant\n%s", got, want)
	}
}
