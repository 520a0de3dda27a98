package main

import (
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/cmd/internal/buildinfo"
	"github.com/clewtrace/clew/cmd/internal/config"
	"github.com/clewtrace/clew/cmd/internal/registry"
)

var (
	routeRow = regexp.MustCompile("(?m)^\\| `((?:GET|POST|PUT|PATCH|DELETE) /[^`]*)` \\|")
	// routes of the APIs, as their packages register them
	registered = regexp.MustCompile(`(?m)^\s*(?:mux\.Handle(?:Func)?\(|\{)?"((?:GET|POST|PUT|PATCH|DELETE) )?(/[^"]+)"[:,]`)
)

// TestHTTPReference checks docs/http-api.md against the actual routes.
func TestHTTPReference(t *testing.T) {
	page, err := os.ReadFile(root + "/docs/http-api.md")
	if err != nil {
		t.Fatal(err)
	}
	documented := map[string]bool{}
	for _, m := range routeRow.FindAllStringSubmatch(string(page), -1) {
		documented[m[1]] = true
	}

	c := config.Default()
	o := &ops{process: &process{c: &c, roles: config.AllRoles, reg: registry.New(buildinfo.Read(version))}}
	there := map[string]bool{}
	for _, e := range o.endpoints() {
		there[e.method+" "+e.path] = true
	}
	for _, p := range o.pages(time.Now()) {
		there[strings.TrimSuffix("GET /status/"+p.Name, "/")] = true
	}
	maps.Copy(there, registeredRoutes(t, "distributor", "distributor/sampling", "frontend/clewapi", "frontend/deletions", "frontend/jaegerapi", "frontend/promapi", "frontend/tempoapi", "frontend/zipkinapi"))
	there["GET /api/clew/openapi.json"] = true // TestDocumentIsServed
	for pattern := range o.rulerRoutes() {
		there[pattern] = true
	}
	for r := range there {
		if !documented[r] {
			t.Errorf("docs/http-api.md lacks %s", r)
		}
	}
	for r := range documented {
		if !there[r] {
			t.Errorf("docs/http-api.md has %s, which is not there", r)
		}
	}
}

// registeredRoutes lists the routes that packages register.
func registeredRoutes(t *testing.T, dirs ...string) map[string]bool {
	t.Helper()
	there := map[string]bool{}
	for _, dir := range dirs {
		files, err := filepath.Glob(filepath.Join(root, dir, "*.go"))
		if err != nil {
			t.Fatal(err)
		}
		found := 0
		for _, f := range files {
			if strings.HasSuffix(f, "_test.go") {
				continue
			}
			source, err := os.ReadFile(f)
			if err != nil {
				t.Fatal(err)
			}
			for _, m := range registered.FindAllStringSubmatch(string(source), -1) {
				method := m[1]
				if method == "" { // the handler looks at it
					method = "POST "
					if strings.HasSuffix(m[2], "/sampling") {
						method = "GET "
					}
				}
				there[method+m[2]] = true
				found++
			}
		}
		if found == 0 {
			t.Errorf("%s has no routes, or registers them in another way", dir)
		}
	}
	return there
}
