package testseed

import "testing"

// Part runs one part of a test, such as one of thousands of rounds, and runs the part's t.Cleanup
// functions right after it. Otherwise a long test would hold the memory of all rounds until it ends.
func Part(t testing.TB, run func(t testing.TB)) {
	t.Helper()
	p := &part{TB: t}
	defer func() {
		for _, f := range p.after {
			defer f() // deferred so that all run, in reverse order, even if one ends the test
		}
	}()
	run(p)
}

type part struct {
	testing.TB
	after []func()
}

func (p *part) Cleanup(f func()) { p.after = append(p.after, f) }
