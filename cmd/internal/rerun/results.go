package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
)

// result is the outcome of a package's tests, or of one test that ran alone.
type result struct {
	Dir, With       string   // where the tests ran, and the program that ran them
	Flags           []string // the flags passed to that program
	Browser         bool     `json:",omitempty"` // they are browser tests
	Package         string
	Alone           string    `json:",omitempty"` // the name of the test, if only one ran
	Passed, Skipped int       // subtests are not counted, nor are tests that belong to a higher tier
	Failed          []failure `json:",omitempty"`
	Seeded          []timed   `json:",omitempty"` // the tests that took a seed and passed
	Slow            []timed   `json:",omitempty"` // the tests that took at least slowSeconds and passed
	Seconds         float64   `json:",omitempty"` // elapsed; hardly any if the result came from the cache

	// Left has the skipped tests and subtests, by the tier or suite that runs them.
	Left map[string][]string `json:",omitempty"`
}

type timed struct {
	Test    string
	Seconds float64
}

type failure struct {
	Test  string `json:",omitempty"` // empty if the package as a whole failed
	Why   string `json:",omitempty"`
	Retry bool   `json:",omitempty"` // a busy machine can cause it, so a retry that passes makes up for it
	Seed  string `json:",omitempty"` // the seed of the test's random input
}

// record appends a result to a file. Several processes may append at the same time.
func record(file string, r result) error {
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		return err
	}
	f, err := os.OpenFile(file, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	b, err := json.Marshal(r)
	if err == nil {
		_, err = f.Write(append(b, '\n'))
	}
	if e := f.Close(); err == nil {
		err = e
	}
	return err
}

// tally sums up the results in a file.
type tally struct {
	passed, skipped int
	open            []open // failures that have not passed since
	flaky           []open // failures that passed on a retry
}

type open struct {
	failure
	in result // the run in which it last failed
}

func (o open) name() string {
	if o.Test == "" {
		return o.in.Package
	}
	return o.in.Package + " " + o.Test
}

// recorded returns the results in some files. Those of each file are oldest first.
func recorded(files ...string) ([]result, error) {
	var all []result
	for _, file := range files {
		more, err := readResults(file)
		if err != nil {
			return nil, err
		}
		all = append(all, more...)
	}
	return all, nil
}

func readResults(file string) ([]result, error) {
	f, err := os.Open(file)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	var all []result
	results := json.NewDecoder(f)
	for {
		var r result
		err := results.Decode(&r)
		if errors.Is(err, io.EOF) {
			return all, nil
		}
		if err != nil {
			return nil, fmt.Errorf("reading the test results in %s: %w; delete the file and run the tests again", file, err)
		}
		all = append(all, r)
	}
}

func count(file string) (tally, error) {
	var t tally
	results, err := recorded(file)
	if err != nil {
		return t, err
	}
	var failed []open               // the first failure of each test
	whole := map[[2]string]result{} // by directory and package, so that a retried package counts once
	for _, r := range results {
		t.open = slices.DeleteFunc(t.open, func(o open) bool {
			return o.Retry && o.in.Dir == r.Dir && o.in.Package == r.Package && (r.Alone == "" || r.Alone == o.Test)
		})
		if r.Alone == "" {
			key := [2]string{r.Dir, r.Package}
			t.passed -= whole[key].Passed
			t.skipped -= whole[key].Skipped
			whole[key] = r
		}
		t.passed += r.Passed
		t.skipped += r.Skipped
		for _, f := range r.Failed {
			o := open{f, r}
			t.open = append(t.open, o)
			if !slices.ContainsFunc(failed, o.same) {
				failed = append(failed, o)
			}
		}
	}
	for _, o := range failed {
		if !slices.ContainsFunc(t.open, o.same) {
			t.flaky = append(t.flaky, o)
		}
	}
	return t, nil
}

func (o open) same(p open) bool { return o.in.Dir == p.in.Dir && o.name() == p.name() }
