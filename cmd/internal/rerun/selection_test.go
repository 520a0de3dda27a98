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

// TestTiers runs the quick tier and then what it has left, as make test, make test-full and make test-suites
// do. Nothing may be dropped, and nothing may run twice with the same size.
func TestTiers(t *testing.T) {
	dir := filepath.Dir(fresh(t))
	quick := filepath.Join(dir, "quick.json")
	full := filepath.Join(dir, "full.json")
	suites := filepath.Join(dir, "suites.json")
	packages := []string{"--", "-vet=off", samples + "namesake", samples + "tiers"}

	call(t, true, append([]string{"-to", quick, "-cpu"}, packages...)...)
	if said := call(t, true, "-sum", quick); said != "\n4 passed, 0 failed, 0 skipped\n" {
		t.Errorf("the quick tier says\n%s", said)
	}

	t.Setenv("CLEW_EFFORT", "full")
	if said := call(t, true, "-to", full, "-left", "full", "-after", quick, "--", samples+"sample"); said != "" {
		t.Errorf("a package that has left nothing says\n%s", said)
	}
	call(t, true, append([]string{"-to", full, "-left", "full", "-after", quick}, packages...)...)
	if said := call(t, false, "-again", full); !strings.HasSuffix(said, "tiers TestMissingProgram\n3 passed, 1 failed, 0 skipped\n") {
		t.Errorf("the full tier says\n%s", said)
	}

	t.Setenv("CLEW_SUITES", "clouds stores")
	call(t, true, append([]string{"-to", suites, "-left", "clouds stores", "-after", quick + " " + full}, packages...)...)
	call(t, true, "-again", suites)

	want := "TestBusy:1 TestRounds:1 TestProgram/own:1 TestRounds:2 TestProgram/other_(a/b):1 TestProgram/vendor:1 "
	if got := runs(t); got != want {
		t.Errorf("these have run: %q; want %q", got, want)
	}
	times := regexp.MustCompile(`(?s)slowest packages.*\d \(quick\) \S+/tiers\n.*slowest tests.*\d \(quick\) \S+/tiers TestBusy\n`)
	if said := call(t, true, "-times", quick, full); !times.MatchString(said) {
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
