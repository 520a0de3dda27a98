package docs

import (
	"fmt"
	"iter"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/clewtrace/clew/storage/storagetest/release"
)

// releasedLinks lists the places that the errors, help texts, OpenAPI documents and deployment files of all releases name.
// Installed copies cannot be changed, so never remove a line.
const releasedLinks = "testdata/released-links.txt"

// placesOfManual returns the paths of the pages, and of their sections as PATH#ANCHOR.
func placesOfManual(t *testing.T) map[string]bool {
	t.Helper()
	found := map[string]bool{}
	for _, p := range pages(t) {
		found[p.name] = true
		for anchor := range p.anchors() {
			found[p.name+"#"+anchor] = true
		}
	}
	return found
}

// TestReleasedLinks follows the links that released versions show to their users.
func TestReleasedLinks(t *testing.T) {
	links := strings.Fields(read(t, "docs/"+releasedLinks))
	if release.Recording() {
		for link := range linksInSource(t) {
			links = append(links, link)
		}
		links = slices.Compact(slices.Sorted(slices.Values(links)))
		if err := os.WriteFile(releasedLinks, []byte(strings.Join(links, "\n")+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	exists := placesOfManual(t)
	for _, link := range links {
		if !exists[link] {
			t.Errorf("a release links to %s, which is gone", link)
		}
	}
}

var (
	sourceTypes = []string{"", ".go", ".proto", ".ts", ".tsx", ".mjs", ".sh", ".yaml", ".yml", ".json", ".tpl", ".txt", ".service"}
	// manualPath matches a relative path or a URL of this repository, but no path in another project.
	manualPath = regexp.MustCompile(`(?:^|[^\w/.-]|\.\./|clewtrace/clew/blob/main/)(docs/[\w/-]+\.md(?:#[\w-]+)?)`)
)

// TestLinksInSource follows the paths into the manual that the code, the chart and the scripts name.
func TestLinksInSource(t *testing.T) {
	exists := placesOfManual(t)
	seen := 0
	for link, place := range linksInSource(t) {
		seen++
		if !exists[link] {
			t.Errorf("%s: there is no %s", place, link)
		}
	}
	if seen < 100 {
		t.Errorf("only %d paths found", seen)
	}
}

// linksInSource yields each path into the manual, and the file and line that name it.
func linksInSource(t *testing.T) iter.Seq2[string, string] {
	return func(yield func(link, place string) bool) {
		for _, name := range files(t, "") {
			if !slices.Contains(sourceTypes, path.Ext(name)) {
				continue
			}
			for i, text := range strings.Split(read(t, name), "\n") {
				if !strings.Contains(text, "docs/") {
					continue // much faster than the regular expression
				}
				for _, m := range manualPath.FindAllStringSubmatch(text, -1) {
					if !yield(m[1], fmt.Sprint(name, ":", i+1)) {
						return
					}
				}
			}
		}
	}
}
