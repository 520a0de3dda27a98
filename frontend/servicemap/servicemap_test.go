package servicemap

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

func service(name string) rollups.Node { return rollups.Node{Name: name} }

// calls returns an edge whose callers wait a millisecond longer than its server takes.
func calls(from, to rollups.Node, n, errors uint64, took func() time.Duration) rollups.Series {
	p := rollups.Point{Calls: float64(n), Errors: float64(errors)}
	for range n {
		d := took()
		p.Durations.Observe(int64(d))
		p.ClientDurations.Observe(int64(d + time.Millisecond))
	}
	return rollups.Series{Key: rollups.Key{Client: from, Server: to}, Points: []rollups.Point{p}}
}

func always(ms time.Duration) func() time.Duration {
	return func() time.Duration { return ms * time.Millisecond }
}

func minute(edges ...rollups.Series) Period { return Period{Edges: edges, Length: time.Minute} }

func edgesOf(m *Map) string {
	var all []string
	for _, e := range m.Edges {
		all = append(all, fmt.Sprintf("%s>%s %d", e.From, e.To, e.Now.Calls))
	}
	return strings.Join(all, ", ")
}

func TestNodesAndEdges(t *testing.T) {
	web, orders, report := service("web"), service("orders"), service("report")
	db := rollups.Node{Name: "orders", Kind: rollups.Database}
	shop := func() *Map {
		return New(minute(
			calls(service("edge"), web, 7, 0, always(50)),
			calls(web, orders, 60, 0, always(10)),
			calls(web, rollups.Node{Name: "orders", Kind: rollups.External}, 60, 30, always(10)), // its spans are lost
			calls(report, orders, 30, 0, always(40)),
			calls(orders, db, 5, 0, always(1)),
			calls(report, db, 4, 0, always(1)),
			calls(orders, rollups.Node{Name: "orders", Kind: rollups.Cache}, 3, 0, always(1)),
		), minute(calls(web, service("legacy"), 900, 0, always(1))))
	}
	m := shop()
	if got, want := edgesOf(m), "edge>web 7, orders>orders (cache) 3, orders>orders (database) 5, report>orders 30, report>orders (database) 4, web>legacy 0, web>orders 120"; got != want {
		t.Fatalf("edges %s, want %s", got, want)
	}
	if n := m.Nodes[2]; len(m.Nodes) != 7 || n.Kind != "service" || n.Now.Calls != 150 || n.Now.Errors != 30 || n.Now.Rate != 2.5 || n.Now.Mean != 0.016 {
		t.Errorf("nodes %+v", m.Nodes)
	}
	if n := m.Nodes[4]; n.Peer != "orders" || n.Kind != "database" {
		t.Errorf("database %+v", n)
	}
	if e := m.Edges[6]; e.Now.Mean != 0.011 || !e.New || e.Before != nil || !slices.Equal(e.Trouble, []string{Failing}) {
		t.Errorf("web>orders %+v", e)
	}
	for _, c := range []struct {
		change func(*Map)
		nodes  int
		want   string
	}{
		{func(m *Map) { m.Around("orders", 1) }, 5, "orders>orders (cache) 3, orders>orders (database) 5, report>orders 30, web>orders 120"},
		{func(m *Map) { m.Around("orders", 2) }, 6, "edge>web 7, orders>orders (cache) 3, orders>orders (database) 5, report>orders 30, web>orders 120"},
		{func(m *Map) { m.Around("nobody", 100) }, 0, ""},
		{func(m *Map) { m.Limit(3) }, 4, "report>orders 30, web>legacy 0, web>orders 120"},
	} {
		m := shop()
		if c.change(m); edgesOf(m) != c.want || len(m.Nodes) != c.nodes {
			t.Errorf("%s with %d nodes, want %s with %d", edgesOf(m), len(m.Nodes), c.want, c.nodes)
		}
	}
}

func TestAJobIsNotGone(t *testing.T) {
	before := minute(calls(service("job"), service("db"), 900, 0, always(1)), calls(service("web"), service("db"), 450, 0, always(1)), calls(service("web"), service("db"), 450, 0, always(1)))
	before.Halves, before.Edges[2].Points[0].Minute = true, 1
	if m := New(minute(), before); m.Edges[0].Trouble != nil || !slices.Equal(m.Edges[1].Trouble, []string{Gone}) {
		t.Errorf("%+v", m.Edges)
	}
}

// Edges of all sizes are healthy while nothing changes, and in trouble of the right kind when it does.
func TestTrouble(t *testing.T) {
	rnd := rand.New(rand.NewPCG(testseed.New(t), 0))
	draw := func(n int, failing, slowShare float64) Period {
		var errors uint64
		for range n {
			if rnd.Float64() < failing {
				errors++
			}
		}
		return minute(calls(service("a"), service("b"), uint64(n), errors, func() time.Duration {
			d := 2e7 * math.Exp(0.7*rnd.NormFloat64())
			if rnd.Float64() < slowShare {
				d *= 10
			}
			return time.Duration(d)
		}))
	}
	alarms := 0
	for range 1000 {
		n := 1 << rnd.IntN(10)
		failing := []float64{0.002, 0.1}[rnd.IntN(2)]
		alarms += len(New(draw(n, failing, 0.01), draw(n, failing, 0.01)).Edges[0].Trouble)
	}
	if alarms > 3 {
		t.Errorf("%d of 1000 calm edges are in trouble", alarms)
	}
	if New(draw(500, 0.6, 0), draw(500, 0.6, 0)).Edges[0].Trouble == nil {
		t.Error("an edge on which most calls have long been failing is healthy")
	}
	for want, now := range map[string]Period{Failing: draw(5000, 0.03, 0), Slower: draw(5000, 0.002, 0.15), Gone: minute()} {
		if got := New(now, draw(5000, 0.002, 0)).Edges[0].Trouble; !slices.Equal(got, []string{want}) {
			t.Errorf("trouble %v, want %s", got, want)
		}
	}
}
