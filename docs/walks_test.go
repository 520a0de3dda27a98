package docs

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var walkStep = regexp.MustCompile("^\\d+\\. `([^`]+)`: ")

// TestWalks looks for each file of the walks in ARCHITECTURE.md.
func TestWalks(t *testing.T) {
	_, text, _ := strings.Cut(read(t, "ARCHITECTURE.md"), "\n## Four walks\n")
	text, _, _ = strings.Cut(text, "\n## ")
	walks := strings.Split(text, "\n### ")[1:]
	if len(walks) != 4 {
		t.Fatalf("found %d walks", len(walks))
	}
	for _, walk := range walks {
		title, steps, _ := strings.Cut(walk, "\n")
		files := 0
		for line := range strings.Lines(steps) {
			if line = strings.TrimSpace(line); line == "" {
				continue
			}
			m := walkStep.FindStringSubmatch(line)
			if m == nil {
				t.Errorf("%s: %q names no file", title, line)
				continue
			}
			files++
			if _, err := os.Stat(filepath.Join(root, filepath.FromSlash(m[1]))); err != nil {
				t.Errorf("%s: there is no %s", title, m[1])
			}
		}
		if files == 0 || strings.Contains(title, "metrics") && files > 10 {
			t.Errorf("%s: %d files", title, files)
		}
	}
}
