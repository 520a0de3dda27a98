package validtext

import (
	"regexp"
	"strings"
	"testing"
)

func TestMatches(t *testing.T) {
	for _, c := range []struct {
		asked, stored string
		want          bool
	}{
		{"a.\uFFFD", "a.\xff", true},
		{"a.\uFFFD", "a.\xe2\x82", true},
		{"a.\uFFFD\uFFFD", "a.\xe2\x82", true},
		{"\uFFFDé\uFFFD", "\xffé\uFFFD", true},
		{"a.\uFFFD", "a.", false},
		{"a.\uFFFD", "a.é", false},
		{"a.\uFFFD", "ab\xff", false},
		{"a.\uFFFD", "a.\xffb", false},
		{"a.\xfe", "a.\xff", false},
	} {
		if got := Matches(c.asked, c.stored); got != c.want {
			t.Errorf("%+q matches %+q: %t", c.asked, c.stored, got)
		}
		if !strings.Contains(c.asked, "\uFFFD") {
			continue
		}
		if got := regexp.MustCompile("^" + Pattern(c.asked) + "$").MatchString(c.stored); got != c.want {
			t.Errorf("the pattern of %+q matches %+q: %t", c.asked, c.stored, got)
		}
	}
}
