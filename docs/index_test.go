package docs

import (
	"path"
	"slices"
	"strings"
	"testing"
)

const index = "docs/README.md"

var (
	parts     = []string{"Start", "Use", "Run", "Reference", "Design"}
	taskParts = parts[:3] // their pages serve one task each
)

// listed returns the parts under which the index lists each page. Only list items count, so that the
// index can also mention a page in a sentence.
func listed(t *testing.T) map[string][]string {
	t.Helper()
	p := pageNamed(t, index)
	partOfItem := map[int]string{} // by line number
	part := ""
	p.prose(func(no int, text string) {
		switch {
		case strings.HasPrefix(text, "## "):
			part = strings.TrimPrefix(text, "## ")
		case strings.HasPrefix(text, "- "):
			partOfItem[no] = part
		}
	})
	partsOf := map[string][]string{}
	p.links(func(no int, target string) {
		part, isItem := partOfItem[no]
		if isItem {
			name := p.resolve(target)
			partsOf[name] = append(partsOf[name], part)
		}
	})
	return partsOf
}

// pagesOf returns the pages that the index lists under the given parts.
func pagesOf(t *testing.T, parts ...string) (found []*page) {
	t.Helper()
	partsOf := listed(t)
	for _, p := range pages(t) {
		under := partsOf[p.name]
		if len(under) > 0 && slices.Contains(parts, under[0]) {
			found = append(found, p)
		}
	}
	if len(found) < 5 {
		t.Fatalf("only %d pages found under %v", len(found), parts)
	}
	return found
}

func pageNamed(t *testing.T, name string) *page {
	t.Helper()
	for _, p := range pages(t) {
		if p.name == name {
			return p
		}
	}
	t.Fatalf("there is no %s", name)
	return nil
}

// resolve returns the path from root of the file that a link of the page leads to.
func (p *page) resolve(target string) string {
	file, _, _ := strings.Cut(target, "#")
	if file == "" {
		return p.name
	}
	return path.Join(path.Dir(p.name), file)
}

func (p *page) inManual() bool { return strings.HasPrefix(p.name, "docs/") }

// TestIndex checks that the index lists every page exactly once, under one of the parts.
func TestIndex(t *testing.T) {
	partsOf := listed(t)
	for _, p := range pages(t) {
		if !p.inManual() || p.name == index {
			continue
		}
		under := partsOf[p.name]
		if len(under) != 1 || !slices.Contains(parts, under[0]) {
			t.Errorf("%s lists %s under %q, want it once, under one of %v", index, p.name, under, parts)
		}
	}
}

// TestFirstHalfHour checks that the pages for a new user link each to the next.
func TestFirstHalfHour(t *testing.T) {
	route := []string{"README.md", "docs/get-started.md", "docs/production.md", "docs/operate.md"}
	for i, name := range route {
		p := pageNamed(t, name)
		var linked []string
		p.links(func(_ int, target string) { linked = append(linked, p.resolve(target)) })
		if i+1 < len(route) && !slices.Contains(linked, route[i+1]) {
			t.Errorf("%s does not link to %s", name, route[i+1])
		}
	}
}

// TestTasksNeedNoDesign checks that no page for a task sends its reader to Clew's internals. The page of
// benchmarks is exempt, because measured figures stand only there.
func TestTasksNeedNoDesign(t *testing.T) {
	partsOf := listed(t)
	for _, p := range pagesOf(t, taskParts...) {
		p.links(func(no int, target string) {
			name := p.resolve(target)
			if slices.Contains(partsOf[name], "Design") && name != "docs/performance.md" {
				t.Errorf("%s:%d: link to the design page %s", p.name, no, name)
			}
		})
	}
}

// TestStartIsRun checks that no block of commands in Start escapes TestPages of integration. That test
// runs the blocks that are marked sh and are not indented, and wants a reason for each indented command.
func TestStartIsRun(t *testing.T) {
	notCommands := []string{"yaml", "json", "js", "ts", "go", "csharp", "rust", "toml", "xml", "properties"}
	blocks := 0
	for _, p := range pagesOf(t, "Start") {
		open := false
		for _, l := range p.lines {
			lang, isFence := strings.CutPrefix(strings.TrimSpace(l.text), "```")
			if !isFence {
				continue
			}
			open = !open
			switch {
			case l.text == "```sh":
				blocks++
			case open && !slices.Contains(notCommands, lang):
				t.Errorf("%s:%d: nothing runs this block: want ```sh without indentation, or one of %v", p.name, l.no, notCommands)
			}
		}
	}
	if blocks < 8 {
		t.Errorf("only %d blocks of commands found", blocks)
	}
}
