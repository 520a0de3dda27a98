package semconv

import (
	"go/ast"
	"strings"
	"testing"
)

func TestEveryAttributeHasAPurpose(t *testing.T) {
	const models = "dialect/model_attributes.go"
	var keys []string
	for _, file := range []string{"semconv/semconv.go", "semconv/logs.go", models} {
		ast.Inspect(parse(t, "storage/"+file), func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.CompositeLit:
				name, ok := n.Type.(*ast.Ident)
				if ok && name.Name == "Fact" {
					keys = append(keys, literals(n)...)
				}
			case *ast.ValueSpec:
				_, isConstant := n.Values[0].(*ast.BasicLit)
				if isConstant && file != models { // its constants name spans and events
					keys = append(keys, literals(n)...)
				}
			}
			return true
		})
	}
	if len(keys) < 200 {
		t.Fatalf("found only %d attributes", len(keys))
	}
	for _, name := range keys {
		key, _, _ := strings.Cut(name, "#")
		if NeededFor(key) == "" {
			t.Errorf("add %s to the table in needed.go", key)
		}
	}
}

func TestNeededFor(t *testing.T) {
	for key, want := range map[string]string{
		"db.statement": ForStatements, "gen_ai.prompt.0.content": ForModels, "db.statement.parameters": "", "http.request.body": "", "": "",
	} {
		got := NeededFor(key)
		if got != want {
			t.Errorf("%q: got %q, want %q", key, got, want)
		}
	}
}
