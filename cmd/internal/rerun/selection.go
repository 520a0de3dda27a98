package main

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/clewtrace/clew/storage/storagetest/effort"
)

// module is the import path of the directory in which selections are made.
const module = "github.com/clewtrace/clew"

// selection has the tests and subtests to run, by the path of their package, such as ./querier. A package
// without names runs whole.
type selection map[string][]string

func pathOf(importPath string) string { return "." + strings.TrimPrefix(importPath, module) }

// leftTo selects the tests that were left to one of the named suites in earlier results.
func leftTo(names []string, earlier []result) selection {
	selected := selection{}
	for _, r := range earlier {
		path := pathOf(r.Package)
		for _, name := range names {
			if tests, ok := r.Left[name]; ok {
				selected[path] = append(selected[path], tests...)
			}
		}
	}
	for path, tests := range selected {
		selected[path] = outermost(tests)
	}
	return selected
}

// checkCoverage fails if a package has no earlier result. It warns of a package whose earlier run ended early, so
// that it did not find all tests that are left.
func checkCoverage(earlier []result, packages []string) error {
	ofPackage := func(f failure) bool { return f.Test == "" }
	for _, path := range packages {
		i := slices.IndexFunc(earlier, func(r result) bool { return pathOf(r.Package) == path })
		if i < 0 {
			return fmt.Errorf("%s has no earlier result: run make test for all packages first, and above the quick tier make test-system", path)
		}
		if slices.ContainsFunc(earlier[i].Failed, ofPackage) {
			fmt.Printf("%s did not finish in the earlier run, so tests of it may be left out: run make test again\n", path)
		}
	}
	return nil
}

// outermost sorts the tests, and drops the subtests of those that run whole.
func outermost(tests []string) []string {
	var kept []string
	for _, test := range slices.Sorted(slices.Values(tests)) {
		includes := func(outer string) bool { return test == outer || strings.HasPrefix(test, outer+"/") }
		if !slices.ContainsFunc(kept, includes) {
			kept = append(kept, test)
		}
	}
	return kept
}

// listed reads a selection in the format of integration/race.txt, and returns its packages in their order.
func listed(file string) (selection, []string, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, nil, err
	}
	selected := selection{}
	var packages []string
	for line := range strings.Lines(string(text)) {
		line, _, _ = strings.Cut(line, "#")
		words := strings.Fields(line)
		if len(words) == 0 {
			continue
		}
		path := words[0]
		if !strings.HasPrefix(path, "./") {
			return nil, nil, fmt.Errorf("%s: begin the line %q with a package, such as ./querier", file, strings.TrimSpace(line))
		}
		if _, again := selected[path]; !again {
			selected[path] = nil
			packages = append(packages, path)
		}
		for _, name := range words[1:] {
			selected[path] = append(selected[path], "Test"+name)
		}
	}
	return selected, packages, nil
}

// pattern returns the value of -run that matches the tests and no others.
func pattern(tests []string) string {
	var alternatives []string
	for _, test := range tests {
		levels := strings.ReplaceAll(regexp.QuoteMeta(test), "/", "$/^")
		alternatives = append(alternatives, "^"+levels+"$")
	}
	return strings.Join(alternatives, "|")
}

// missing returns a failure for each selected test of a package that never began, or that needs the full tier
// and ran without it.
func (s selection) missing(importPath string, p *pkg) []failure {
	var failures []failure
	for _, test := range s[pathOf(importPath)] {
		switch {
		case !p.began[test]:
			failures = append(failures, failure{Test: test, Why: "it was selected, but there is no such test now: run make test again, or correct the list"})
		case slices.Contains(p.left[effort.Full.String()], test):
			failures = append(failures, failure{Test: test, Why: "it was selected, but needs the full tier"})
		}
	}
	return failures
}
