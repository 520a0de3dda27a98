// Package testseed provides the seeds of randomized tests. The seed is the same on every machine, unless
// CLEW_SEED sets another. The soak campaign "seeds" tries new ones.
//
// It also tells cmd/internal/rerun, through the test's log, which failures it may retry.
package testseed

import (
	"cmp"
	"os"
	"strconv"
	"sync"
	"testing"
)

// Env is the environment variable that sets the seed.
const Env = "CLEW_SEED"

// Stride is the distance between successive seeds. Many tests add the number of a round to their seed, so
// neighboring seeds would repeat most of each other's rounds.
const Stride = 1_000_003

var (
	mu    sync.Mutex
	asked = map[string]uint64{} // number of calls, by test name
)

// New returns a seed for a test and logs it. All tests in a process start from the same seed, so one
// number reproduces a whole package. Each further call by the same test, including under -count, adds
// Stride, so the first seed that a test logs reproduces all of it.
func New(t testing.TB) uint64 {
	t.Helper()
	text := cmp.Or(os.Getenv(Env), "1")
	first, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		t.Fatalf("%s=%s: give a number without a sign, as a test printed it", Env, text)
	}
	mu.Lock()
	seed := first + asked[t.Name()]*Stride
	asked[t.Name()]++
	mu.Unlock()
	t.Logf("%s=%d reproduces this input", Env, seed)
	return seed
}
