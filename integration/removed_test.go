package integration

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/clewtrace/clew/integration/harness"
)

// TestRemovedData removes flushed spans from the store as docs/delete.md says, after a kill -9.
// They stay removed until the operator asks for them, and unflushed spans are never lost.
func TestRemovedData(t *testing.T) {
	t.Parallel()
	bin, err := harness.Clew()
	if err != nil {
		t.Fatal(err)
	}
	inspect := func(t *testing.T, dir string, args ...string) string {
		t.Helper()
		out, err := exec.Command(bin, append([]string{"inspect", "--data-dir", dir}, args...)...).CombinedOutput()
		if err != nil {
			t.Fatalf("clew inspect %v: %v\n%s", args, err, out)
		}
		return string(out)
	}
	remove := func(t *testing.T, path ...string) {
		t.Helper()
		if err := os.RemoveAll(filepath.Join(path...)); err != nil {
			t.Fatal(err)
		}
	}
	dropBlocks := func(t *testing.T, dir string) {
		remove(t, dir, "store/single-tenant/blocks")
		inspect(t, dir, "manifest", "--tenant", "single-tenant", "--rebuild", "--replace")
	}
	for name, mistake := range map[string]func(t *testing.T, dir string){
		"the tenant's folder": func(t *testing.T, dir string) { remove(t, dir, "store/single-tenant") },
		"the whole store":     func(t *testing.T, dir string) { remove(t, dir, "store") },
		"a block":             dropBlocks,
		"a block that a release without a flush journal wrote": func(t *testing.T, dir string) {
			remove(t, dir, "ingester/flushed.jsonl")
			dropBlocks(t, dir)
		},
	} {
		t.Run(name, func(t *testing.T) {
			dir, tr := t.TempDir(), harness.NewTraffic()
			const flushed, unflushed = 10, 20 // two pushes without a trace in common
			p := harness.Start(t, dir)
			if err := p.Send(t.Context(), tr.Request(flushed)); err != nil {
				t.Fatal(err)
			}
			p.Flush(t)
			if err := p.Send(t.Context(), tr.Request(unflushed)); err != nil {
				t.Fatal(err)
			}
			each := len(p.SpansOf(t, tr.ID(flushed)))
			p.Stop(t, syscall.SIGKILL)
			mistake(t, dir)
			if out := inspect(t, dir, "wal"); name != "the whole store" && !strings.Contains(out, "ingester.recover_from_wal") {
				t.Errorf("clew inspect wal does not name the removed spans:\n%s", out)
			}
			saved := t.TempDir()
			if err := os.CopyFS(saved, os.DirFS(dir)); err != nil {
				t.Fatal(err)
			}
			want := func(p *harness.Process, removed int) {
				t.Helper()
				if a, b := len(p.SpansOf(t, tr.ID(flushed))), len(p.SpansOf(t, tr.ID(unflushed))); a != removed || b != each || each == 0 {
					t.Errorf("%d flushed and %d unflushed spans, want %d and %d", a, b, removed, each)
				}
				p.Stop(t, syscall.SIGKILL)
			}
			var flags []string
			if name == "the whole store" {
				refusal, _ := exec.Command(bin, "inspect", "--data-dir", dir, "manifest").CombinedOutput()
				flags = []string{"--set", regexp.MustCompile(`storage\.abandon_store=[\w-]+`).FindString(string(refusal))}
			}
			want(harness.Start(t, dir, flags...), 0)
			want(harness.Start(t, saved, append(flags, "--set", "ingester.recover_from_wal=[single-tenant]")...), each)
		})
	}
}
