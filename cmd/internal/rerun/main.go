// Command rerun runs tests and retries the failed ones, to tell a bug from an overloaded machine.
//
//	rerun -to FILE [-C DIR] -- FLAGS PACKAGES   runs go test and appends the results to FILE
//	rerun -again FILE                           retries each failure in FILE alone, up to twice
//	rerun -sum FILE...                          prints a summary
//	rerun -seeds FILE...                        runs the seeded tests of the files with further seeds
//	rerun -times FILE...                        prints the CPU time of each package, and the slowest tests
//
// The first form succeeds even if tests fail, so that several runs can proceed in parallel before the
// second form judges them all. A test that passes on a retry counts as passed, and the summary lists it as
// flaky. A retry uses the seed that failed.
//
// These failures are bugs even if they do not happen again, so they are never retried:
//
//   - a build failure, a data race, or a package that times out;
//   - the failure of an oracle, or a crash of the package while an oracle is running.
//
// An oracle is a test that takes a seed from storage/storagetest/testseed, calls testseed.Oracle, has "Oracle" in its
// name, or is a fuzz test. It is enough that one of its subtests does. An oracle is retried only if all its
// failures were reported with testseed.TooSlow.
//
// With -left FILE, the first form runs only the tests that left work to the full tier in that file (see
// storage/storagetest/effort). With -cpu, it measures the CPU time for -times; go test then caches no results.
//
// -with names another program to run the tests. That program must accept the arguments of go test and print
// the events of go test -json (see go doc test2json).
package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		if !errors.Is(err, errFailed) {
			fmt.Fprintln(os.Stderr, err)
		}
		os.Exit(1)
	}
}

func run(args []string) error {
	flags := flag.NewFlagSet("rerun", flag.ExitOnError)
	to := flags.String("to", "", "run go test with the remaining arguments and append the results to this `file`")
	dir := flags.String("C", ".", "the `directory` to run the tests in")
	with := flags.String("with", "go test -json", "the `program` that runs the tests")
	again := flags.String("again", "", "retry the failures recorded in this `file`")
	sum := flags.Bool("sum", false, "print a summary of the results in the given files")
	reseed := flags.Bool("seeds", false, "run the seeded tests that passed in the given files with further seeds")
	left := flags.String("left", "", "with -to, run only the tests that left work to the full tier in this `file`")
	cpu := flags.Bool("cpu", false, "with -to, measure the CPU time of each package")
	times := flags.Bool("times", false, "print the CPU time of each package and the slowest tests in the given files")
	measured := flags.Bool("measure", false, "run the given test binary and print its CPU time (for -cpu)")
	if err := flags.Parse(args); err != nil {
		return err
	}
	switch {
	case *to != "":
		return start(*to, result{Dir: *dir, With: *with}, flags.Args(), *left, *cpu)
	case *again != "":
		return repeat(*again)
	case *sum:
		return conclude(flags.Args()...)
	case *reseed:
		return furtherSeeds(flags.Args())
	case *times:
		return printTimes(os.Stdout, flags.Args())
	case *measured && flags.NArg() > 0:
		return measure(flags.Args())
	}
	return errors.New("nothing to do: give -to, -again, -sum, -seeds or -times")
}

// start applies -left and -cpu to the first run.
func start(file string, r result, args []string, left string, cpu bool) error {
	if left != "" {
		earlier, err := recorded(left)
		if err != nil {
			return fmt.Errorf("%w: run make test first", err)
		}
		args = onlyLeft(earlier, args)
		if args == nil {
			return nil
		}
	}
	if !cpu {
		return first(file, r, args)
	}
	self, err := os.Executable()
	if err != nil {
		return err
	}
	return first(file, r, args, "-exec='"+self+"' -measure --")
}
