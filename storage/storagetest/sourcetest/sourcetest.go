// Package sourcetest parses Clew's source code, for tests of rules that the compiler does not enforce.
package sourcetest

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// Each calls check for every non-test Go file, with its path in the module. It skips the directories in
// but.
func Each(t *testing.T, but []string, check func(name string, set *token.FileSet, file *ast.File)) {
	t.Helper()
	root := module(t)
	files := 0
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		name, err := filepath.Rel(root, path)
		if err != nil {
			return err
		}
		name = filepath.ToSlash(name)
		if d.IsDir() {
			if slices.Contains(but, name) || d.Name() == "testdata" || d.Name() == "node_modules" || strings.HasPrefix(name, ".") && name != "." {
				return filepath.SkipDir
			}
			return nil
		}
		if !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go") {
			return nil
		}
		set := token.NewFileSet()
		file, err := parser.ParseFile(set, path, nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		files++
		check(name, set, file)
		return nil
	})
	if err != nil || files < 100 {
		t.Fatalf("source of the program: %d files, %v", files, err)
	}
}

// module returns the directory of the go.mod above the test's directory.
func module(t *testing.T) string {
	dir, err := os.Getwd()
	for ; err == nil && dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			return dir
		}
	}
	t.Fatalf("there is no go.mod above the test: %v", err)
	return ""
}
