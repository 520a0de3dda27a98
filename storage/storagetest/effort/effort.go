// Package effort tells a test how much work to do. CLEW_EFFORT selects one of three tiers, which
// CONTRIBUTING.md describes, and CLEW_SUITES adds suites to a tier.
//
// A test that is left to a tier or a suite says so in its log. That is how cmd/internal/rerun finds the tests that
// make test-suites must run after make test.
package effort

import (
	"os"
	"regexp"
	"slices"
	"sync"
	"testing"
)

// Env is the environment variable that selects the tier.
const Env = "CLEW_EFFORT"

// Tier is an amount of work. Each tier includes the lower ones.
type Tier int

const (
	Quick Tier = iota // the default: a few rounds, and no program but Go
	Full              // CI: the full rounds, other programs, clusters and root
	Soak              // make soak: large sizes
)

var names = []string{"quick", "full", "soak"}

func (tier Tier) String() string { return names[tier] }

// leftLine is the log line of a test that runs only if the variable has the value.
func leftLine(variable, value string) string {
	return variable + "=" + value + " runs this test"
}

var left = regexp.MustCompile(leftLine(`CLEW_\w+`, `(\w+)`))

// LeftTo reports whether a line of a test's log leaves the test to a tier or a suite, and returns its name.
func LeftTo(line string) (name string, ok bool) {
	m := left.FindStringSubmatch(line)
	if m == nil {
		return "", false
	}
	return m[1], true
}

// Rounds returns the value for the current tier.
func Rounds[T any](t testing.TB, quick, full, soak T) T {
	t.Helper()
	return []T{quick, full, soak}[current(t)]
}

// Size is Rounds for a value that does not grow beyond the tier Full.
func Size[T any](t testing.TB, quick, full T) T {
	t.Helper()
	return Rounds(t, quick, full, full)
}

// AtLeast reports whether the current tier includes the given one.
func AtLeast(t testing.TB, tier Tier) bool {
	t.Helper()
	return current(t) >= tier
}

// Require leaves the test to a tier: below it, the test ends here. A test that needs another program calls
// Require(t, Full) before it looks for that program, and fails if the program is missing.
func Require(t testing.TB, tier Tier) {
	t.Helper()
	if current(t) < tier {
		t.Skip(leftLine(Env, tier.String()))
	}
}

// NoCache makes the package's tests run again in every make test. A test calls it if it has an input that Go's
// test cache does not see: a file outside the module, or a program that it starts by its path.
func NoCache() {
	_ = os.Getenv("PATH") // cmd/internal/rerun gives each run another one
}

// current returns the tier that CLEW_EFFORT names.
func current(t testing.TB) Tier {
	t.Helper()
	name := os.Getenv(Env)
	if name == "" {
		return Quick
	}
	tier := slices.Index(names, name)
	if tier < 0 {
		t.Fatalf("%s=%s: give one of %v", Env, name, names)
	}
	if _, again := logged.LoadOrStore(t.Name(), true); !again {
		t.Log(Env + "=" + name + " is set")
	}
	return Tier(tier)
}

var logged sync.Map // the names of the tests that have logged the tier
