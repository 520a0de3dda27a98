package genai

import (
	"os"
	"strings"
	"testing"
)

func TestManualHasTheTable(t *testing.T) {
	page, err := os.ReadFile("../../docs/analyses.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range conventions {
		row := "|"
		for _, names := range []string{c.current, c.earlier, c.openInference} {
			if names != "" {
				row += " `" + strings.ReplaceAll(names, " ", "`, `") + "`"
			}
			row += " |"
		}
		if !strings.Contains(string(page), row+"\n") {
			t.Errorf("the manual lacks the row %s", row)
		}
	}
}
