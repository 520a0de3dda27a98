package testseed

import (
	"slices"
	"testing"
)

// TestPart checks that a part's cleanup functions run when it ends, even if it is aborted.
func TestPart(t *testing.T) {
	var done []int
	for i := range 3 {
		Part(t, func(t testing.TB) {
			t.Cleanup(func() { done = append(done, i) })
			t.Cleanup(func() { done = append(done, 10+i) })
		})
		if len(done) != 2*(i+1) {
			t.Errorf("after part %d: %v", i, done)
		}
	}
	t.Run("given up", func(t *testing.T) {
		Part(t, func(t testing.TB) {
			t.Cleanup(func() { done = append(done, 3) })
			t.SkipNow()
		})
	})
	if want := []int{10, 0, 11, 1, 12, 2, 3}; !slices.Equal(done, want) {
		t.Errorf("cleaned up %v, want %v", done, want)
	}
}
