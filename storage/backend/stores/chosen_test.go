package stores

import (
	"go/ast"
	"go/parser"
	"go/token"
	"slices"
	"strconv"
	"testing"

	"github.com/clewtrace/clew/storage/storagetest/sourcetest"
)

// mayAsk are folders that may compare the name of a kind: this one, a store itself, and what
// reads Tempo's configuration or writes DuckDB's, which have kinds of their own.
var mayAsk = []string{"storage/backend/stores", "storage/backend/s3", "storage/backend/local", "cmd/internal/fromtempo", "internal/transfer/sqlviews"}

// TestChosenHere fails if code outside this package depends on the configured kind of store.
func TestChosenHere(t *testing.T) {
	sourcetest.Each(t, mayAsk, func(_ string, set *token.FileSet, file *ast.File) {
		for _, at := range comparisons(file) {
			t.Errorf("%s asks for a kind of store by its name: ask stores.Config, and have kinds say it", set.Position(at))
		}
	})
}

// comparisons are the places where a file compares something with the name of a kind.
func comparisons(file *ast.File) (at []token.Pos) {
	look := func(e ast.Expr) {
		lit, ok := e.(*ast.BasicLit)
		if !ok || lit.Kind != token.STRING {
			return
		}
		name, _ := strconv.Unquote(lit.Value)
		if slices.ContainsFunc(kinds, func(k kind) bool { return k.name == name }) {
			at = append(at, lit.Pos())
		}
	}
	ast.Inspect(file, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.BinaryExpr:
			if n.Op == token.EQL || n.Op == token.NEQ {
				look(n.X)
				look(n.Y)
			}
		case *ast.CaseClause:
			for _, e := range n.List {
				look(e)
			}
		}
		return true
	})
	return at
}

func TestComparisons(t *testing.T) {
	for code, want := range map[string]int{
		`c.Backend == "s3"`: 1, `"local" != c.Backend`: 1, `c.Backend == "gcs"`: 1, `c.Backend == "tape"`: 0, `f("s3")`: 0,
		`func() { switch x { case "a", "s3": } }`: 1,
	} {
		file, err := parser.ParseFile(token.NewFileSet(), "", "package p\nvar _ = "+code, 0)
		if err != nil {
			t.Fatal(err)
		}
		if got := len(comparisons(file)); got != want {
			t.Errorf("%s: %d comparisons, want %d", code, got, want)
		}
	}
}
