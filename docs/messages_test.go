package docs

import (
	"go/ast"
	"go/parser"
	"go/token"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

// command matches a code span that the reader types.
var command = regexp.MustCompile(`^(?:-|(?:build/)?clew |make )`)

// TestMessages looks in the source for the messages that the pages about trouble quote:
// code spans of several words that are no commands. … stands for what differs.
func TestMessages(t *testing.T) {
	var said strings.Builder // every text in the program
	for _, name := range files(t, ".go") {
		if strings.HasSuffix(name, "_test.go") || strings.HasPrefix(name, "integration/") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, read(t, name), parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		ast.Inspect(file, func(n ast.Node) bool {
			if l, ok := n.(*ast.BasicLit); ok && l.Kind == token.STRING {
				if text, err := strconv.Unquote(l.Value); err == nil {
					said.WriteString(text + "\x00")
				}
			}
			return true
		})
	}
	all, seen := said.String(), 0
	for _, p := range pages(t) {
		if p.name != "docs/troubleshoot.md" && p.name != "docs/process.md" {
			continue
		}
		for _, l := range p.lines {
			if l.fenced {
				continue
			}
			for _, code := range inlineCode.FindAllString(l.text, -1) {
				code = strings.Trim(code, "`")
				if !strings.Contains(code, " ") || command.MatchString(code) {
					continue
				}
				seen++
				for part := range strings.SplitSeq(code, "…") {
					if !strings.Contains(all, strings.TrimSpace(part)) {
						t.Errorf("%s:%d: nothing in the program says %q", p.name, l.no, part)
					}
				}
			}
		}
	}
	if seen < 20 {
		t.Errorf("only %d messages found", seen)
	}
}
