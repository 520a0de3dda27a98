package testwait

import (
	"runtime"
	"testing"
	"testing/synctest"
)

// Bubble is synctest.Test for a test that writes blocks. Such a test leaves pooled compressors whose
// channels belong to the bubble, so no other test can use them. Bubble runs two garbage collections
// afterwards to empty the pools.
func Bubble(t *testing.T, run func(t *testing.T)) {
	t.Helper()
	defer runtime.GC()
	defer runtime.GC()
	synctest.Test(t, run)
}
