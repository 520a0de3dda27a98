package rulefile

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/clewtrace/clew/internal/bom"
	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/storage/tenant"
)

// Tenant holds one tenant's rule files, or the error from reading them.
type Tenant struct {
	Files []File
	Err   error
}

// Read returns the rule files of each tenant. path is a file or a folder of files. With multitenancy, it
// is a folder with one subfolder per tenant. To support Kubernetes volumes, Read follows symbolic links
// and skips names that start with a dot. The returned error concerns path as a whole, not a single tenant.
func Read(path string, multitenancy bool) (map[tenant.ID]Tenant, error) {
	st, err := os.Stat(path)
	switch {
	case err != nil:
		return nil, err
	case !st.IsDir() && multitenancy:
		return nil, fmt.Errorf("%s is a file: with multitenancy it has to be a folder, with a folder of files for each tenant", path)
	case !st.IsDir():
		return map[tenant.ID]Tenant{tenant.Single: readFiles([]string{path})}, nil
	case !multitenancy:
		return map[tenant.ID]Tenant{tenant.Single: readFolder(path)}, nil
	}
	files, folders, err := list(path)
	if err != nil {
		return nil, err
	}
	if len(files) > 0 {
		return nil, fmt.Errorf("%s belongs to no tenant: with multitenancy, move it into a folder named after the tenant", files[0])
	}
	out := map[tenant.ID]Tenant{}
	for _, folder := range folders {
		id, err := tenant.Parse(filepath.Base(folder))
		if err != nil {
			return nil, fmt.Errorf("%s must be named after a tenant: %w", folder, err)
		}
		out[id] = readFolder(folder)
	}
	return out, nil
}

func readFolder(path string) Tenant {
	files, folders, err := list(path)
	if err == nil && len(folders) > 0 {
		err = fmt.Errorf("%s is a folder, and would not be read: put its files into %s; only with multitenancy is there a folder for each tenant", folders[0], path)
	}
	if err != nil {
		return Tenant{Err: err}
	}
	return readFiles(files)
}

// list returns the rule files and the subfolders of a folder, sorted.
func list(path string) (files, folders []string, err error) {
	entries, err := os.ReadDir(path)
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), ".") || e.Name() == "lost+found" {
			continue
		}
		name := filepath.Join(path, e.Name())
		if st, err := os.Stat(name); err == nil && st.IsDir() {
			folders = append(folders, name)
			continue
		}
		if HasExtension(name) {
			files = append(files, name)
		}
	}
	return files, folders, err
}

// HasExtension reports whether a file in a folder of rule files is read.
func HasExtension(name string) bool {
	return slices.Contains([]string{".yaml", ".yml", ".rules", ".json"}, strings.ToLower(filepath.Ext(name)))
}

func readFiles(names []string) (t Tenant) {
	left := int64(MaxBytes)
	for _, name := range names {
		f, err := os.Open(name)
		if err != nil {
			return Tenant{Err: err}
		}
		text, err := io.ReadAll(io.LimitReader(f, left+1))
		_ = f.Close() // nothing was written
		if left -= int64(len(text)); err == nil && left < 0 {
			err = fmt.Errorf("%s: the rule files of a tenant must not exceed %s in total", name, setting.Bytes(MaxBytes))
		}
		if err != nil {
			return Tenant{Err: err}
		}
		t.Files = append(t.Files, File{name, string(text)})
	}
	return t
}

// UTF8 returns the text of a file as UTF-8. Files from Windows may be UTF-16.
func (f File) UTF8() string { return bom.Decode(f.Text) }
