// Command openapi generates the OpenAPI document of Clew's own API, and the list of its routes in docs/http-api.md.
// It reads the tables of routes, and the Go types that they name, with their doc comments.
package main

//go:generate go run . -root ../../..

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/clewtrace/clew/frontend/apispec"
	"github.com/clewtrace/clew/frontend/clewapi"
	"github.com/clewtrace/clew/frontend/deletions"
)

const documentFile, manualFile = "frontend/apispec/openapi.json", "docs/http-api.md"

func main() {
	root := flag.String("root", ".", "the root of the repository")
	flag.Parse()
	log.SetFlags(0)
	src, err := newSource(*root)
	if err != nil {
		log.Fatal(err)
	}
	files, err := generate(src)
	if err != nil {
		log.Fatal(err)
	}
	for name, content := range files {
		if err := os.WriteFile(filepath.Join(*root, name), content, 0o644); err != nil {
			log.Fatal(err)
		}
	}
}

// route is an entry of a table of routes.
type route struct {
	method, path string
	apispec.Operation
}

// routes returns all routes, ordered by path.
func routes() []route {
	described := clewapi.Operations()
	maps.Copy(described, deletions.Operations())
	var all []route
	for _, pattern := range slices.Sorted(maps.Keys(described)) {
		method, path, _ := strings.Cut(pattern, " ")
		all = append(all, route{method, path, described[pattern]})
	}
	slices.SortStableFunc(all, func(a, b route) int { return strings.Compare(a.path, b.path) })
	return all
}

var routeRows = regexp.MustCompile("(?m)(^\\| `[A-Z]+ " + clewapi.Prefix + "/.*\n)+")

// generate returns the contents of the generated files, by their paths.
func generate(src *source) (map[string][]byte, error) {
	doc, err := document(src, routes())
	if err != nil {
		return nil, err
	}
	var encoded bytes.Buffer
	encoder := json.NewEncoder(&encoded)
	encoder.SetEscapeHTML(false)
	encoder.SetIndent("", "  ")
	if err := encoder.Encode(doc); err != nil {
		return nil, err
	}
	manual, err := os.ReadFile(filepath.Join(src.root, manualFile))
	if err != nil {
		return nil, err
	}
	var rows []byte
	for _, r := range routes() {
		summary := r.Summary
		if r.Manual != "" {
			summary = fmt.Sprintf("[%s](%s)", summary, strings.TrimPrefix(r.Manual, "docs/"))
		}
		rows = fmt.Appendf(rows, "| `%s %s` | %s |\n", r.method, r.path, summary)
	}
	return map[string][]byte{documentFile: encoded.Bytes(), manualFile: routeRows.ReplaceAllLiteral(manual, rows)}, nil
}
