package traceql

import (
	"strings"
	"testing"
)

func TestPlusJoinsAnAttributeAndAString(t *testing.T) {
	for text, isValid := range map[string]bool{
		`{ event.a + "=" + event.b = "x=y" }`: true,
		`{ "v" + span.a + "!" =~ "v1.*" }`:    true,
		`{ span.a + "=" + 1 = "x=1" }`:        false,
		`{ span.a + "=" > 3 }`:                false,
		`{ span.a - "=" = "x" }`:              false,
		`{ "a" + "b" = "ab" }`:                false,
	} {
		q, err := Parse(text)
		if (err == nil) != isValid {
			t.Errorf("%s: %v", text, err)
		}
		if err != nil {
			continue
		}
		if again, err := Parse(q.String()); err != nil || again.String() != q.String() {
			t.Errorf("%s is written as %s: %v", text, q, err)
		}
	}
}

func TestJoinsAreLimited(t *testing.T) {
	for n, isValid := range map[int]bool{maxJoins: true, maxJoins + 1: false} {
		_, err := Parse(`{ "v"` + strings.Repeat(" + .a", n) + ` = "x" }`)
		if (err == nil) != isValid {
			t.Errorf("%d joins: %v", n, err)
		}
	}
	sum := "{ .a" + strings.Repeat(" + .a", 2*maxJoins) + " > 1 }"
	if _, err := Parse(sum); err != nil {
		t.Errorf("a sum of numbers is taken for a text: %v", err)
	}
}
