// Command readable refuses two dense forms in new lines of Go: a statement that assigns several values, and
// a side effect in the header of an if. rules.go defines both. It checks the whole working tree of the
// repository, and exits with 1 if it refuses a line, or with 2 if it cannot check.
package main

import (
	"flag"
	"fmt"
	"io"
	"os"
)

// base is the last commit before the rules. Its lines may stay as they are.
const base = "5d311dea8f3fac6d717cf9644be07fb4307031d0"

func main() {
	all := flag.Bool("all", false, "check the old lines too")
	flag.Parse()
	since := base
	if *all {
		since = ""
	}
	os.Exit(run(".", since, os.Stderr))
}

// run checks the repository that holds dir, and returns the exit code.
func run(dir, since string, out io.Writer) int {
	findings, err := newFindings(dir, since)
	if err != nil {
		fmt.Fprintln(out, "readable:", err)
		return 2
	}
	for _, f := range findings {
		fmt.Fprintf(out, "%s:%d: %s\n", f.file, f.line, f.rule)
	}
	if len(findings) > 0 {
		return 1
	}
	return 0
}
