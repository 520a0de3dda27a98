package docs

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var walkStep = regexp.MustCompile("^\\d+\\. `([^`]+)`: ")

// maxFiles limits the walks with these titles.
var maxFiles = map[string]int{
	"A metrics query gets its answer":         10,
	"A deletion gets its receipt":             12,
	"A request for incidents gets its answer": 12,
}

// TestWalks looks for each file of the walks in ARCHITECTURE.md, and holds them to their lengths.
func TestWalks(t *testing.T) {
	_, text, _ := strings.Cut(read(t, "ARCHITECTURE.md"), "\n## Walks\n")
	text, _, _ = strings.Cut(text, "\n## ")
	walks := strings.Split(text, "\n### ")[1:]
	if len(walks) != 6 {
		t.Fatalf("found %d walks", len(walks))
	}
	for title := range maxFiles {
		if !strings.Contains(text, "\n### "+title+"\n") {
			t.Errorf("there is no walk %q", title)
		}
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
		most, limited := maxFiles[title]
		if files == 0 || limited && files > most {
			t.Errorf("%s: %d files", title, files)
		}
	}
}
