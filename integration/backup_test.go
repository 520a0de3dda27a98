package integration

import (
	"net/http"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/clewtrace/clew/integration/harness"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

// TestBackup runs the commands of docs/backup.md while blocks are merged, and
// restores the copy.
func TestBackup(t *testing.T) {
	effort.Require(t, effort.Full) // needs curl and tar
	t.Parallel()
	doc, err := os.ReadFile("../docs/backup.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(doc), "## Back up one machine")
	_, script, _ := strings.Cut(section, "```sh\n")
	script, _, found := strings.Cut(script, "```")
	if !found || !strings.Contains(script, "tar ") {
		t.Fatal("docs/backup.md has no commands for a backup")
	}

	work := t.TempDir()
	p := harness.Start(t, work+"/clew-data", "--set", "compactor.interval=1s")
	tr := harness.NewTraffic()
	for n := range 20 { // 16 blocks become one
		if err := p.Send(t.Context(), tr.Request(n)); err != nil {
			t.Fatal(err)
		}
		if n < 18 {
			p.Flush(t)
		}
	}
	cmd := exec.Command("sh", "-e", "-c", strings.ReplaceAll(script, "localhost:3200", p.Tempo))
	cmd.Dir = work
	// The merge may end at any time, and GNU tar then sees the block folder change while it reads it.
	cmd.Env = append(os.Environ(), "TAR_OPTIONS=--checkpoint=1 --checkpoint-action='exec=sleep 0.01; touch "+work+"/clew-data/store/single-tenant/blocks'")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("backup: %v\n%s", err, out)
	}
	testwait.Until(t, "blocks are merged", func() bool { return p.Metric(t, "clew_compactor_merges_total") > 0 })
	p.Stop(t, syscall.SIGTERM)

	restored := t.TempDir()
	if out, err := exec.Command("tar", "-C", restored, "-xzf", work+"/backup.tar.gz").CombinedOutput(); err != nil {
		t.Fatalf("restore: %v\n%s", err, out)
	}
	p = harness.Start(t, restored)
	p.AwaitReady(t)
	for k := range 20 - harness.Parts + 1 {
		if n := len(p.SpansOf(t, tr.ID(k))); n != harness.SpansPerPush {
			t.Errorf("trace %d: %d of %d spans", k, n, harness.SpansPerPush)
		}
	}
	res, err := http.Get("http://" + p.Jaeger + "/api/services")
	if err != nil {
		t.Fatal(err)
	}
	res.Body.Close()
	if c := res.Header.Get("Clew-Completeness"); c != "" {
		t.Errorf("the answer is not complete: %s", c)
	}
}
