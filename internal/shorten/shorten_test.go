package shorten

import "testing"

func TestShorten(t *testing.T) {
	for _, c := range []struct {
		text                 string
		n                    int
		prefix, bytes, runes string
	}{
		{"", 0, "", "", ""},
		{"a", 0, "", "…", "…"},
		{"abc", 3, "abc", "abc", "abc"},
		{"abcd", 3, "abc", "abc…", "abc…"},
		{"äöü", 3, "ä", "ä…", "äöü"},
		{"a😀bc", 3, "a", "a…", "a😀b…"},
		{"a\xff", 3, "a", "a\xff", "a\xff"},
		{"a\xffbc", 3, "ab", "ab…", "ab…"},
	} {
		got := [...]string{Prefix(c.text, c.n), Bytes(c.text, c.n), Runes(c.text, c.n)}
		if want := [...]string{c.prefix, c.bytes, c.runes}; got != want {
			t.Errorf("%q at %d: %q, want %q", c.text, c.n, got, want)
		}
	}
}
