// Command rerun runs tests, records their results, and retries the few failures that a busy machine can cause.
//
//	rerun -to FILE [-C DIR] -- FLAGS PACKAGES   runs go test and appends the results to FILE
//	rerun -sum FILE...                          prints a summary, and fails if a test has failed
//	rerun -again FILE                           retries what may be retried, up to twice, and then does as -sum
//	rerun -seeds FILE...                        runs the seeded tests of the files with further seeds
//	rerun -times FILE...                        prints the slowest packages and tests
//
// The first form succeeds even if tests fail, so that several runs can proceed in parallel before -sum or
// -again judges them all.
//
// Only browser tests may be retried, and tests whose failures were all reported with testseed.TooSlow. A panic
// in a package, or in a program that its tests started, prevents every retry there. A retry uses the seed that
// failed. A test that passes on a retry counts as passed, and the summary names it as flaky.
//
// With -left NAMES, the first form runs only those tests and subtests of the packages that left work to the named
// tiers or suites (see storage/storagetest/effort) in the results of -after. With -list FILE, it runs the tests
// that the file lists. With -cpu, it measures the CPU time for -times. With any of these, go test caches no results.
//
// -browser names a program that runs browser tests. That program must accept the arguments of go test and print
// the events of go test -json (see go doc test2json).
package main

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		if !errors.Is(err, errFailed) {
			fmt.Fprintln(os.Stderr, err)
		}
		os.Exit(1)
	}
}

// options are the flags of the first form.
type options struct {
	to, dir, browser  string
	left, after, list string
	cpu               bool
}

func run(args []string) error {
	var o options
	flags := flag.NewFlagSet("rerun", flag.ExitOnError)
	flags.StringVar(&o.to, "to", "", "run go test with the remaining arguments and append the results to this `file`")
	flags.StringVar(&o.dir, "C", ".", "the `directory` to run the tests in")
	flags.StringVar(&o.browser, "browser", "", "with -to, run browser tests with this `program`")
	flags.StringVar(&o.left, "left", "", "with -to, run only the tests that left work to the tiers or suites of these `names`")
	flags.StringVar(&o.after, "after", "", "with -left, the `files` of the earlier results")
	flags.StringVar(&o.list, "list", "", "with -to, run the tests that this `file` lists")
	flags.BoolVar(&o.cpu, "cpu", false, "with -to, measure the CPU time of each package")
	again := flags.String("again", "", "retry the failures in this `file` that allow it")
	sum := flags.Bool("sum", false, "print a summary of the results in the given files")
	reseed := flags.Bool("seeds", false, "run the seeded tests that passed in the given files with further seeds")
	times := flags.Bool("times", false, "print the slowest packages and tests in the given files")
	patterns := flags.String("execute", "", "run the given test binary with the patterns of this `file` (for go test -exec)")
	if err := flags.Parse(args); err != nil {
		return err
	}
	switch {
	case o.to != "":
		return start(o, flags.Args())
	case *again != "":
		return repeat(*again)
	case *sum:
		return conclude(flags.Args()...)
	case *reseed:
		return furtherSeeds(flags.Args())
	case *times:
		return printTimes(os.Stdout, flags.Args())
	case *patterns != "" && flags.NArg() > 0:
		return execute(*patterns, flags.Args())
	}
	return errors.New("nothing to do: give -to, -again, -sum, -seeds or -times")
}

// start runs the first form. args are the flags and the packages for go test.
func start(o options, args []string) error {
	r := result{Dir: o.dir, With: cmp.Or(o.browser, "go test -json"), Browser: o.browser != ""}
	var packages []string
	for _, arg := range args {
		if strings.HasPrefix(arg, "-") {
			r.Flags = append(r.Flags, arg)
		} else {
			packages = append(packages, arg)
		}
	}
	selected, packages, err := o.selection(packages)
	if err != nil {
		return err
	}
	if selected != nil && len(packages) == 0 {
		return nil
	}
	args = slices.Concat(r.Flags, packages)
	if selected != nil || o.cpu {
		execFlag, cleanUp, err := executeFlag(selected)
		if err != nil {
			return err
		}
		defer cleanUp()
		args = slices.Insert(args, 0, execFlag)
	}
	return runTests(o.to, r, args, nil, selected)
}

// selection applies -left or -list to the packages. Without these flags, the selection is nil.
func (o options) selection(packages []string) (selection, []string, error) {
	switch {
	case o.list != "":
		return listed(o.list)
	case o.left != "":
		earlier, err := recorded(strings.Fields(o.after)...)
		if err != nil {
			return nil, nil, fmt.Errorf("%w: run make test first", err)
		}
		warnOfUnfinished(earlier, packages)
		selected := leftTo(strings.Fields(o.left), earlier)
		done := func(path string) bool { return len(selected[path]) == 0 }
		return selected, slices.DeleteFunc(packages, done), nil
	}
	return nil, packages, nil
}
