package incidents

import (
	"testing"

	testspans "github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

// The first round sees a stall as ongoing, and what it stores stays in the history.
func TestStallOfMachineIsStoredOnce(t *testing.T) {
	for name, c := range map[string]struct {
		from, to float64
		// node is the one that stalls, or "" if all services share a machine that no span names.
		node, host string
	}{
		"within a minute":   {from: 30.2, to: 30.5},
		"across a round":    {from: 30.75, to: 31.2},
		"on a named host":   {from: 30.2, to: 30.5, host: "box"},
		"on one of 4 nodes": {from: 30.1, to: 30.9, node: "node-1"},
	} {
		t.Run(name, func(t *testing.T) {
			inShop(t, testseed.New(t), func(t *testing.T, s *shop) {
				pages := s.pagedCluster(34, func(r *served) {
					if c.node == "" {
						r.node, r.zone = "", ""
						r.resource = testspans.Attributes{"host.name": c.host}
					}
					if r.minute >= c.from && r.minute < c.to && r.node == c.node {
						r.ms += 3000
					}
				})
				if all := s.history(Query{}); len(all) != 1 || len(pages) > 0 {
					t.Errorf("want one minor incident, got %q and the pages %q", titles(&History{Incidents: all}), pages)
				}
			})
		})
	}
}
