package traffic

import (
	"testing"

	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
)

func TestPeersOfStages(t *testing.T) {
	type nodes = []rollups.Node
	database := func(name string) rollups.Node { return rollups.Node{Name: name, Kind: rollups.Database} }
	host := func(name string) rollups.Node { return rollups.Node{Name: name, Kind: rollups.External} }
	var none rollups.Node
	for name, c := range map[string]struct {
		stage         derived.Stage
		named         rollups.Node
		failed        bool
		own, ofOthers nodes // what the service and others call
		want          rollups.Node
	}{
		"no port":                    {derived.PoolWait, database("mysql/shop"), false, nodes{database("mysql:1/shop"), database("b")}, nodes{database("mysql/shop")}, database("mysql:1/shop")},
		"no port, and two servers":   {derived.PoolWait, database("mysql/shop"), false, nodes{database("mysql:1/shop"), database("mysql/shop")}, nil, none},
		"no host":                    {derived.PoolWait, database("shop"), false, nodes{database("a"), host("b")}, nil, database("a")},
		"no host, and two databases": {derived.PoolWait, database("shop"), false, nodes{database("a"), database("b")}, nil, none},
		"a second database is down":  {derived.PoolWait, database("b"), true, nodes{database("a")}, nil, database("b")},
		"a probe of another's":       {derived.Connect, database("b"), false, nodes{database("a")}, nodes{database("b")}, database("b")},
		"a host with two peers":      {derived.Connect, host("a"), true, nodes{database("a"), host("a")}, nil, none},
		"the host of a service":      {derived.Connect, host("a"), true, nodes{{Name: "a"}}, nil, host("a")},
		"a host that others call":    {derived.Connect, host("a"), true, nil, nodes{database("a")}, none},
		"the question of a lookup":   {derived.Lookup, host("a"), false, nodes{host("a")}, nil, host("a")},
		"the answer of a lookup":     {derived.Lookup, host("192.0.2.7"), false, nodes{host("192.0.2.7")}, nil, none},
		"a pool of anything":         {derived.PoolWait, none, true, nodes{database("a")}, nil, none},
		"folded peers":               {derived.PoolWait, database(rollups.OtherPeers), false, nodes{database("a")}, nil, none},
	} {
		stage := rollups.Series{Service: "web", Stage: c.stage, Server: c.named, Points: []rollups.Point{{Calls: 1}}}
		if c.failed {
			stage.Points[0].Errors = 1
		}
		var edges []rollups.Series
		for caller, callees := range map[string]nodes{"web": c.own, "other": c.ofOthers} {
			for _, n := range callees {
				edges = append(edges, rollups.Series{Client: rollups.Node{Name: caller}, Server: n})
			}
		}
		if got := PeersOfStages([]rollups.Series{stage}, edges)[SourceOf(&stage.Key)]; got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
