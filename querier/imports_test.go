package querier_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// redactionExceptions lists the files above the view that may import package redact, and why. None of
// them decides which spans count, or what an answer of this release's querier contains.
var redactionExceptions = map[string]string{
	"frontend/frontend.go":                        "passes the user along: puts the namespaces of the request into the context",
	"internal/cluster/querygrpc/client.go":        "passes the user along: sends the namespaces as gRPC metadata",
	"internal/cluster/querygrpc/server.go":        "passes the user along: reads the namespaces from gRPC metadata",
	"internal/engine/pushdown/serve.go":           "passes the user along: opens the redacted batches that a remote view asks for",
	"frontend/weighted.go":                        "changes no number: asks without weights if no span is sampled, so that rollups can answer",
	"frontend/analysis/servicemap/version_age.go": "changes no number: requests no samples ahead, for which spans would be scanned",
	"frontend/analysis/genai/scan.go":             "changes no number: skips a shortcut for which spans would be scanned",
	"frontend/clewapi/queries.go":                 "refuses a feature: the team's saved queries",
	"frontend/errors.go":                          "refuses a feature: the text of internal errors, which do not all come from a querier",
	"internal/engine/promeval/query.go":           "refuses a feature: the series of rules, which are computed from all namespaces",
	"frontend/notify/api.go":                      "refuses a feature: receivers and mutes, which concern all namespaces",
	"frontend/notify/deliveries.go":               "refuses a feature: where alerts go",
	"frontend/ruler/api.go":                       "refuses a feature: the results of rules",
	"frontend/ruler/series.go":                    "refuses a feature: the series of rules",
	"frontend/analysis/differences/causes.go":     "refuses a feature: the claim that no attribute is a cause, if some were hidden",
	"frontend/analysis/differences/candidates.go": "refuses a feature: the same claim",
	"frontend/analysis/instrumentation/search.go": "refuses a feature: the claim that a span lacks an attribute, if the span is redacted",
	"frontend/analysis/traffic/reader.go":         "refuses a feature: looking back for a day on most pages, for which spans would be scanned",
	"frontend/incidents/list.go":                  "refuses a feature: the details of stored findings, which were computed from all namespaces",
	"frontend/incidents/read.go":                  "refuses a feature: answers from the record of incidents, for the same reason",
	"frontend/incidents/review.go":                "refuses a feature: marking an incident that reaches beyond the namespaces",
}

// TestImportsAboveTheView keeps tombstones, duplicates and redaction in package view and below. The
// packages above it neither import what knows of them, nor reach them through a snapshot.
func TestImportsAboveTheView(t *testing.T) {
	imports := []string{"/manifest", "/dedup", "/join", "/duplicates", "/redact", "/storage/block"}
	selectors := []string{"Tombstones", "AppliedTombstones", "Manifests", "Entries", "Entry", "Opened", "Open", "OpenAsStep"}
	withSnapshot := []string{"querier", "querier/exec", "querier/rollup", "querier/search", "internal/engine/plan"}
	trees := []string{"frontend", "internal/engine", "internal/cluster/querygrpc"}

	var files []string
	for _, dir := range withSnapshot {
		files = append(files, sourceFiles(t, dir, false)...)
	}
	for _, dir := range trees {
		files = append(files, sourceFiles(t, dir, true)...)
	}
	slices.Sort(files)

	unused := maps.Clone(redactionExceptions)
	for _, name := range slices.Compact(files) {
		file, err := parser.ParseFile(token.NewFileSet(), filepath.Join("..", name), nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for _, i := range file.Imports {
			endsWith := func(end string) bool { return strings.HasSuffix(i.Path.Value, end+`"`) }
			if endsWith("/redact") && redactionExceptions[name] != "" {
				delete(unused, name)
			} else if slices.ContainsFunc(imports, endsWith) {
				t.Errorf("%s imports %s: that decision belongs in package view or below", name, i.Path.Value)
			}
		}
		if !slices.Contains(withSnapshot, path.Dir(name)) {
			continue
		}
		ast.Inspect(file, func(n ast.Node) bool {
			if s, ok := n.(*ast.SelectorExpr); ok && slices.Contains(selectors, s.Sel.Name) {
				t.Errorf("%s uses %s, which shows rows that may not count: ask package view instead", name, s.Sel.Name)
			}
			return true
		})
	}
	for name := range unused {
		t.Errorf("%s does not import package redact: remove it from the exceptions", name)
	}
}

// sourceFiles returns the Go files of a folder, as paths from the module's root. It leaves out tests and
// the packages that help them.
func sourceFiles(t *testing.T, dir string, withSubfolders bool) (files []string) {
	t.Helper()
	err := fs.WalkDir(os.DirFS(".."), dir, func(name string, e fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case e.IsDir() && name != dir && (!withSubfolders || strings.HasSuffix(name, "test") || e.Name() == "testdata" || e.Name() == "node_modules"):
			return fs.SkipDir
		case strings.HasSuffix(name, ".go") && !strings.HasSuffix(name, "_test.go"):
			files = append(files, name)
		}
		return nil
	})
	if err != nil || len(files) == 0 {
		t.Fatalf("%s has %d source files: %v", dir, len(files), err)
	}
	return files
}
