package block_test

import (
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// layers lists the packages under storage/block from top to bottom. Each may import only packages in lower
// rows.
var layers = [][]string{
	{"inspect", "merge"},
	{"read", "write"},
	{"scan", "search"},
	{"spans"},
	{"load"},
	{"cache", "indexer"},
	{"parquet", "bloom", "spanjson"},
	{"index", "meta"},
	{"vector"},
	{"page"},
	{"thrift", "object"},
}

// helpers are for tests alone.
var helpers = []string{"blocktest", "formattest"}

// TestLayers checks the imports of all files in the module. A layer may import only lower layers, and no
// outside package may import a layer. The tests of any package may use blocktest.
func TestLayers(t *testing.T) {
	const own = "github.com/clewtrace/clew/storage/block"
	floor := func(layer string) int {
		return slices.IndexFunc(layers, func(row []string) bool { return slices.Contains(row, layer) })
	}
	seen := map[string]bool{}
	root := filepath.Join("..", "..")
	err := filepath.WalkDir(root, func(name string, d fs.DirEntry, err error) error {
		if err == nil && d.IsDir() && slices.Contains([]string{".git", "build", "node_modules", "testdata"}, d.Name()) {
			return fs.SkipDir
		}
		if err != nil || d.IsDir() || filepath.Ext(name) != ".go" {
			return err
		}
		f, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.ImportsOnly)
		if err != nil {
			return err
		}
		rel, _ := filepath.Rel(root, filepath.Dir(name))
		from, inside := strings.CutPrefix(filepath.ToSlash(rel), "storage/block")
		from = strings.TrimPrefix(from, "/")
		test := strings.HasSuffix(name, "_test.go") || slices.Contains(helpers, from)
		for _, s := range f.Imports {
			path, _ := strconv.Unquote(s.Path.Value)
			to, layer := strings.CutPrefix(path, own+"/")
			if !layer {
				continue
			}
			seen[to] = true
			switch {
			case !inside && (to != "blocktest" || !test):
				t.Errorf("%s imports %s: what it needs is in storage/block", name, path)
			case slices.Contains(helpers, to):
				if !test {
					t.Errorf("%s imports %s, which is for tests", name, path)
				}
			case floor(to) < 0:
				t.Errorf("%s imports %s, which is on no floor", name, path)
			case !test && from != "" && floor(to) <= floor(from):
				t.Errorf("%s imports %s: imports go down %v", name, path, layers)
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, layer := range slices.Concat(layers...) {
		if !seen[layer] {
			t.Errorf("nobody imports %s", layer)
		}
	}
}
