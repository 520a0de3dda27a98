package ingester_test

import (
	"testing"
	"time"

	"github.com/clewtrace/clew/internal/cluster/peer"
	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/querier/recent"
)

// unreachable is a cluster of which one ingester is not reached, although it is alive.
type unreachable struct {
	*cluster
	id portion.Identity
}

func (d unreachable) Peer(id portion.Identity) (peer.Peer, error) {
	if id == d.id {
		return nil, errNoRoute
	}
	return d.cluster.Peer(id)
}

// TestQuerierMissesBuilder queries without a builder that all other processes can still reach. The
// followers must keep up with it, and results must be complete.
func TestQuerierMissesBuilder(t *testing.T) {
	withCluster(t, func(c *cluster) {
		c.ask = recent.New(newRoster(c.store), unreachable{c, c.nodes[0].id}, 3)
		began := time.Now()
		for k := range uint64(100) {
			c.push(k, 0, 1, 2)
			if whole := c.isComplete("without its builder"); !whole && time.Since(began) > 5*time.Second {
				t.Fatalf("after %v: the answer is not whole", time.Since(began))
			}
			time.Sleep(100 * time.Millisecond)
		}
	})
}
