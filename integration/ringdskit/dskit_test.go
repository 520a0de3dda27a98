// Package ringdskit compares the ring with that of dskit, which Tempo, Mimir and
// Loki have. It is a module of its own: dskit needs a fork of memberlist, and
// brings half a hundred modules with it.
package ringdskit

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/go-kit/log"
	"github.com/grafana/dskit/kv"
	dskit "github.com/grafana/dskit/ring"
	"github.com/grafana/dskit/services"

	"github.com/clewtrace/clew/internal/cluster/ring"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

// fixed is a store that has one ring, which does not change.
type fixed struct {
	kv.Client
	ring *dskit.Desc
}

func (f fixed) Get(context.Context, string) (any, error) { return f.ring, nil }

func (f fixed) WatchKey(ctx context.Context, _ string, _ func(any) bool) { <-ctx.Done() }

// heartbeat is after which time dskit takes an ingester for dead.
const heartbeat = time.Hour

// pair is one ring, in both forms.
type pair struct {
	ours   *ring.View
	theirs *dskit.Ring
	single bool // each zone has one ingester
	dead   bool // some do not answer
}

// newPair makes a ring with as many zones as there are replicas, which is how
// dskit is meant to be run.
func newPair(t *testing.T, rng *rand.Rand, rf int, mayDie bool) pair {
	states := map[ring.State]dskit.InstanceState{ring.Joining: dskit.JOINING, ring.Active: dskit.ACTIVE, ring.Leaving: dskit.LEAVING}
	var instances []*ring.Instance
	p, desc, dead := pair{single: rng.IntN(3) == 0}, dskit.NewDesc(), map[string]bool{}
	for zone := range rf {
		n := 1
		if !p.single {
			n += rng.IntN(4)
		}
		for i := range n {
			in := &ring.Instance{Name: fmt.Sprintf("ingester-%d-%d", zone, i), Zone: fmt.Sprint("zone-", zone), State: ring.Active}
			if rng.IntN(6) == 0 {
				in.State = []ring.State{ring.Joining, ring.Leaving}[rng.IntN(2)]
			}
			for range 1 + rng.IntN(20) {
				in.Tokens = append(in.Tokens, rng.Uint32())
			}
			slices.Sort(in.Tokens)
			instances = append(instances, in)
			heard := time.Now()
			if mayDie && rng.IntN(4) == 0 {
				heard, dead[in.Name], p.dead = heard.Add(-2*heartbeat), true, true
			}
			desc.Ingesters[in.Name] = dskit.InstanceDesc{Id: in.Name, Addr: in.Name, Zone: in.Zone, Tokens: in.Tokens, State: states[in.State], Timestamp: heard.Unix()}
		}
	}
	p.ours = ring.NewView(instances, func(i *ring.Instance) bool { return !dead[i.Name] })
	var err error
	p.theirs, err = dskit.NewWithStoreClientAndStrategy(dskit.Config{HeartbeatTimeout: heartbeat, ReplicationFactor: rf, ZoneAwarenessEnabled: true},
		"test", "ring", fixed{ring: desc}, dskit.NewDefaultReplicationStrategy(), nil, log.NewNopLogger())
	if err != nil {
		t.Fatal(err)
	}
	if err := services.StartAndAwaitRunning(t.Context(), p.theirs); err != nil {
		t.Fatal(err)
	}
	return p
}

// TestSameOwners asks both for the owners of random tokens, on random rings:
//
//   - the ingester that builds the blocks is the first that dskit names;
//   - there are as many owners, in the same zones;
//   - where each zone has one ingester, they are the same;
//   - what dskit can write, we can.
//
// Followers in zones with more ingesters are others on purpose: they depend on the
// builder, not on the trace. So is what happens when an ingester is dead: dskit
// goes without its zone until it is forgotten; we take the next one there.
func TestSameOwners(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	compared, equal := 0, 0
	rounds := effort.Rounds(t, 400, 400, 20_000)
	for round := range rounds {
		rf := []int{1, 3, 5}[rng.IntN(3)]
		p := newPair(t, rng, rf, round%2 == 1)
		for range 50 {
			token := rng.Uint32()
			ours, err := p.ours.Owners(token, rf)
			theirs, theirErr := p.theirs.Get(token, dskit.Write, nil, nil, nil)
			if theirErr != nil {
				continue
			}
			if err != nil {
				t.Fatalf("dskit writes to %v, we refuse: %v", theirs.GetAddresses(), err)
			}
			if p.dead {
				continue
			}
			compared++
			if first := theirs.Instances[0].Id; ours[0].Name != first {
				t.Fatalf("token %d: built by %s, dskit begins with %s", token, ours[0].Name, first)
			}
			if a, b := zones(ours, func(i *ring.Instance) string { return i.Zone }), zones(theirs.Instances, func(i dskit.InstanceDesc) string { return i.Zone }); !slices.Equal(a, b) {
				t.Fatalf("token %d: owners in zones %v, dskit's in %v", token, a, b)
			}
			if p.single {
				equal++
				if a, b := zones(ours, func(i *ring.Instance) string { return i.Name }), zones(theirs.Instances, func(i dskit.InstanceDesc) string { return i.Id }); !slices.Equal(a, b) {
					t.Fatalf("token %d: owners %v, dskit's %v", token, a, b)
				}
			}
		}
		if err := services.StopAndAwaitTerminated(context.Background(), p.theirs); err != nil {
			t.Fatal(err)
		}
	}
	t.Logf("%d rings, %d tokens compared, %d of them with equal owners", rounds, compared, equal)
	if compared < 1000 || equal < 100 {
		t.Errorf("only %d tokens were compared, %d of them with equal owners", compared, equal)
	}
}

// zones returns what of says of each, sorted.
func zones[T any](all []T, of func(T) string) (out []string) {
	for _, e := range all {
		out = append(out, of(e))
	}
	slices.Sort(out)
	return out
}
