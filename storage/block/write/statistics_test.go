package write

import (
	"strings"
	"testing"
)

func TestShortBounds(t *testing.T) {
	long := strings.Repeat("a", maxBound-1)
	for _, c := range []struct{ text, lower, upper string }{
		{"", "", ""},
		{long + "é", long, long[1:] + "b"},
		{long + "z", long + "z", long + "z"},
		{long + "yz", long + "y", long + "z"},
		{long + "\x7f\x7f", long + "\x7f", long[1:] + "b"},
		{strings.Repeat("é", maxBound), strings.Repeat("é", maxBound/2), ""},
	} {
		if lower, upper := string(lowerBound([]byte(c.text))), string(upperBound([]byte(c.text))); lower != c.lower || upper != c.upper {
			t.Errorf("%q lies between %q and %q, want %q and %q", c.text, lower, upper, c.lower, c.upper)
		}
	}
}
