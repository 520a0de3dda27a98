package limits

import (
	"strings"
	"testing"
)

func TestWrongOutcomesNameTheCause(t *testing.T) {
	for entry, want := range map[string]string{
		"POST /pay => failed":          "SERVICE | OPERATION | CODE",
		"POST /pay | 429":              "SERVICE | OPERATION | CODE",
		" | 429 => failed":             "SERVICE | OPERATION | CODE",
		"POST /pay | 429 => error":     `no outcome "error"`,
		"POST /pay | 200 => failed":    `"200" is neither`,
		"POST /pay | 2xx => failed":    `"2xx" is neither`,
		"shop | POST /pay => failed":   `"POST /pay" is neither`,
		"POST /pay | 65965 => refused": `"65965" is neither`,
	} {
		if _, err := parseOutcome(entry); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", entry, err, want)
		}
	}
	if rule, err := parseOutcome("Get | UNKNOWN => ok"); err != nil || rule.FirstCode != 2 {
		t.Errorf("the code UNKNOWN: %+v, %v", rule, err)
	}
	if rule, err := parseOutcome("mesh | outbound|80||pay | NotFound => Canceled"); err != nil || rule.Operation != "outbound|80||pay" {
		t.Errorf("an operation with bars: %+v, %v", rule, err)
	}
}
