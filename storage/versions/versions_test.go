package versions

import (
	"testing"

	"github.com/clewtrace/clew/storage/dialect"
)

func TestCommon(t *testing.T) {
	for _, c := range []struct{ a, b, want Set }{
		{Set{2, 3, 7, 2, 0}, Set{3, 2, 7, 1, 0}, Set{2, 2, 7, 1, 0}},
		{Set{2, 3, 7, 2, 0}, Set{}, Oldest},
		{Set{2, 3, 7, 2, 0}, Set{Block: 3}, Set{1, 1, 3, 0, 0}},
	} {
		if got := c.a.Common(c.b); got != c.want {
			t.Errorf("%v and %v: %v, want %v", c.a, c.b, got, c.want)
		}
	}
}

// TestLinked checks that invalid linker-set versions are rejected.
func TestLinked(t *testing.T) {
	for s, want := range map[string]Set{"3 1 2": {3, 1, 2, 0, 0}, "1 1 7": {1, 1, 7, dialect.Newest, 1}, "1 1 7 1": {1, 1, 7, 1, 0}} {
		if got := parse(s); got != want {
			t.Errorf("%q: %v, want %v", s, got, want)
		}
	}
	for _, s := range []string{"", "1 1", "0 1 1", "1 1 -1", "a b c"} {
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
