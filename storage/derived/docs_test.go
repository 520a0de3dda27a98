package derived

import (
	"os"
	"regexp"
	"testing"
)

// TestDocumentedExamples runs the first table and the patterns of the manual's page.
func TestDocumentedExamples(t *testing.T) {
	page, err := os.ReadFile("../../docs/span-names.md")
	if err != nil {
		t.Fatal(err)
	}
	var examples []example
	for _, row := range regexp.MustCompile("(?m)^\\| `([^`]+)` \\| (?:`([^=]+)=\"([^\"]+)\"` )?\\| `([^`]+)` \\|$").FindAllStringSubmatch(string(page), -1) {
		examples = append(examples, example{row[1], attrs{row[2]: row[3]}, row[4]})
	}
	var c Config
	for _, line := range regexp.MustCompile(`(?m)^ +- '(.*)'$`).FindAllStringSubmatch(string(page), -1) {
		c.OperationPatterns = append(c.OperationPatterns, line[1])
	}
	rules, err := Compile(c)
	if err != nil || len(examples) < 5 {
		t.Fatalf("%d examples: %v", len(examples), err)
	}
	check(t, nil, examples)
	check(t, rules, examplesOf("GET /users/alice → GET /users/{name}\nimport new-year.csv → import {file}\nstep 2"))
}
