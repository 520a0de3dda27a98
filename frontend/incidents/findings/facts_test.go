package findings

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/clewtrace/clew/frontend/incidents/findings/words"
)

// kindsInSource returns the most values that the package gives each kind of fact.
func kindsInSource(t *testing.T) map[string]int {
	kinds := map[string]int{}
	names, _ := filepath.Glob("*.go")
	for _, name := range slices.DeleteFunc(names, func(name string) bool { return strings.HasSuffix(name, "_test.go") }) {
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		for node := range ast.Preorder(file) {
			call, isCall := node.(*ast.CallExpr)
			if !isCall || len(call.Args) == 0 {
				continue
			}
			function, isName := call.Fun.(*ast.Ident)
			literal, isLiteral := call.Args[0].(*ast.BasicLit)
			if isName && isLiteral && slices.Contains([]string{"fact", "clause", "add"}, function.Name) {
				kind, _ := strconv.Unquote(literal.Value)
				kinds[kind] = max(kinds[kind], len(call.Args)-1)
			}
		}
	}
	return kinds
}

func TestEachFactHasAWordingForItsValues(t *testing.T) {
	kinds := kindsInSource(t)
	for kind, wording := range words.Wordings {
		gaps := map[byte]bool{}
		os.Expand(wording, func(gap string) string {
			if last := gap[len(gap)-1]; last >= '1' && last <= '9' {
				gaps[last] = true
			} else if gap != "statement" && !strings.Contains(gap, "|") {
				t.Errorf("%s has the unknown gap %q", kind, gap)
			}
			return ""
		})
		isOnlyStored := slices.Contains([]string{"inOperation", "versionFails", "placeDown"}, kind)
		if values, isUsed := kinds[kind]; !isOnlyStored && (!isUsed || values != len(gaps)) {
			t.Errorf("%s has %d gaps, and gets %d values; used: %v", kind, len(gaps), values, isUsed)
		}
		delete(kinds, kind)
	}
	if len(kinds) > 0 {
		t.Errorf("these have no wording: %v", kinds)
	}
}

func TestValuesAreNeverTakenForGaps(t *testing.T) {
	const name = "${is|was} $2"
	if got := (words.Voice{}).Say(fact("slower", name, "3 times", "", "web")); got != name+" is 3 times slower for web" {
		t.Error(got)
	}
}
