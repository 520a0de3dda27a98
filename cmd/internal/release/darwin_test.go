package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"path/filepath"
	"testing"

	"github.com/clewtrace/clew/storage/storagetest/effort"
)

// TestDarwin type-checks the whole module for macOS, where system constants and fields have different
// types than on Linux. Building it would take minutes.
func TestDarwin(t *testing.T) {
	effort.Require(t, effort.Full)
	t.Parallel()
	p := platform{"darwin", "arm64"}
	out, err := goCommand(t.Context(), p, "list", "-deps", "-json=ImportPath,Dir,GoFiles,ImportMap,Module", "github.com/clewtrace/clew/...")
	if err != nil {
		t.Fatal(err)
	}
	known, fset, ours := map[string]*types.Package{"unsafe": types.Unsafe}, token.NewFileSet(), 0
	for d := json.NewDecoder(bytes.NewReader(out)); ; { // each comes after what it imports
		var pkg struct {
			ImportPath, Dir string
			GoFiles         []string
			ImportMap       map[string]string
			Module          *struct{ Main bool }
		}
		if err := d.Decode(&pkg); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			t.Fatal(err)
		}
		if pkg.ImportPath == "unsafe" {
			continue
		}
		own := pkg.Module != nil && pkg.Module.Main
		var files []*ast.File
		for _, name := range pkg.GoFiles {
			f, err := parser.ParseFile(fset, filepath.Join(pkg.Dir, name), nil, parser.SkipObjectResolution)
			if err != nil {
				t.Fatal(err)
			}
			files = append(files, f)
		}
		c := types.Config{IgnoreFuncBodies: !own, Sizes: types.SizesFor("gc", p.Arch), Error: func(err error) {
			if own {
				t.Errorf("for %s: %v", p, err)
			}
		}, Importer: importer(func(path string) (*types.Package, error) {
			if to := pkg.ImportMap[path]; to != "" {
				path = to
			}
			if found := known[path]; found != nil {
				return found, nil
			}
			return nil, errors.New("no package " + path)
		})}
		known[pkg.ImportPath], _ = c.Check(pkg.ImportPath, fset, files, nil) // Error has told
		if own {
			ours++
		}
	}
	if ours < 50 {
		t.Errorf("only %d packages of the module were checked", ours)
	}
}

type importer func(string) (*types.Package, error)

func (i importer) Import(path string) (*types.Package, error) { return i(path) }
