package integration

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/clewtrace/clew/integration/harness"
)

// floors lists the layers of folders, from top to bottom. A package belongs to the longest folder that it is in, and may
// import that folder and lower layers. Folders in the same layer must not import each other. The rule covers helper
// packages too, but not _test.go files, which may import integration/lab from any layer.
var floors = [][]string{
	{"cmd", "integration"},
	{"internal/transfer", "internal/loadgen"},
	{"gateway", "distributor", "ingester", "querier", "frontend", "compactor", "frontend/remotewrite", "frontend/ruler"},
	{"frontend/incidents/findings"},
	{"frontend/incidents/conditions"},
	{"frontend/analysis", "frontend/notify", "internal/usage"},
	{"internal/cluster"},
	{"internal/engine"},
	{"querier/traceql"},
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
		for imp := range strings.FieldsSeq(imports) {
			if imp, ours := strings.CutPrefix(imp, harness.Module); ours && !mayImport(pkg, imp) {
				t.Errorf("%s imports %s: imports go %v", pkg, imp, floors)
			}
		}
	}
}

func mayImport(pkg, imp string) bool {
	from, fromFloor := folderOf(pkg)
	to, toFloor := folderOf(imp)
	// Many tests link the lab, and few of them need a compactor.
	if pkg == "integration/lab" && (to == "compactor" || to == "integration") {
		return false
	}
	return from != "" && (from == to || fromFloor < toFloor)
}

// folderOf returns the folder of floors that a package belongs to, and its layer. The folder is empty if there is none.
func folderOf(pkg string) (folder string, floor int) {
	for i, folders := range floors {
		for _, f := range folders {
			if strings.HasPrefix(pkg+"/", f+"/") && len(f) > len(folder) {
				folder = f
				floor = i
			}
		}
	}
	return folder, floor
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
		{"frontend/incidents/findings", "frontend", false},
		{"internal/engine/promeval", "frontend/analysis/genai", false},
		{"internal/cluster/querygrpc", "internal/engine", true},
		{"frontend/incidents/findings", "integration/lab", false},
		{"storage/storagetest/spans", "querier", false},
		{"integration/lab", "querier", true},
		{"integration/lab", "compactor", false},
		{"integration/lab/compaction", "compactor", true},
		{"internal/cluster/ring", "ingester", false},
		{"internal/engine", "internal/cluster/ring", false},
		{"internal/engine", "querier/traceql", true},
		{"internal/engine", "querier/view", false},
		{"internal/memory", "storage/tenant", false},
		{"querier/traceql", "querier/view", false},
		{"frontend/clewapi", "frontend/ruler", false},
		{"elsewhere", "storage", false},
		{"querier/traceql", "internal/engine", false},
		{"storage/block", "querier/traceql", false},
	} {
		if may := mayImport(c.pkg, c.imp); may != c.may {
			t.Errorf("%s imports %s: allowed %v, want %v", c.pkg, c.imp, may, c.may)
		}
	}
}
