package main

import (
	"cmp"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
)

const (
	// slowSeconds is the least duration of a test that is recorded.
	slowSeconds = 0.1
	// slowest is the number of packages and of tests that are printed.
	slowest = 30
)

// printTimes prints the slowest packages, without compiling and linking, and the slowest tests.
func printTimes(out io.Writer, files []string) error {
	var packages, tests []timed
	for _, file := range files {
		results, err := recorded(file)
		if err != nil {
			return err
		}
		in := strings.TrimSuffix(filepath.Base(file), filepath.Ext(file))
		for _, r := range results {
			name := "(" + in + ") " + r.Package
			packages = append(packages, timed{name, r.Seconds})
			for _, t := range r.Slow {
				tests = append(tests, timed{name + " " + t.Test, t.Seconds})
			}
		}
	}
	printLongest(out, "Elapsed seconds of the slowest packages", packages)
	printLongest(out, "Elapsed seconds of the slowest tests", tests)
	return nil
}

func printLongest(out io.Writer, title string, list []timed) {
	slices.SortStableFunc(list, func(a, b timed) int { return cmp.Compare(b.Seconds, a.Seconds) })
	fmt.Fprintf(out, "\n%s:\n", title)
	for _, t := range list[:min(slowest, len(list))] {
		fmt.Fprintf(out, "%8.1f %s\n", t.Seconds, t.Test)
	}
}
