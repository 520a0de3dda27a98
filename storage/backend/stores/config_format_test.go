package stores

import (
	"strings"
	"testing"
)

func TestEarlierBlockFormatsAreRefused(t *testing.T) {
	for format, refused := range map[int]bool{0: false, 1: true, 4: true, 6: true, 7: false} {
		c := DefaultConfig()
		c.BlockFormat = format
		got := c.Check()
		if (len(got) > 0) != refused || refused && (got[0].Key != "block_format" || !strings.Contains(got[0].Problem, "then remove the key")) {
			t.Errorf("format %d: %v", format, got)
		}
	}
}
