package findings

import "testing"

// One good call does not end a finding. The page of the incident links its calls to all spans since it began.
func TestOngoingFindingCountsItsNewestCalls(t *testing.T) {
	for kind, call := range map[Kind]func(bad bool) *step{
		Errors: func(bad bool) *step { return server("cart", 10).failing(bad, "wrong currency") },
		Slow:   func(bad bool) *step { return server("cart", pick(bad, 500.0, 10)) },
	} {
		t.Run(string(kind), func(t *testing.T) {
			w := newWorld(t).run(30, 20, func(m, i int) *step {
				if m == -1 && i > 0 {
					return nil
				}
				return call(m >= -6 && i >= 10)
			})
			f := w.expect(true, string(kind)+" cart own -6..")[0]
			const bad, all = 5 * 10.0, 5*20 + 1
			if f.Calls != all {
				t.Errorf("%d calls, want %d", f.Calls, all)
			}
			if kind == Errors && f.Now != bad/all {
				t.Errorf("an error ratio of %v, want %v", f.Now, bad/all)
			}
		})
	}
}
