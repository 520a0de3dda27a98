package traceql

import (
	"os"
	"strings"
	"testing"
)

// TestEveryIntrinsicIsDescribed checks that no number lacks its row, that each name parses to its field, and that the
// manual has the field.
func TestEveryIntrinsicIsDescribed(t *testing.T) {
	manual, err := os.ReadFile("../../docs/traceql.md")
	if err != nil {
		t.Fatal(err)
	}
	for i := NotIntrinsic + 1; int(i) < len(intrinsics); i++ {
		info := i.Info()
		if len(info.names) == 0 || info.Type == Nil {
			t.Errorf("field %d has no name or no type", i)
		}
		isDocumented := false
		for _, name := range info.names {
			isDocumented = isDocumented || strings.Contains(string(manual), "`"+name+"`")
			q, err := Parse("{ " + name + " != nil }")
			if isWritten := i != SpanStart; (err == nil) != isWritten {
				t.Errorf("%s: %v", name, err)
			} else if isWritten && !Uses(q, i) {
				t.Errorf("%s is read as %s", name, q)
			}
		}
		if !isDocumented && i != SpanStart {
			t.Errorf("docs/traceql.md lacks %s", i)
		}
	}
}
