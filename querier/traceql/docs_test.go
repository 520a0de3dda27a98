package traceql

import (
	"os"
	"strings"
	"testing"
)

// TestDocs parses every query in the documentation.
func TestDocs(t *testing.T) {
	b, err := os.ReadFile("../../docs/traceql.md")
	if err != nil {
		t.Fatal(err)
	}
	fenced := false
	queries := 0
	for line := range strings.SplitSeq(string(b), "\n") {
		if strings.HasPrefix(line, "```") {
			fenced = line == "```traceql"
			continue
		}
		if fenced {
			queries++
			if _, err := Parse(line); err != nil {
				t.Errorf("%s\n  %v", line, err)
			}
		}
	}
	if queries < 20 {
		t.Errorf("found %d queries in the documentation", queries)
	}
}
