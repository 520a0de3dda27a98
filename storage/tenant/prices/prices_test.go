package prices

import (
	"math"
	"strings"
	"testing"
	"time"
)

func TestOf(t *testing.T) {
	l, err := Parse([]byte(strings.ReplaceAll("\ufeff"+`currency: eur
models:
  - {model: Big, input: 1, output: 10}
  - {model: big, input: "2", output: 10, from: 2026-03-01}
  - {model: big, input: 3, output: 10, provider: Cloud}
  - {model: big-2025-01-31, input: 4, output: 10}
  - {model: "big-*", input: 5, output: 10}
  - {model: "big-mini*", input: 6, output: 10}
`, "\n", "\r\n")))
	if err != nil || l.Currency() != "EUR" {
		t.Fatal(l, err)
	}
	march := time.Date(2026, 3, 1, 0, 0, 0, 0, time.UTC)
	for _, tt := range []struct {
		at               time.Time
		provider, models string
		want             float64
	}{
		{march.Add(-1), "", "big", 1}, {march, "other", "BIG", 2}, {march, "cloud", "big", 3}, {march, "", "big-2025-01-31 big", 4}, {march, "", "big-20250607", 2},
		{march, "", "big-x", 5}, {march, "", "big-mini-2", 6}, {march, "", "unknown big", 2}, {march, "", "bigger", 0},
	} {
		p, ok := l.Of(tt.at, tt.provider, strings.Fields(tt.models)...)
		if math.Round(p.Input*1e6) != tt.want || ok != (tt.want > 0) || p.CacheRead != p.Input || p.CacheWrite != p.Input || p.Reasoning != p.Output {
			t.Errorf("%+v: %+v, %v", tt, p, ok)
		}
	}
}

func TestParseNamesMistakes(t *testing.T) {
	for want, entries := range map[string]string{
		"model is missing": "{input: 1, output: 1}", "want input and output": "{model: m, input: 1}", "only at the end": "{model: a*b, input: 1, output: 1}",
		"not a price": "{model: m, input: 1, output: 1, reasoning: -1}", "want a date": "{model: m, input: 1, output: 1, from: 1.3.2026}", "inptu": "{model: m, inptu: 1}",
		"appears twice": "{model: m, input: 1, output: 1}, {model: M, input: 2, output: 2}", "input: want a number": "{model: m, input: $2, output: 1}",
	} {
		if _, err := Parse([]byte("models: [" + entries + "]")); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %s", entries, err, want)
		}
	}
}
