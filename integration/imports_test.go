package integration

import (
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/clewtrace/clew/integration/harness"
)

// floors are the folders of the program from top to bottom. A package imports its own
// folder and those below; folders on one floor do not know each other.
var floors = [][]string{
	{"cmd", "integration"},
	{"gateway", "distributor", "ingester", "querier", "frontend", "compactor", "remotewrite", "ruler"},
	{"cluster"},
	{"engine"},
	{"storage", "docs"},
}

// language is the one package of a service that every floor but storage may import: it
// knows only storage itself, and other programs may use it under this path.
const language = "querier/traceql"

// TestImportDirection holds the packages to their floors.
func TestImportDirection(t *testing.T) {
	t.Parallel()
	out, err := exec.Command("go", "list", "-f", `{{.ImportPath}}: {{join .Imports " "}}`, harness.Module+"...").Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	lines := strings.Split(strings.TrimSpace(string(out)), "\n")
	if len(lines) < 10 {
		t.Fatalf("go list names only %d packages", len(lines))
	}
	for _, line := range lines {
		pkg, imports, _ := strings.Cut(line, ": ")
		pkg = strings.TrimPrefix(pkg, harness.Module)
		for _, imp := range strings.Fields(imports) {
			if imp, ours := strings.CutPrefix(imp, harness.Module); ours && !mayImport(pkg, imp) {
				t.Errorf("%s imports %s: imports go %v, and %s is for all but storage", pkg, imp, floors, language)
			}
		}
	}
}

func mayImport(pkg, imp string) bool {
	from, to := topFolder(pkg), topFolder(imp)
	switch {
	case pkg == language:
		return to == "storage"
	case imp == language:
		return from != "storage"
	case imp == language+"test" && strings.HasSuffix(pkg, "test"): // test helpers may use the language's oracle
		return from != "storage"
	case from == to:
		return true
	}
	return floor(from) < floor(to)
}

func topFolder(pkg string) string {
	name, _, _ := strings.Cut(pkg, "/")
	return name
}

// floor is the number of a folder's floor. What is on none is at the top.
func floor(folder string) int {
	return max(0, slices.IndexFunc(floors, func(f []string) bool { return slices.Contains(f, folder) }))
}

func TestMayImport(t *testing.T) {
	for _, c := range []struct {
		pkg, imp string
		may      bool
	}{
		{"cmd/clew", "ingester", true},
		{"ingester", "cmd/internal/conf", false},
		{"ingester", "querier/recent", false},
		{"frontend/dispatch", "querier", false},
		{"frontend/dispatch", "cluster/querygrpc", true},
		{"cluster/querygrpc", "engine", true},
		{"cluster/ring", "ingester", false},
		{"engine", "cluster/ring", false},
		{"engine", "querier/traceql", true},
		{"engine/enginetest", "querier/traceqltest", true},
		{"engine", "querier/traceqltest", false},
		{"querier/traceql", "engine", false},
		{"storage/block", "querier/traceql", false},
	} {
		if may := mayImport(c.pkg, c.imp); may != c.may {
			t.Errorf("%s imports %s: allowed %v, want %v", c.pkg, c.imp, may, c.may)
		}
	}
}
