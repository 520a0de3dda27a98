// Package effort tells a test how much work to do. CLEW_EFFORT selects one of three tiers, which
// CONTRIBUTING.md describes, and CLEW_SUITES adds suites to a tier.
//
// A test that would do more at the next tier, or in a suite, says so in its log. That is how cmd/internal/rerun
// finds the tests that make test-full and make test-suites must run after make test.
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

// leftLine is the log line of a test that does more if the variable has the value.
func leftLine(variable, value string) string {
	return variable + "=" + value + " runs more of this test"
}

var left = regexp.MustCompile(leftLine(`CLEW_\w+`, `(\w+)`))

// LeftTo reports whether a line of a test's log leaves work to a tier or a suite, and returns its name.
func LeftTo(line string) (name string, ok bool) {
	m := left.FindStringSubmatch(line)
	if m == nil {
		return "", false
	}
	return m[1], true
}

// Rounds returns the value for the current tier.
func Rounds[T comparable](t testing.TB, quick, full, soak T) T {
	t.Helper()
	tier := current(t)
	if tier == Quick && quick != full {
		logOnce(t, leftLine(Env, Full.String()))
	}
	return []T{quick, full, soak}[tier]
}

// Size is Rounds for a value that does not grow beyond the tier Full.
func Size[T comparable](t testing.TB, quick, full T) T {
	t.Helper()
	return Rounds(t, quick, full, full)
}

// AtLeast reports whether the current tier includes the given one.
func AtLeast(t testing.TB, tier Tier) bool {
	t.Helper()
	return Rounds(t, Quick >= tier, Full >= tier, true)
}

// Require leaves the test to a tier: below it, the test ends here. A test that needs another program calls
// Require(t, Full) before it looks for that program, and fails if the program is missing.
func Require(t testing.TB, tier Tier) {
	t.Helper()
	if current(t) < tier {
		t.Skip(leftLine(Env, tier.String()))
	}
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
	logOnce(t, Env+"="+name+" is set")
	return Tier(tier)
}

var logged sync.Map // the keys are a test's name and a line

func logOnce(t testing.TB, line string) {
	t.Helper()
	if _, again := logged.LoadOrStore([2]string{t.Name(), line}, true); !again {
		t.Log(line)
	}
}
