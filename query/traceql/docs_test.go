package traceql

import (
	"os"
	"strings"
	"testing"
)

// TestDocs parses every query in the documentation, and reproduces the errors that it shows.
func TestDocs(t *testing.T) {
	b, err := os.ReadFile("../../docs/traceql.md")
	if err != nil {
		t.Fatal(err)
	}
	fenced, queries, errors := false, 0, 0
	for _, line := range strings.Split(string(b), "\n") {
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
		if query, answer, ok := strings.Cut(line, " | column "); ok {
			errors++
			query = strings.Trim(query, "| `")
			if _, err := Parse(query); err == nil || "column "+strings.TrimSuffix(answer, " |") != err.Error() {
				t.Errorf("%s\n  got  %v\n  want column %s", query, err, answer)
			}
		}
	}
	if queries < 20 || errors < 3 {
		t.Errorf("found %d queries and %d errors in the documentation", queries, errors)
	}
}
