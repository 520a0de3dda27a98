package querier_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// TestImportsAboveTheView keeps tombstones, duplicates and redaction in package view and below. The
// packages above it neither import what knows of them, nor reach them through a snapshot.
func TestImportsAboveTheView(t *testing.T) {
	imports := []string{"/manifest", "/dedup", "/join", "/duplicates", "/redact", "/storage/block"}
	selectors := []string{"Tombstones", "AppliedTombstones", "Manifests", "Entries", "Entry", "Opened", "Open", "OpenAsStep"}
	for _, dir := range []string{".", "exec", "rollup", "search", "../engine/plan"} {
		files, _ := filepath.Glob(filepath.Join(dir, "*.go"))
		files = slices.DeleteFunc(files, func(name string) bool { return strings.HasSuffix(name, "_test.go") })
		if len(files) == 0 {
			t.Errorf("%s has no source files", dir)
		}
		for _, name := range files {
			file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution)
			if err != nil {
				t.Fatal(err)
			}
			for _, i := range file.Imports {
				if slices.ContainsFunc(imports, func(end string) bool { return strings.HasSuffix(i.Path.Value, end+`"`) }) {
					t.Errorf("%s imports %s: ask package view instead", name, i.Path.Value)
				}
			}
			ast.Inspect(file, func(n ast.Node) bool {
				if s, ok := n.(*ast.SelectorExpr); ok && slices.Contains(selectors, s.Sel.Name) {
					t.Errorf("%s uses %s, which shows rows that may not count: ask package view instead", name, s.Sel.Name)
				}
				return true
			})
		}
	}
}
