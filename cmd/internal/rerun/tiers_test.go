package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// TestTiers runs the quick tier and then what it has left, as make test and make test-full do, with -cpu.
func TestTiers(t *testing.T) {
	dir := t.TempDir()
	program := filepath.Join(dir, "rerun")
	if out, err := exec.Command("go", "build", "-o", program, ".").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	t.Setenv("RERUN_DIR", dir)
	call := func(args ...string) string {
		out, _ := exec.Command(program, args...).CombinedOutput() // the caller checks the output
		return string(out)
	}
	quick, full := filepath.Join(dir, "quick.json"), filepath.Join(dir, "full.json")

	t.Setenv("CLEW_EFFORT", "")
	said := call("-to", quick, "-cpu", "--", "-vet=off", "./testdata/tiers") + call("-again", quick)
	if !strings.HasSuffix(said, "\n3 passed, 0 failed, 0 skipped\n") {
		t.Errorf("the quick tier says\n%s", said)
	}

	t.Setenv("CLEW_EFFORT", "full")
	if said := call("-to", full, "-left", quick, "--", "./testdata/sample"); said != "" {
		t.Errorf("a package that has left nothing says\n%s", said)
	}
	said = call("-to", full, "-left", quick, "-cpu", "--", "-vet=off", "./testdata/sample", "./testdata/tiers") + call("-again", full)
	if !strings.HasSuffix(said, "tiers TestMissingProgram\n2 passed, 1 failed, 0 skipped\n") {
		t.Errorf("the full tier says\n%s", said)
	}

	runs, err := os.ReadFile(filepath.Join(dir, "runs"))
	if want := "TestBusy:1 TestRounds:1 TestRounds:2 TestProgram/other:1 "; err != nil || string(runs) != want {
		t.Errorf("these have run: %q, %v; want %q", runs, err, want)
	}
	times := regexp.MustCompile(`(?s)each package.*\d \(quick\) \S+/tiers\n.*slowest tests.*\d \(quick\) \S+/tiers TestBusy\n`)
	if said := call("-times", quick, full); !times.MatchString(said) {
		t.Errorf("the times are\n%s", said)
	}
}
