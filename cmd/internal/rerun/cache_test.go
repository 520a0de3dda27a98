package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/clewtrace/clew/storage/storagetest/effort"
)

// TestCache runs tests twice, each as a selection. Only one whose inputs the cache sees may come from the cache.
func TestCache(t *testing.T) {
	results := fresh(t)
	list := filepath.Join(t.TempDir(), "list.txt")
	for test, wantCached := range map[string]bool{"Rounds": true, "StartsProgram": false, "NoCache": false} {
		writeFiles(t, "", map[string]string{list: samples + "cached " + test})
		call(t, true, "-to", results, "-list", list, "--", "-vet=off")
		said := call(t, true, "-to", results, "-list", list, "--", "-vet=off")
		if strings.Contains(said, "(cached)") != wantCached {
			t.Errorf("the second run of Test%s says %q", test, said)
		}
		if said := call(t, true, "-sum", results); said != "\n1 passed, 0 failed, 0 skipped\n" {
			t.Errorf("Test%s is summed up as %q", test, said)
		}
	}
}

// harmless lists the packages and files whose unseen inputs cannot make a cached result stale, by the reason.
var harmless = map[string]string{
	"make runs them with -count=1": "integration integration/system integration/chart",
	"they first build their programs with go, or search PATH for them": `cmd/internal/release cmd/internal/rerun
		cmd/internal/up cmd/internal/withs3 integration/bench integration/bench/harness integration/bench/peer
		integration/bench/scale integration/harness integration/kubernetes integration/logintest integration/sql
		storage/backend/s3test`,
	"they start their own test binary":         "integration/replay/main_test.go integration/simulation/lives_test.go querier/round_trips_test.go",
	"only a flag makes it start a program":     "cmd/clew/recorded_test.go",
	"it finds a module that the binary links":  "frontend/jaegerapi/grpc_v3_test.go",
	"only a variant of clew reads its setting": "internal/failpoint/failpoint.go",
}

var (
	// unseen matches a call that starts a program without a search in PATH, or that finds recorded data.
	unseen = regexp.MustCompile(`^(exec\.Command\(|exec\.CommandContext\([^,]+, )([^"]|"[^"]*/)|^os\.StartProcess|^syscall\.(Fork)?Exec|^os\.Getenv\("CLEW_(REAL|TEMPO)_DATA`)
	// input matches a call that the cache sees only while the tests run.
	input = regexp.MustCompile(`^(os\.(Getenv|LookupEnv|Open|ReadFile|ReadDir|Stat)|filepath\.(Glob|Walk)|exec\.(Command|LookPath))`)
)

// TestCacheSeesEveryInput finds calls that give a test an input that neither Go's cache nor uniquePath covers.
func TestCacheSeesEveryInput(t *testing.T) {
	effort.Require(t, effort.Full)
	const root = "../../.."
	files, err := outputLines(root, "git", "ls-files", "--cached", "--others", "--exclude-standard", "*.go", ":!*/testdata/*")
	if err != nil || len(files) < 1000 {
		t.Fatalf("found %d Go files: %v", len(files), err)
	}
	for _, name := range slices.DeleteFunc(files, isHarmless) {
		text, err := os.ReadFile(filepath.Join(root, name))
		if os.IsNotExist(err) {
			continue // the index still lists a deleted file
		}
		if err != nil {
			t.Fatal(err)
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, text, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for _, declaration := range file.Decls {
			checkInputs(t, name, declaration)
		}
	}
}

func isHarmless(name string) bool {
	for _, list := range harmless {
		names := strings.Fields(list)
		if slices.Contains(names, name) || slices.Contains(names, filepath.Dir(name)) {
			return true
		}
	}
	return false
}

func checkInputs(t *testing.T, file string, declaration ast.Decl) {
	function, isFunction := declaration.(*ast.FuncDecl)
	beforeTests := !isFunction || function.Name.Name == "init" || function.Name.Name == "TestMain"
	var calls []string
	ast.Inspect(declaration, func(n ast.Node) bool {
		if call, ok := n.(*ast.CallExpr); ok {
			calls = append(calls, types.ExprString(call))
		}
		_, isLiteral := n.(*ast.FuncLit)
		return isFunction || !isLiteral // a function in a variable runs later
	})
	readsPath := slices.ContainsFunc(calls, func(call string) bool {
		return call == "effort.NoCache()" || strings.HasPrefix(call, "exec.LookPath(")
	})
	for _, call := range calls {
		switch {
		case beforeTests && input.MatchString(call):
			t.Errorf("%s: Go's test cache does not see %s before the tests start: move it into a function that they call", file, call)
		case unseen.MatchString(call) && !readsPath:
			t.Errorf("%s: Go's test cache does not see the input of %s: call effort.NoCache in that function", file, call)
		}
	}
}
