package harness

import (
	"testing"
)

func TestParseMetrics(t *testing.T) {
	got := ParseMetrics("# HELP a x\na 1\nb{t=\"x y\"} 2\nb{t=\"z\"} 3.5\nc 1e+06\nbroken\n")
	want := map[string]float64{"a": 1, "b": 5.5, "c": 1e6}
	if len(got) != len(want) {
		t.Errorf("got %v", got)
	}
	for k, v := range want {
		if got[k] != v {
			t.Errorf("%s: got %v, want %v", k, got[k], v)
		}
	}
}
