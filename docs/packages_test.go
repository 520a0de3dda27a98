package docs

import (
	"go/parser"
	"go/token"
	"maps"
	"path"
	"slices"
	"strings"
	"testing"
)

// TestFolders holds the table of ARCHITECTURE.md to the top-level folders that have Go code.
func TestFolders(t *testing.T) {
	_, table, _ := strings.Cut(read(t, "ARCHITECTURE.md"), "\n| Folder | Job |\n|---|---|\n")
	table, _, _ = strings.Cut(table, "\n\n")
	var named []string
	for row := range strings.Lines(table) {
		name, _, _ := strings.Cut(strings.TrimPrefix(row, "| `"), "`")
		top, _, _ := strings.Cut(name, "/")
		named = append(named, top)
	}
	slices.Sort(named)
	named = slices.Compact(named)

	folders := map[string]bool{}
	for _, f := range files(t, ".go") {
		folder, _, _ := strings.Cut(f, "/")
		folders[folder] = true
	}
	there := slices.Sorted(maps.Keys(folders))
	if !slices.Equal(named, there) {
		t.Errorf("ARCHITECTURE.md names the folders\n%v, and there are\n%v", named, there)
	}
}

// sourcesByPackage returns the Go files other than tests, by their folder.
func sourcesByPackage(t *testing.T) map[string][]string {
	sources := map[string][]string{}
	for _, f := range files(t, ".go") {
		if !strings.HasSuffix(f, "_test.go") {
			sources[path.Dir(f)] = append(sources[path.Dir(f)], f)
		}
	}
	return sources
}

// TestPackageComments checks that each package says what it does, because ARCHITECTURE.md does not.
func TestPackageComments(t *testing.T) {
	hasComment := func(name string) bool {
		f, err := parser.ParseFile(token.NewFileSet(), name, read(t, name), parser.PackageClauseOnly|parser.ParseComments)
		if err != nil {
			t.Fatal(err)
		}
		return f.Doc.Text() != ""
	}
	for dir, sources := range sourcesByPackage(t) {
		generated := strings.HasSuffix(sources[0], ".pb.go")
		if !generated && !slices.ContainsFunc(sources, hasComment) {
			t.Errorf("the package in %s has no comment", dir)
		}
	}
}
