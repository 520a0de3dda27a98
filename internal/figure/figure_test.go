package figure

import (
	_ "embed"
	"encoding/json"
	"testing"
)

//go:embed testdata/durations.json
var durations []byte

func TestDurationsAreThoseOfTheWebApp(t *testing.T) {
	var cases map[string]float64
	if err := json.Unmarshal(durations, &cases); err != nil {
		t.Fatal(err)
	}
	for want, ns := range cases {
		if got := Duration(ns); got != want {
			t.Errorf("%v ns: %q, want %q", ns, got, want)
		}
	}
}

func TestOnlyCountsAreGrouped(t *testing.T) {
	got := Sprintf("%d of %d calls to %s, about %s or %s", 999, uint64(1404), "db:5432", Rounded(123095, 2), Rounded(0.001234, 2))
	if want := "999 of 1\u2009404 calls to db:5432, about 120\u2009000 or 0.0012"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
}
