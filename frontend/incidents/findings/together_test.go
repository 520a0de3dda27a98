package findings

import (
	"slices"
	"testing"
)

// The two faults begin together in one route. A span of web also fails or waits if pay does.
func TestFaultsInOtherRequestsAreNoCompanions(t *testing.T) {
	for name, request := range map[string]func(isBroken bool, i int) *step{
		"both fail": func(isBroken bool, i int) *step {
			pay := server("pay", 5).failing(isBroken && i >= 46, "declined")
			return server("web", 5, client(1, pay)).passing().failing(isBroken && i < 36, "bug")
		},
		"both are slow": func(isBroken bool, i int) *step {
			pay := server("pay", pick(isBroken && i >= 49, 6000.0, 5))
			return server("web", pick(isBroken && i < 30, 6000.0, 5), client(1, pay))
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := seededWorld(t).run(25, 60, func(m, i int) *step { return request(m >= -6, i) })
			found := w.find(true)
			if len(found) != 2 {
				t.Fatal(outline(found))
			}
			for _, f := range found {
				if !slices.Equal(f.Companions, []string{f.ID}) {
					t.Errorf("%s has the companions %q", f.Title, f.Companions)
				}
			}
		})
	}
}

// The calls of cart stay as slow as they were, so only the harm shows that the database has become far worse.
func TestWorseFaultOfAnotherCallerIsANewIncident(t *testing.T) {
	newWorld(t).run(40, 40, func(m, i int) *step {
		if i < 20 {
			return server("cart", 5, query(pick(m >= -25, 100.0, 4)))
		}
		return server("stock", 5, query(pick(m >= -6, 3000.0, 4)))
	}).expect(true, "slow stock pg dependency -6..; slow cart pg dependency -25..")
}
