// Package testseed provides the seeds of randomized tests, so that a failed test can be rerun with the
// same input by setting CLEW_SEED.
//
// It also tells cmd/internal/rerun, through the test's log, which failures CI must not retry. A randomized
// test checks its results against a model or a property, so every test that calls New counts as an oracle.
package testseed

import (
	"math/rand/v2"
	"os"
	"strconv"
	"sync"
	"testing"
)

// Env is the environment variable that sets the seed.
const Env = "CLEW_SEED"

var (
	process = sync.OnceValue(rand.Uint64)
	mu      sync.Mutex
	asked   = map[string]uint64{} // number of calls, by test name
)

// New returns a seed for a test and logs it. All tests in a process start from the same seed, so one
// number reproduces a whole package. Each further call by the same test, including under -count, returns
// the next number, so the first seed that a test logs reproduces all of it.
func New(t testing.TB) uint64 {
	t.Helper()
	s := os.Getenv(Env)
	var first uint64
	if s == "" {
		first = process()
	} else {
		var err error
		if first, err = strconv.ParseUint(s, 10, 64); err != nil {
			t.Fatalf("%s=%s: give a number without a sign, as a test printed it", Env, s)
		}
	}
	mu.Lock()
	seed := first + asked[t.Name()]
	asked[t.Name()]++
	mu.Unlock()
	t.Logf("%s=%d reproduces this input", Env, seed)
	return seed
}
