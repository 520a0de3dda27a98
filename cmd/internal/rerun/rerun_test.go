package main

import (
	"bytes"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestRerun runs the packages in testdata, which fail in each way that rerun distinguishes.
func TestRerun(t *testing.T) {
	dir := t.TempDir()
	program := filepath.Join(dir, "rerun")
	if out, err := exec.Command("go", "build", "-o", program, ".").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	t.Setenv("RERUN_DIR", dir)
	t.Setenv("CLEW_SEED", "")
	results := filepath.Join(dir, "results", "sample.json")
	call := func(ok bool, args ...string) string {
		t.Helper()
		cmd := exec.Command(program, args...)
		var out, problems bytes.Buffer
		cmd.Stdout, cmd.Stderr = &out, &problems
		if err := cmd.Run(); (err == nil) != ok || problems.Len() > 0 {
			t.Fatalf("rerun %s: %v\n%s%s", args, err, &out, &problems)
		}
		return out.String()
	}

	said := call(true, "-to", results, "-with", "go test -json -tags=broken", "--", "-vet=off", "./testdata/sample", "./testdata/panics", "./testdata/broken")
	for _, want := range []string{"too slow", "panic: not yet", "undefined: missing", "--- FAIL: TestFault", "FAIL\tgithub.com/clewtrace/clew/cmd/internal/rerun/testdata/sample"} {
		if !strings.Contains(said, want) {
			t.Errorf("the first run does not say %q", want)
		}
	}
	if strings.Contains(said, "nobody needs to read this") || strings.Contains(said, "=== ") {
		t.Error("the first run says what go test leaves out")
	}
	if t.Failed() {
		t.Log(said)
	}

	said = call(false, "-again", results)
	end := said[strings.LastIndex(said, "\n\n")+2:]
	const at = "github.com/clewtrace/clew/cmd/internal/rerun/testdata/"
	want := `flaky (sample): ` + at + `panics failed (panic: not yet [recovered, repanicked]), and passed on a retry: fix it next
flaky (sample): ` + at + `panics TestPanics failed, and passed on a retry: fix it next
flaky (sample): ` + at + `sample TestBusy failed, and passed on a retry: fix it next
FAILED (sample): ` + at + `broken (build failed)
FAILED (sample): ` + at + `sample TestFault
FAILED (sample): ` + at + `sample TestGone (the retry did not run it)
FAILED (sample): ` + at + `sample TestRace (data race)
FAILED (sample): ` + at + `sample TestUnlucky
5 passed, 5 failed, 1 skipped
`
	if lines(end) != lines(want) || !strings.HasSuffix(end, "\n5 passed, 5 failed, 1 skipped\n") {
		t.Errorf("the last lines are\n%s\nwant\n%s", end, want)
	}
	for test, n := range map[string]int{"TestFault": 2, "TestUnlucky": 2, "TestGone": 2, "TestBusy": 1, "TestRace": 0, "TestBroken": 0} {
		if got := len(regexp.MustCompile("(?m)^retrying: .*"+test+"$").FindAllString(said, -1)); got != n {
			t.Errorf("%s ran %d times again, want %d", test, got, n)
		}
	}
	if t.Failed() {
		t.Log(said)
	}

	call(true, "-to", results+"3", "--", "-vet=off", "-timeout=1s", "./testdata/hangs")
	if said := call(false, "-again", results+"3"); said != "\nFAILED (sample): "+at+"hangs (timed out)\n0 passed, 1 failed, 0 skipped\n" {
		t.Errorf("of what hangs is said %q", said)
	}
	// Each of these tests fails only on its first run, so a retry would hide the failure.
	for _, c := range []struct {
		run     string
		retried bool
	}{
		{"TestNamedOracle", false},
		{"TestNamedSubtest", false},
		{"TestSeeded", false},
		{"TestSeededSubtest", false},
		{"TestDeclared", false},
		{"FuzzCorpus", false},
		{"TestSlow", true},
		{"TestSlowThenWrong", false},
		{"TestSlowSubtestBesideWrong", false},
		{"TestSeededPanics", false},
		{"TestSeededGoroutinePanics", false},
		{"TestSeeded|TestOtherPanics", false},
		{"TestWaitingOracle|TestOtherPanics", true},
	} {
		t.Setenv("RERUN_DIR", t.TempDir())
		file := filepath.Join(t.TempDir(), "results.json")
		call(true, "-to", file, "--", "-vet=off", "-count=1", "-o="+filepath.Join(dir, "oracles.test"), "-run=^("+c.run+")$", "./testdata/oracles")
		got, err := count(file)
		if err != nil || len(got.open) == 0 {
			t.Fatalf("%s did not fail: %v", c.run, err)
		}
		if final := slices.ContainsFunc(got.open, func(o open) bool { return o.Final }); final == c.retried {
			t.Errorf("%s: final is %t for %+v", c.run, final, got.open)
		}
		for _, o := range got.open {
			if o.Test == "" && o.Final == c.retried {
				t.Errorf("%s: final is %t for the crash of the package", c.run, o.Final)
			}
		}
	}
	t.Setenv("RERUN_DIR", dir)
	call(true, "-to", results+"4", "--", "-vet=off", "-run=^Test(Seeded|Slow)$", "./testdata/oracles")
	said = call(false, "-again", results+"4")
	if !strings.Contains(said, "oracles TestSeeded (oracle, not retried)\n") || strings.Count(said, "retrying: ") != 1 || !strings.HasSuffix(said, "1 passed, 1 failed, 0 skipped\n") {
		t.Errorf("want TestSeeded to fail without a retry, and TestSlow to pass on a retry; got\n%s", said)
	}

	call(true, "-to", results+"2", "--", "-vet=off", "-run=Good|Busy", "./testdata/sample")
	if said := call(true, "-sum", results+"2"); said != "\n2 passed, 0 failed, 0 skipped\n" {
		t.Errorf("what passed is summed up as %q", said)
	}
}

// lines sorts the lines of s, because packages end in any order.
func lines(s string) string {
	l := strings.Split(s, "\n")
	slices.Sort(l)
	return strings.Join(l, "\n")
}
