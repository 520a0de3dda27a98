// Command rerun runs tests, records their results, and retries the few failures that a busy machine can cause.
//
//	rerun -to FILE [-C DIR] -- FLAGS PACKAGES   runs go test and appends the results to FILE
//	rerun -sum FILE...                          prints a summary, and fails if a test has failed
//	rerun -again FILE                           retries what may be retried, up to twice, and then does as -sum
//	rerun -seeds FILE...                        runs the seeded tests of the files with further seeds
//	rerun -times FILE...                        prints the slowest packages and tests
//	rerun -changed COMMIT                       prints the packages that make check covers
//
// The first form succeeds even if tests fail, so that several runs can proceed in parallel before -sum or
// -again judges them all.
//
// Only browser tests may be retried, and tests whose failures were all reported with testseed.TooSlow. A panic
// in a package, or in a program that its tests started, prevents every retry there. A retry uses the seed that
// failed. A test that passes on a retry counts as passed, and the summary names it as flaky. A browser
// test runs again with the rest of its file, because it may need their spans.
//
// gotestsum's --rerun-fails would not do: it retries a test whatever made it fail, and cannot give a retry the seed
// that failed. The selection of suites and of seeded tests would also still need this reader of go test -json.
//
// With -left NAMES, the first form runs only those tests and subtests of the packages that were left to the named
// suites (see storage/storagetest/effort) in the results of -after. With -list FILE, it runs the tests that the
// file lists.
//
// A result may come from Go's test cache, unless the package's tests have started a program (see uniquePath).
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
	"runtime"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"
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
}

func run(args []string) error {
	var o options
	flags := flag.NewFlagSet("rerun", flag.ExitOnError)
	flags.StringVar(&o.to, "to", "", "run go test with the remaining arguments and append the results to this `file`")
	flags.StringVar(&o.dir, "C", ".", "the `directory` to run the tests in")
	flags.StringVar(&o.browser, "browser", "", "with -to, run browser tests with this `program`")
	flags.StringVar(&o.left, "left", "", "with -to, run only the tests that were left to the suites of these `names`")
	flags.StringVar(&o.after, "after", "", "with -left, the `files` of the earlier results")
	flags.StringVar(&o.list, "list", "", "with -to, run the tests that this `file` lists")
	again := flags.String("again", "", "retry the failures in this `file` that allow it")
	sum := flags.Bool("sum", false, "print a summary of the results in the given files")
	reseed := flags.Bool("seeds", false, "run the seeded tests that passed in the given files with further seeds")
	times := flags.Bool("times", false, "print the slowest packages and tests in the given files")
	since := flags.String("changed", "", "print the packages that have changed since this `commit`, and their direct importers")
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
	case *since != "":
		packages, err := affected(".", *since)
		fmt.Println(strings.Join(packages, " "))
		return err
	}
	return errors.New("nothing to do: give -to, -again, -sum, -seeds, -times or -changed")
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
	if r.Browser { // without names, all files run
		return runTests(o.to, r, slices.Concat(r.Flags, packages), nil, nil)
	}

	// One go command has one -run, so each package with selected tests needs its own.
	var whole []string
	var runs errgroup.Group
	runs.SetLimit(runtime.GOMAXPROCS(0))
	for _, path := range packages {
		if len(selected[path]) == 0 {
			whole = append(whole, path)
			continue
		}
		own := slices.Concat(r.Flags, []string{"-run=" + pattern(selected[path]), path})
		runs.Go(func() error { return runTests(o.to, r, own, nil, selected) })
	}
	err = runs.Wait()
	if len(whole) == 0 {
		return err
	}
	return errors.Join(err, runTests(o.to, r, slices.Concat(r.Flags, whole), nil, nil))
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
		if err := checkCoverage(earlier, packages); err != nil {
			return nil, nil, err
		}
		selected := leftTo(strings.Fields(o.left), earlier)
		done := func(path string) bool { return len(selected[path]) == 0 }
		return selected, slices.DeleteFunc(packages, done), nil
	}
	return nil, packages, nil
}
