package membership

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/internal/cluster/roster"
)

// TestMissingSince lets an ingester disappear from the ring and return. It is lost only after a continuous
// minute of absence.
func TestMissingSince(t *testing.T) {
	a, b := portion.Identity{Name: "a"}, portion.Identity{Name: "b"}
	both := []roster.Entry{{Identity: a}, {Identity: b}}
	missing, now := missingSince{}, time.Now()
	for k, step := range []struct {
		after   time.Duration
		ring    []string
		entries []roster.Entry
		lost    []portion.Identity
	}{
		{0, []string{"a", "b"}, both, nil},
		{time.Hour, []string{"a"}, both, nil},
		{lostAfter - 1, []string{"a"}, both, nil},
		{1, []string{"a"}, both, []portion.Identity{b}},
		{1, []string{"a", "b"}, both, nil}, // it is back
		{lostAfter, []string{"a"}, both, nil},
		{lostAfter, []string{"a"}, both[:1], nil}, // another one has said so
		{1, []string{"a"}, both, nil},
	} {
		now = now.Add(step.after)
		inRing := map[string]bool{}
		for _, name := range step.ring {
			inRing[name] = true
		}
		if lost := missing.update(step.entries, inRing, now); !slices.Equal(lost, step.lost) {
			t.Errorf("step %d: lost are %s, want %s", k, fmt.Sprint(lost), fmt.Sprint(step.lost))
		}
	}
}
