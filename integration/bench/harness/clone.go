package harness

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// CloneData copies a data directory. Block objects are immutable, so it hard-links them.
func CloneData(from, to string) error {
	return filepath.WalkDir(from, func(name string, e fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		inside, err := filepath.Rel(from, name)
		if err != nil {
			return err
		}
		copied := filepath.Join(to, inside)
		if e.IsDir() {
			return os.MkdirAll(copied, 0o755)
		}
		if strings.Contains(filepath.ToSlash(inside), "/"+BlockFolder+"/") && os.Link(name, copied) == nil {
			return nil
		}
		b, err := os.ReadFile(name)
		if err != nil {
			return err
		}
		return os.WriteFile(copied, b, 0o644)
	})
}
