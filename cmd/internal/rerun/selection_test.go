package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// runs returns the tests of testdata/tiers that have run, each with its number of rounds.
func runs(t *testing.T) string {
	text, err := os.ReadFile(filepath.Join(os.Getenv("RERUN_DIR"), "runs"))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// TestTiers runs the full tier and then what it has left to the suites, as .ci/run --all does. Nothing may be
// dropped, and nothing may run twice.
func TestTiers(t *testing.T) {
	dir := filepath.Dir(fresh(t))
	full := filepath.Join(dir, "full.json")
	suites := filepath.Join(dir, "suites.json")
	packages := []string{"--", "-vet=off", samples + "namesake", samples + "tiers"}

	t.Setenv("CLEW_EFFORT", "full")
	call(t, true, append([]string{"-to", full}, packages...)...)
	if said := call(t, false, "-again", full); !strings.HasSuffix(said, "tiers TestMissingProgram\n5 passed, 1 failed, 0 skipped\n") {
		t.Errorf("the full tier says\n%s", said)
	}

	t.Setenv("CLEW_SUITES", "clouds stores")
	call(t, true, append([]string{"-to", suites, "-left", "clouds stores", "-after", full}, packages...)...)
	call(t, true, "-again", suites)
	err := run([]string{"-to", suites, "-left", "stores", "-after", full, "--", samples + "sample"})
	if err == nil || !strings.Contains(err.Error(), "sample has no earlier result") {
		t.Errorf("for a package that the earlier run left out, the error is %v", err)
	}

	want := "TestBusy:1 TestRounds:2 TestProgram/own:1 TestProgram/vendor_(a/b):1 "
	if got := runs(t); got != want {
		t.Errorf("these have run: %q; want %q", got, want)
	}
	times := regexp.MustCompile(`(?s)slowest packages.*\d \(full\) \S+/tiers\n.*slowest tests.*\d \(full\) \S+/tiers TestBusy\n`)
	if said := call(t, true, "-times", full); !times.MatchString(said) {
		t.Errorf("the times are\n%s", said)
	}
}

// TestList runs some tests of one package and the whole of another, as make test-race does.
func TestList(t *testing.T) {
	results := fresh(t)
	list := filepath.Join(t.TempDir(), "list.txt")
	text := "# a comment\n" + samples + "tiers Rounds\r\n\n" + samples + "namesake\n" + samples + "tiers MissingProgram Renamed # gone\n"
	if err := os.WriteFile(list, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	call(t, true, "-to", results, "-list", list, "--", "-vet=off")
	said := call(t, false, "-again", results)
	want := "\nFAILED (sample): " + sampleAt + "tiers TestMissingProgram (it was selected, but needs the full tier)" +
		"\nFAILED (sample): " + sampleAt + "tiers TestRenamed (it was selected, but there is no such test now: run make test again, or correct the list)" +
		"\n2 passed, 2 failed, 0 skipped\n"
	if said != want {
		t.Errorf("the summary is\n%s", said)
	}
	if got := runs(t); got != "TestRounds:1 " {
		t.Errorf("these have run: %q", got)
	}
}
