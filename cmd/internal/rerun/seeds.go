package main

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

const (
	// quickSeconds divides the quick tests from the slow ones.
	quickSeconds = 2
	// quickSeeds and slowSeeds are the numbers of seeds that each such test gets.
	quickSeeds, slowSeeds = 40, 5
)

// furtherSeeds runs the seeded tests that passed in the files with new seeds, which start at CLEW_SEED or
// at a random number. A failed test prints the seed that reproduces it.
func furtherSeeds(files []string) error {
	results, err := recorded(files...)
	if err != nil {
		return err
	}
	seed := os.Getenv(testseed.Env)
	if seed == "" {
		seed = strconv.FormatUint(rand.Uint64(), 10)
	}
	fmt.Printf("the seeds start at %s=%s\n", testseed.Env, seed)

	tests := 0
	var failed []string
	for _, r := range results {
		tests += len(r.Seeded)
		quick, slow := bySpeed(r.Seeded)
		err := errors.Join(runSeeds(r, quick, seed, quickSeeds), runSeeds(r, slow, seed, slowSeeds))
		if err != nil {
			failed = append(failed, r.Package)
		}
	}
	if tests == 0 {
		return fmt.Errorf("no seeded test has passed in %s: run make test first", strings.Join(files, ", "))
	}
	if len(failed) > 0 {
		return fmt.Errorf("with new seeds, tests failed in %s", strings.Join(failed, ", "))
	}
	fmt.Printf("%d seeded tests passed with new seeds\n", tests)
	return nil
}

// bySpeed returns patterns for the names of the quick and of the slow tests.
func bySpeed(tests []timed) (quick, slow []string) {
	for _, t := range tests {
		if t.Seconds < quickSeconds {
			quick = append(quick, regexp.QuoteMeta(t.Test))
		} else {
			slow = append(slow, regexp.QuoteMeta(t.Test))
		}
	}
	return quick, slow
}

// runSeeds runs some tests of r's package n times in one process. testseed gives each run the next seed.
func runSeeds(r result, tests []string, seed string, n int) error {
	if len(tests) == 0 {
		return nil
	}
	own := []string{"-count=" + strconv.Itoa(n), "-timeout=3h", "-run=^(" + strings.Join(tests, "|") + ")$", r.Package}
	cmd := exec.Command("go", slices.Concat([]string{"test"}, r.Flags, own)...)
	cmd.Dir = r.Dir
	cmd.Env = append(os.Environ(), testseed.Env+"="+seed)
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	return cmd.Run()
}
