package main

import (
	"regexp"
	"slices"
	"strings"
)

// onlyLeft narrows the arguments of go test to the tests that left work to the full tier in earlier results.
// The packages are paths such as ./querier, and keep their order. It returns nil if no test is left.
//
// One go command has one pattern for all packages, so a test also runs if it has the name of a test that is
// left in another of them.
func onlyLeft(earlier []result, args []string) []string {
	var flags, packages, tests []string
	for _, arg := range args {
		if isFlag(arg) {
			flags = append(flags, arg)
			continue
		}
		before := len(tests)
		for _, r := range earlier {
			if strings.HasSuffix(r.Package, strings.TrimPrefix(arg, ".")) {
				tests = append(tests, r.Left...)
			}
		}
		if len(tests) > before {
			packages = append(packages, arg)
		}
	}
	if len(tests) == 0 {
		return nil
	}
	slices.Sort(tests)
	tests = slices.Compact(tests)
	for n, name := range tests {
		tests[n] = regexp.QuoteMeta(name)
	}
	return slices.Concat(flags, []string{"-run=^(" + strings.Join(tests, "|") + ")$"}, packages)
}
