package integration

import (
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/clewtrace/clew/integration/harness"
)

// floors lists the layers of top-level folders, from top to bottom. A package may import its own folder
// and lower layers. Folders in the same layer must not import each other. The rule covers helper packages too,
// but not _test.go files, which may import integration/lab from any layer.
var floors = [][]string{
	{"cmd", "integration"},
	{"transfer", "loadgen"},
	{"gateway", "distributor", "ingester", "querier", "frontend", "compactor", "remotewrite", "ruler"},
	{"analysis", "notify"},
	{"cluster"},
	{"engine"},
	{"query"},
	{"storage", "docs"},
	{"internal"},
}

// TestImportDirection checks that imports follow the layers.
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
				t.Errorf("%s imports %s: imports go %v", pkg, imp, floors)
			}
		}
	}
}

func mayImport(pkg, imp string) bool {
	// Many tests link the lab, and few of them need a compactor.
	if pkg == "integration/lab" && (topFolder(imp) == "compactor" || topFolder(imp) == "integration") {
		return false
	}
	from, to := topFolder(pkg), topFolder(imp)
	return from == to || floor(from) < floor(to)
}

func topFolder(pkg string) string {
	name, _, _ := strings.Cut(pkg, "/")
	return name
}

// floor returns the layer of a folder. A folder that is not listed is in the top layer.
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
		{"frontend/dispatch", "internal/cluster/querygrpc", true},
		{"frontend/analysis/findings", "frontend", false},
		{"internal/engine/promeval", "frontend/analysis/genai", false},
		{"internal/cluster/querygrpc", "engine", true},
		{"frontend/analysis/findings", "integration/lab", false},
		{"storage/storagetest/spans", "querier", false},
		{"integration/lab", "querier", true},
		{"integration/lab", "compactor", false},
		{"integration/lab/compaction", "compactor", true},
		{"internal/cluster/ring", "ingester", false},
		{"engine", "internal/cluster/ring", false},
		{"engine", "querier/traceql", true},
		{"engine", "querier/traceql", false},
		{"internal/memory", "storage/tenant", false},
		{"querier/traceql", "engine", false},
		{"storage/block", "querier/traceql", false},
	} {
		if may := mayImport(c.pkg, c.imp); may != c.may {
			t.Errorf("%s imports %s: allowed %v, want %v", c.pkg, c.imp, may, c.may)
		}
	}
}
