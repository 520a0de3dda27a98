package dialect

import (
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// libraryWord matches a quoted text that begins with the name of a library, or with an attribute that only one has.
var libraryWord = regexp.MustCompile(`["'` + "`" + `](span\.)?(envoy|istio|linkerd|dapr|traefik|caddy|spring|micrometer|quarkus|django|flask|fastapi|` +
	`starlette|celery|sqlalchemy|fastify|nestjs|hono|tower_http|sentry|jdbc|upstream_cluster|response_flags|grpc\.status_code|` +
	`opentelemetry\.instrumentation|io\.opentelemetry|@opentelemetry)[._"'/:-]`)

// mayNameLibraries has the beginnings of the paths that are excepted.
var mayNameLibraries = []string{
	"storage/dialect/",
	// The frozen rules of released formats.
	"storage/derived/facts_table.go", "storage/derived/facts_texts.go", "storage/derived/stages_table.go",
	// The attributes of language models, and the frames of stack traces, decide nothing about requests.
	"storage/semconv/models.go", "frontend/ui/src/model/layout/stack.ts",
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
	for _, folder := range []string{"analysis", "cmd", "engine", "frontend", "querier", "ruler", "remotewrite", "storage"} {
		if err := fs.WalkDir(root, folder, check); err != nil {
			t.Fatal(err)
		}
	}
}
