package main

import (
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

const (
	// tries is the maximum number of retries of a test.
	tries = 2
	// many is the most failures that are retried. More are unlikely to be flakes, and would take long.
	many = 10
)

// runTests runs the tests that args name, and records one result per package in the file. r describes the run.
// A failed test is not an error. A test of the selection that does not run counts as failed.
func runTests(file string, r result, args, env []string, selected selection) error {
	args = append(strings.Fields(r.With), args...)
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Dir = r.Dir
	cmd.Env = slices.Concat(os.Environ(), env, []string{uniquePath()})
	cmd.Stderr = os.Stderr
	events, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	failed := false
	var written error
	err = read(events, os.Stdout, func(name string, p *pkg) {
		got := r
		got.Package = name
		p.addTo(&got)
		if len(got.Failed) == 0 {
			got.Failed = selected.missing(name, p)
		}
		if r.Alone != "" && got.Passed == 0 && len(got.Failed) == 0 {
			got.Skipped = 0
			got.Failed = []failure{{Test: r.Alone, Why: "the retry did not run it"}}
		}
		failed = failed || len(got.Failed) > 0
		written = errors.Join(written, record(file, got))
	})
	ended := cmd.Wait()
	explained := failed && cmd.ProcessState.ExitCode() == 1
	if ended != nil && !explained {
		err = errors.Join(err, fmt.Errorf("%s in %s: %w, and no failed test explains that", r.With, r.Dir, ended))
	}
	return errors.Join(err, written)
}

// uniquePath returns a setting of PATH that finds the same programs, but that no earlier run had. Go's test cache
// does not see what a child process reads. But os/exec reads PATH to find a program, and the cache does see that.
// So a package whose tests have started a program always runs again. TestCacheSeesEveryInput finds the code that
// would escape this rule.
func uniquePath() string {
	return "PATH=" + os.Getenv("PATH") + string(os.PathListSeparator) + "/nonexistent/" + rand.Text()
}

// repeat retries the failures in the file that allow it, one at a time, and prints the summary.
func repeat(file string) error {
	for range tries {
		t, err := count(file)
		if err != nil {
			return err
		}
		if len(t.open) > many {
			fmt.Printf("\n%d tests failed: too many to retry\n", len(t.open))
			break
		}
		for _, o := range t.open {
			if !o.Retry || o.Test != "" && slices.ContainsFunc(t.open, o.failsWith) {
				continue
			}
			if err := retry(file, o); err != nil {
				return err
			}
		}
	}
	return conclude(file)
}

// failsWith reports whether p is a failure of o's package as a whole, which decides about its tests too.
func (o open) failsWith(p open) bool {
	return p.Test == "" && p.in.Dir == o.in.Dir && p.in.Package == o.in.Package
}

// retry runs a failed test alone, with the seed that failed.
func retry(file string, o open) error {
	r := result{Dir: o.in.Dir, With: o.in.With, Flags: o.in.Flags, Browser: o.in.Browser, Alone: o.Test}
	args := append([]string{"-count=1"}, r.Flags...)
	if o.Test != "" {
		args = append(args, "-run=^"+regexp.QuoteMeta(o.Test)+"$")
	}
	var env []string
	if o.Seed != "" {
		env = []string{"CLEW_SEED=" + o.Seed}
	}
	fmt.Printf("\nretrying: %s\n", strings.Join(append(env, o.name()), " "))
	return runTests(file, r, append(args, o.in.Package), env, nil)
}

// conclude prints the failed and the flaky tests, and the totals. Programs that read CI logs parse the
// last line, so its format must not change.
func conclude(files ...string) error {
	passed, skipped, failed := 0, 0, 0
	fmt.Println()
	for _, file := range files {
		t, err := count(file)
		if err != nil {
			return err
		}
		in := strings.TrimSuffix(filepath.Base(file), filepath.Ext(file))
		for _, o := range t.flaky {
			fmt.Printf("flaky (%s): %s failed%s, and passed on a retry: fix it next\n", in, o.name(), o.why())
		}
		for _, o := range t.open {
			fmt.Printf("FAILED (%s): %s%s\n", in, o.name(), o.why())
		}
		passed, skipped, failed = passed+t.passed, skipped+t.skipped, failed+len(t.open)
	}
	fmt.Printf("%d passed, %d failed, %d skipped\n", passed, failed, skipped)
	if failed > 0 || passed == 0 {
		return errFailed
	}
	return nil
}

// errFailed is returned after the failures have been printed.
var errFailed = errors.New("tests failed, or none ran")

func (o open) why() string {
	if o.Why == "" {
		return ""
	}
	return " (" + o.Why + ")"
}
