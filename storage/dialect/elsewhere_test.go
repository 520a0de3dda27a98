package dialect

import (
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// libraries has the names of libraries, and attributes that only one has.
const libraries = `envoy|istio|linkerd|dapr|traefik|caddy|spring|micrometer|quarkus|django|flask|fastapi|` +
	`starlette|celery|sqlalchemy|fastify|nestjs|hono|tower_http|sentry|upstream_cluster|response_flags|grpc\.status_code|` +
	`langsmith|langchain|traceloop|openinference|claude_code|gcp\.vertex|ai\.[a-zA-Z]+|` +
	`opentelemetry\.instrumentation|io\.opentelemetry|@opentelemetry`

// libraryWord matches a quoted text that begins with one of them, or a pattern that lists one.
var libraryWord = regexp.MustCompile(`["'` + "`" + `](span\.)?(jdbc|` + libraries + `)[._"'/:-]|\|(` + libraries + `)[|)\\]`)

// mayNameLibraries has the beginnings of the paths that are excepted.
var mayNameLibraries = []string{
	"storage/dialect/",
	// These are part of the block format.
	"storage/derived/facts_table.go", "storage/derived/facts_texts.go", "storage/derived/stages_table.go",
	// It only dims the lines of a text, also in files that no server sees, and so interprets no span.
	"frontend/ui/src/model/layout/stack.ts",
	// The demo makes spans.
	"cmd/internal/commands/demo/",
	// Only tests use these.
	"storage/rollups/rollupstest/", "storage/storagetest/",
}

// TestNoOtherCodeNamesALibrary reads the code that interprets spans.
func TestNoOtherCodeNamesALibrary(t *testing.T) {
	root := os.DirFS("../..")
	check := func(path string, entry fs.DirEntry, err error) error {
		isSource := slices.ContainsFunc([]string{".go", ".ts", ".tsx"}, func(ending string) bool { return strings.HasSuffix(path, ending) })
		isTest := strings.HasSuffix(path, "_test.go") || strings.Contains(path, ".test.")
		isExcepted := slices.ContainsFunc(mayNameLibraries, func(prefix string) bool { return strings.HasPrefix(path, prefix) })
		switch {
		case err != nil:
			return err
		case entry.Name() == "node_modules":
			return fs.SkipDir
		case !isSource || isTest || isExcepted:
			return nil
		}
		text, err := fs.ReadFile(root, path)
		for line := range strings.Lines(string(text)) {
			code, _, _ := strings.Cut(line, "// ")
			if word := libraryWord.FindString(code); word != "" {
				t.Errorf("%s has %s: add a row to the table of dialects, and ask package derived", path, word)
			}
		}
		return err
	}
	for _, folder := range []string{"cmd", "frontend", "internal/engine", "internal/usage", "querier", "storage"} {
		if err := fs.WalkDir(root, folder, check); err != nil {
			t.Fatal(err)
		}
	}
}
