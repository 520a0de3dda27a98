package versions

import "testing"

func TestCommon(t *testing.T) {
	for _, c := range []struct{ a, b, want Set }{
		{Set{2, 3, 4}, Set{3, 2, 4}, Set{2, 2, 4}},
		{Set{2, 3, 4}, Set{}, Oldest},
		{Set{2, 3, 4}, Set{Block: 3}, Set{1, 1, 3}},
	} {
		if got := c.a.Common(c.b); got != c.want {
			t.Errorf("%v and %v: %v, want %v", c.a, c.b, got, c.want)
		}
	}
}

// TestLinked checks that invalid linker-set versions are rejected.
func TestLinked(t *testing.T) {
	if got := parse("3 1 2"); got != (Set{RPC: 3, Log: 1, Block: 2}) {
		t.Errorf("got %v", got)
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
