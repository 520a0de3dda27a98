package system

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"syscall"
	"testing"

	"github.com/clewtrace/clew/integration/harness"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

// releasedCommit is the release to upgrade from and roll back to: the commit in CLEW_RELEASED, or else the
// newest release.
var releasedCommit = cmp.Or(os.Getenv("CLEW_RELEASED"), "1f598f6c")

// releasedFormat is the storage.block_format that keeps the way back to that release open. It is 0 if the
// release reads the newest format.
var releasedFormat = map[string]int{"f494173": 3, "bf2859b0": 3}[releasedCommit]

// errNoHistory means that the released program cannot be built, because the git history is missing.
var errNoHistory = fmt.Errorf("git does not have %s here", releasedCommit)

// released builds the program of that release from the history.
var released = sync.OnceValues(func() (string, error) {
	dir, err := harness.BinDir()
	if err != nil {
		return "", err
	}
	source, bin := filepath.Join(dir, "released"), filepath.Join(dir, "clew-released")
	if err := os.MkdirAll(source, 0o755); err != nil {
		return "", err
	}
	archive := exec.Command("git", "archive", "--format=tar", "-o", source+".tar", releasedCommit)
	archive.Dir = "../.." // git archives only what is below its working directory
	if out, err := archive.CombinedOutput(); err != nil {
		return "", fmt.Errorf("%w: %s", errNoHistory, out)
	}
	if out, err := exec.Command("tar", "-xf", source+".tar", "-C", source).CombinedOutput(); err != nil {
		return "", fmt.Errorf("tar: %w\n%s", err, out)
	}
	build := exec.Command("go", "build", "-o", bin, "./cmd/clew")
	build.Dir, build.Env = source, append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		return "", fmt.Errorf("go build %s: %w\n%s", releasedCommit, err, out)
	}
	return bin, nil
})

// bothReleases returns the released program and the present one, for a test that runs beside others.
func bothReleases(t *testing.T) (old, present string) {
	t.Helper()
	t.Parallel()
	old, err := released()
	if err != nil {
		t.Fatal(err)
	}
	if present, err = harness.Clew(); err != nil {
		t.Fatal(err)
	}
	return old, present
}

// TestReleased upgrades from a released program, rolls back, and upgrades again, on one data directory.
// Each version must find everything that the others stored in blocks and in the WAL, and must merge their
// blocks. storage.block_format keeps the way back open, and opens it again after the blocks were upgraded.
func TestReleased(t *testing.T) {
	effort.Require(t, effort.Full)
	old, present := bothReleases(t)
	dir, tr, pushed := t.TempDir(), harness.NewTraffic(), 0
	for round, of := range []struct {
		bin      string
		blocks   int
		merges   bool   // from 16 blocks on
		format   string // storage.block_format
		rewrites bool   // of outdated blocks
	}{
		{old, 6, false, "", false}, {present, 8, false, "3", false}, {old, 9, true, "", false},
		{present, 18, true, "0", true}, {present, 0, false, "3", true}, {old, 1, false, "", false},
	} {
		args := []string{"--set", "compactor.interval=1s", "--set", "self_tracing.enabled=false"}
		if of.format != "" && releasedFormat != 0 {
			args = append(args, "--set", "storage.block_format="+of.format)
		}
		p, err := harness.Launch(t, of.bin, nil, dir, args...)
		if err != nil {
			t.Fatal(err)
		}
		p.AwaitReady(t)
		check := func() {
			t.Helper()
			for k := range max(0, pushed-harness.Parts) {
				if v := harness.Judge([harness.Parts]bool{true, true, true}, p.SpansOf(t, tr.ID(k))); v != (harness.Verdict{}) {
					t.Fatalf("round %d: trace %d: %v", round, k, v)
				}
			}
		}
		check()
		if of.rewrites && releasedFormat != 0 {
			testwait.Until(t, "the outdated blocks are rewritten", func() bool {
				return p.Metric(t, "clew_compactor_upgraded_blocks_total") > 0 && p.Metric(t, "clew_compactor_outdated_blocks") == 0
			})
		}
		for i := range of.blocks + 1 {
			if err := p.Send(t.Context(), tr.Request(pushed)); err != nil {
				t.Fatal(err)
			}
			if pushed++; i < of.blocks { // the last stays in the log
				p.Flush(t)
			}
		}
		if of.merges {
			testwait.Until(t, "blocks of both releases are merged", func() bool { return p.Metric(t, "clew_compactor_merged_blocks_total") >= 16 })
		}
		check()
		p.Stop(t, syscall.SIGTERM)
	}
}
