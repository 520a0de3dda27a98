package docs

import (
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestPackages holds the table of ARCHITECTURE.md to the packages that there are.
func TestPackages(t *testing.T) {
	_, table, _ := strings.Cut(read(t, "ARCHITECTURE.md"), "\n| Package | Job |\n|---|---|\n")
	table, _, _ = strings.Cut(table, "\n\n")
	var named []string
	for row := range strings.Lines(table) {
		names, _, _ := strings.Cut(strings.TrimPrefix(row, "| "), " | ")
		for name := range strings.SplitSeq(names, ", ") {
			named = append(named, strings.Trim(name, "`"))
		}
	}
	var there []string
	for _, f := range files(t, ".go") {
		there = append(there, path.Dir(f))
	}
	slices.Sort(there)
	there = slices.Compact(there)
	obvious := regexp.MustCompile(`(test|pb)(/|$)`)
	for _, p := range there {
		if !slices.Contains(named, p) && !obvious.MatchString(p) {
			t.Errorf("ARCHITECTURE.md does not name the package %s", p)
		}
	}
	for _, p := range named {
		if !slices.Contains(there, p) {
			t.Errorf("ARCHITECTURE.md names the package %s, which is not there", p)
		}
	}
}
