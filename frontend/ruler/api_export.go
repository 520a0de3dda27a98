package ruler

import (
	"context"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strings"

	"github.com/clewtrace/clew/frontend/ruler/rulefile"
	"github.com/clewtrace/clew/frontend/ruler/stored"
	"github.com/clewtrace/clew/storage/tenant"
)

type exportJSON struct {
	Files []fileJSON `json:"files"`
}

type fileJSON struct {
	Name string `json:"name"`
	Text string `json:"text"`
}

// Export returns all rules of a tenant as files for ruler.path: its own files, and one with the stored rules.
func (a *WebAPI) Export(ctx context.Context, id tenant.ID) (any, error) {
	switch {
	case id.Many():
		return nil, errManyTenants
	case isRestricted(ctx):
		return nil, stored.Errorf(http.StatusForbidden, "namespace-restricted users cannot export rules, which may mention data that is hidden from them")
	}
	if err := a.refreshStored(ctx, id); err != nil {
		return nil, stored.Errorf(http.StatusServiceUnavailable, "cannot read the stored rules: %v", err)
	}
	files, err := a.rulesOf(id).export()
	return exportJSON{files}, err
}

// export leaves out the stored rules that are not evaluated, so that the files load together.
func (t *tenantRules) export() ([]fileJSON, error) {
	files := []fileJSON{}
	for _, f := range t.files {
		files = append(files, fileJSON{exportName(f.Name), f.UTF8()})
	}
	var used []*stored.Rule
	for _, s := range t.stored {
		if s.unused == nil {
			used = append(used, s.Rule)
		}
	}
	if len(used) == 0 {
		return files, nil
	}
	name := stored.FileName
	for n := 2; slices.ContainsFunc(files, func(f fileJSON) bool { return strings.EqualFold(f.Name, name) }); n++ {
		name = fmt.Sprintf("%s-%d.yaml", strings.TrimSuffix(stored.FileName, ".yaml"), n)
	}
	text, err := stored.File(used)
	return append(files, fileJSON{name, text}), err
}

// exportName returns a name under which a folder of rule files loads a file.
func exportName(path string) string {
	name := strings.TrimLeft(filepath.Base(path), ".")
	if !rulefile.HasExtension(name) {
		name += ".yaml"
	}
	return name
}
