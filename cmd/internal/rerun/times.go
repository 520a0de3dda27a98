package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

const (
	// cpuPrefix starts the line in which measure prints the seconds.
	cpuPrefix = "CPU seconds of the test binary: "
	// slowSeconds is the least duration of a test that is recorded, and slowest is how many are printed.
	slowSeconds, slowest = 0.1, 50
)

// measure runs a test binary for go test -exec, and prints the CPU time of the binary and of the processes
// that it has waited for.
func measure(command []string) error {
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = os.Stdin, os.Stdout, os.Stderr
	err := cmd.Run()
	if state := cmd.ProcessState; state != nil {
		fmt.Printf("%s%.2f\n", cpuPrefix, (state.UserTime() + state.SystemTime()).Seconds())
	}
	if exit := new(exec.ExitError); errors.As(err, &exit) && exit.Exited() {
		return errFailed
	}
	return err
}

// printTimes prints the CPU time of each package, without compiling and linking, and the slowest tests. Tests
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
	printLongest(out, fmt.Sprintf("CPU seconds of each package, %.0f in all", total), packages, len(packages))
	printLongest(out, "Elapsed seconds of the slowest tests", tests, slowest)
	return nil
}

func printLongest(out io.Writer, title string, list []timed, most int) {
	slices.SortStableFunc(list, func(a, b timed) int { return cmp.Compare(b.Seconds, a.Seconds) })
	fmt.Fprintf(out, "\n%s:\n", title)
	for _, t := range list[:min(most, len(list))] {
		fmt.Fprintf(out, "%8.1f %s\n", t.Seconds, t.Test)
	}
}
