package versions

import (
	"testing"

	"github.com/clewtrace/clew/storage/dialect"
)

func TestCommon(t *testing.T) {
	for _, c := range []struct{ a, b, want Set }{
		{Set{2, 3, 9, 70000, 1}, Set{3, 2, 8, 70000, 2}, Set{2, 2, 8, 70000, 1}},
		{Set{1, 1, 7, 70000, 1}, Set{1, 1, 7, 80000, 1}, Set{1, 1, 7, 0, 1}},
		{Set{1, 1, 7, 0, 1}, Set{1, 1, 7, 0, 1}, Set{1, 1, 7, 0, 1}},
		{Set{2, 3, 8, 2, 1}, Oldest, Oldest},
		{Set{2, 3, 8, 2, 1}, Set{}, Set{1, 1, 7, 0, 0}},
		{Set{2, 3, 8, 2, 1}, Set{1, 1, 6, 0, 0}, Set{1, 1, 7, 0, 0}},
	} {
		if got := c.a.Common(c.b); got != c.want {
			t.Errorf("%v and %v: %v, want %v", c.a, c.b, got, c.want)
		}
	}
}

// TestLinked checks that invalid linker-set versions are rejected.
func TestLinked(t *testing.T) {
	for s, want := range map[string]Set{"3 2 8": {3, 2, 8, dialect.Current().ID(), 1}, "1 1 7": {1, 1, 7, dialect.Current().ID(), 1}} {
		if got := parse(s); got != want {
			t.Errorf("%q: %v, want %v", s, got, want)
		}
	}
	for _, s := range []string{"", "1 1", "0 1 7", "1 1 6", "a b c"} {
		func() {
			defer func() {
				if recover() == nil {
					t.Errorf("%q is accepted", s)
				}
			}()
			parse(s)
		}()
	}
}
