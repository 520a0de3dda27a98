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
	// cpuPrefix starts the line in which execute prints the seconds.
	cpuPrefix = "CPU seconds of the test binary: "
	// slowSeconds is the least duration of a test that is recorded.
	slowSeconds = 0.1
	// slowest is the number of packages and of tests that are printed.
	slowest = 30
)

// printTimes prints the slowest packages, without compiling and linking, and the slowest tests. Tests
// share a process, so only their elapsed time is known.
func printTimes(out io.Writer, files []string) error {
	var packages, tests []timed
	total := 0.0
	for _, file := range files {
		results, err := recorded(file)
		if err != nil {
			return err
		}
		in := strings.TrimSuffix(filepath.Base(file), filepath.Ext(file))
		for _, r := range results {
			name := "(" + in + ") " + r.Package
			if r.CPU > 0 {
				packages = append(packages, timed{name, r.CPU})
				total += r.CPU
			}
			for _, t := range r.Slow {
				tests = append(tests, timed{name + " " + t.Test, t.Seconds})
			}
		}
	}
	printLongest(out, fmt.Sprintf("CPU seconds of the slowest packages, of %.0f in all", total), packages)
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
