package docs

import (
	"go/parser"
	"go/token"
	"maps"
	"path"
	"regexp"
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
		named = append(named, name)
	}
	slices.Sort(named)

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

// maxMethods is the most methods that a type of the compactor may have.
const maxMethods = 40

var receiver = regexp.MustCompile(`(?m)^func \((?:\w+ )?\*?(\w+)`)

// TestCompactorTypes keeps the jobs of the compactor from growing into one type again.
func TestCompactorTypes(t *testing.T) {
	methods := map[string]int{}
	for dir, names := range sourcesByPackage(t) {
		if !strings.HasPrefix(dir, "compactor") {
			continue
		}
		for _, name := range names {
			for _, m := range receiver.FindAllStringSubmatch(read(t, name), -1) {
				methods[dir+"."+m[1]]++
			}
		}
	}
	if methods["compactor.Compactor"] == 0 {
		t.Fatal("found no method of the compactor")
	}
	for name, n := range methods {
		if n > maxMethods {
			t.Errorf("%s has %d methods: give one of its jobs a type", name, n)
		}
	}
}
