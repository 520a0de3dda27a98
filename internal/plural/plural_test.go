package plural

import "testing"

func TestOf(t *testing.T) {
	for n, want := range map[int]string{0: "0 blocks", 1: "1 block", 2: "2 blocks", 1200: "1,200 blocks"} {
		if got := Of(n, "block"); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
