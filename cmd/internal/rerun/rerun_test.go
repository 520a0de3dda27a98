package main

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/clewtrace/clew/storage/storagetest/effort"
)

const (
	samples  = "./cmd/internal/rerun/testdata/"
	sampleAt = module + "/cmd/internal/rerun/testdata/"
)

// TestMain lets the test binary act as the command, so that the tests need not link it.
func TestMain(m *testing.M) {
	if os.Getenv("RERUN_MAIN") != "" {
		main()
		return
	}
	os.Exit(m.Run())
}

// call runs the command in the repository's root, and returns its output. ok says whether it must succeed.
func call(t *testing.T, ok bool, args ...string) string {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	effort.NoCache()
	cmd := exec.Command(self, args...)
	cmd.Dir = "../../.."
	cmd.Env = append(cmd.Environ(), "RERUN_MAIN=1")
	var out, problems bytes.Buffer
	cmd.Stdout = &out
	cmd.Stderr = &problems
	if err := cmd.Run(); (err == nil) != ok || problems.Len() > 0 {
		t.Fatalf("rerun %s: %v\n%s%s", args, err, &out, &problems)
	}
	return out.String()
}

// fresh makes the sample tests forget their earlier runs, and returns the name of a new file for results.
func fresh(t *testing.T) string {
	dir := t.TempDir()
	t.Setenv("RERUN_DIR", dir)
	for _, name := range []string{"CLEW_SEED", "CLEW_EFFORT", "CLEW_SUITES"} {
		t.Setenv(name, "")
	}
	return filepath.Join(dir, "results", "sample.json")
}

// TestRerun runs packages in testdata, which fail in several ways, and then retries them.
func TestRerun(t *testing.T) {
	results := fresh(t)
	said := call(t, true, "-to", results, "--", "-tags=broken", "-vet=off", samples+"sample", samples+"broken")
	for _, want := range []string{"too slow", "undefined: missing", "--- FAIL: TestFault", "FAIL\t" + sampleAt + "sample"} {
		if !strings.Contains(said, want) {
			t.Errorf("the first run does not say %q:\n%s", want, said)
		}
	}
	if strings.Contains(said, "=== ") {
		t.Errorf("the first run says what go test leaves out:\n%s", said)
	}

	said = call(t, false, "-sum", results)
	if strings.Contains(said, "retrying") || !strings.HasSuffix(said, "\n1 passed, 6 failed, 1 skipped\n") {
		t.Errorf("without retries, the summary is\n%s", said)
	}

	said = call(t, false, "-again", results)
	end := said[strings.LastIndex(said, "\n\n")+2:]
	want := `flaky (sample): ` + sampleAt + `sample TestBusy failed (too slow), and passed on a retry: fix it next
FAILED (sample): ` + sampleAt + `broken (build failed)
FAILED (sample): ` + sampleAt + `sample TestFault
FAILED (sample): ` + sampleAt + `sample TestGone (the retry did not run it)
FAILED (sample): ` + sampleAt + `sample TestRace (data race)
FAILED (sample): ` + sampleAt + `sample TestUnlucky (too slow)
2 passed, 5 failed, 1 skipped
`
	if lines(end) != lines(want) || !strings.HasSuffix(end, "\n2 passed, 5 failed, 1 skipped\n") {
		t.Errorf("the last lines are\n%s\nwant\n%s", end, want)
	}
	for test, n := range map[string]int{"TestFault": 0, "TestUnlucky": 2, "TestGone": 1, "TestBusy": 1, "TestRace": 0, "broken": 0} {
		if got := len(regexp.MustCompile("(?m)^retrying: .*"+test+"$").FindAllString(said, -1)); got != n {
			t.Errorf("%s ran %d times again, want %d:\n%s", test, got, n, said)
		}
	}

	call(t, true, "-to", results+"2", "--", "-vet=off", "-run=Good|Busy", samples+"sample")
	if said := call(t, true, "-sum", results+"2"); said != "\n2 passed, 0 failed, 0 skipped\n" {
		t.Errorf("what passed is summed up as %q", said)
	}
}

func TestTimeoutIsNotRetried(t *testing.T) {
	results := fresh(t)
	call(t, true, "-to", results, "--", "-vet=off", "-timeout=1s", samples+"hangs")
	if said := call(t, false, "-again", results); said != "\nFAILED (sample): "+sampleAt+"hangs (timed out)\n0 passed, 1 failed, 0 skipped\n" {
		t.Errorf("of what hangs is said %q", said)
	}
	said := call(t, true, "-to", results+"2", "-left", "stores", "-after", results, "--", samples+"hangs")
	if !strings.Contains(said, "hangs did not finish") {
		t.Errorf("the suite says %q", said)
	}
}

// TestWhatIsRetried runs tests that fail only on their first run, so that a retry would hide the failure.
func TestWhatIsRetried(t *testing.T) {
	kept := "-o=" + filepath.Join(t.TempDir(), "once.test")
	for _, c := range []struct {
		run              string
		browser, retried bool
	}{
		{"TestWrong", false, false},
		{"TestSlow", false, true},
		{"TestSlowThenWrong", false, false},
		{"TestSlowSubtestBesideWrong", false, false},
		{"TestSlowAfterACrash", false, false},
		{"TestPanics", false, false},
		{"TestSlow|TestGoroutinePanics", false, false},
		{"TestSlow|TestExits", false, false},
		{"TestWrong", true, true},
		{"TestExits", true, true},
		{"TestWrong|TestGoroutinePanics", true, false},
		{"TestPassesAfterAPanic", true, false},
	} {
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			results := fresh(t)
			args := []string{"-to", results}
			if c.browser {
				args = append(args, "-browser", "go test -json")
			}
			call(t, true, append(args, "--", "-vet=off", "-count=1", kept, "-run=^("+c.run+")$", samples+"once")...)
			said := call(t, c.retried, "-again", results)
			if strings.Contains(said, "retrying: ") != c.retried || strings.Contains(said, "\nflaky ") != c.retried {
				t.Errorf("the retries say\n%s", said)
			}
		})
	}
}

// TestInterruptedRun ends the events while a package is running, after a failure that may be retried.
func TestInterruptedRun(t *testing.T) {
	events := `{"Action":"start","Package":"first"}
{"Action":"start","Package":"second"}
{"Action":"fail","Package":"first"}
`
	err := read(strings.NewReader(events), io.Discard, func(string, *pkg) {})
	if err == nil || !strings.HasSuffix(err.Error(), "interrupted in second") {
		t.Errorf("the error is %v", err)
	}
}

// lines sorts the lines of s, because packages end in any order.
func lines(s string) string {
	l := strings.Split(s, "\n")
	slices.Sort(l)
	return strings.Join(l, "\n")
}
