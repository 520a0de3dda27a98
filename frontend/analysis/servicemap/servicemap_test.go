package servicemap

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/storage/derived"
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
	return rollups.Series{Client: from, Server: to, Points: []rollups.Point{p}}
}

func always(ms time.Duration) func() time.Duration {
	return func() time.Duration { return ms * time.Millisecond }
}

func minute(edges ...rollups.Series) []rollups.Series { return edges }

// mapOf returns the map of a minute, compared with the one before. Each service has its side of the edges
// that lead to it.
func mapOf(now, before []rollups.Series) *Map {
	w := Window{From: 11, To: 12, Step: 1}
	r := &Rollups{Now: w, Before: w.Before(), First: w.From}
	for i, e := range slices.Concat(now, before) {
		if e.Points[0].Minute = w.From; i >= len(now) {
			e.Points[0].Minute, r.First = r.Before.From, r.Before.From
		}
		if r.Edges = append(r.Edges, e); e.Server.Kind == rollups.Service {
			r.Services = append(r.Services, rollups.Series{Service: e.Server.Name, Kind: 2, Status: 2, Role: derived.RoleRequest, Points: e.Points})
		}
	}
	return New(r)
}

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
		return mapOf(minute(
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
	if n := m.Nodes[2]; len(m.Nodes) != 7 || n.Kind != "service" || n.Now.Calls != 90 || n.Now.Errors != 0 || n.Now.Rate != 1.5 || n.Now.Mean != 0.02 {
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
	before[2].Points[0].Minute = 1
	if m := New(&Rollups{Edges: before, Now: Window{From: 2, To: 4, Step: 1}, Before: Window{To: 2, Step: 1}}); m.Edges[0].Trouble != nil || !slices.Equal(m.Edges[1].Trouble, []string{Gone}) {
		t.Errorf("%+v", m.Edges)
	}
}

// Edges of all sizes are healthy while nothing changes, and in trouble of the right kind when it does.
func TestTrouble(t *testing.T) {
	rnd := rand.New(rand.NewPCG(testseed.New(t), 0))
	draw := func(n int, failing, slowShare float64) []rollups.Series {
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
		alarms += len(mapOf(draw(n, failing, 0.01), draw(n, failing, 0.01)).Edges[0].Trouble)
	}
	if alarms > 3 {
		t.Errorf("%d of 1000 calm edges are in trouble", alarms)
	}
	if mapOf(draw(500, 0.6, 0), draw(500, 0.6, 0)).Edges[0].Trouble == nil {
		t.Error("an edge on which most calls have long been failing is healthy")
	}
	for want, now := range map[string][]rollups.Series{Failing: draw(5000, 0.03, 0), Slower: draw(5000, 0.002, 0.15), Gone: minute()} {
		if got := mapOf(now, draw(5000, 0.002, 0)).Edges[0].Trouble; !slices.Equal(got, []string{want}) {
			t.Errorf("trouble %v, want %s", got, want)
		}
	}
}

// A sampler neither raises false alarms, nor hides a fault of which it has stored enough.
func TestTroubleOfSampledEdges(t *testing.T) {
	rnd := rand.New(rand.NewPCG(testseed.New(t), 0))
	type sampler struct{ errors, others float64 } // the weights
	samplers := []sampler{{1, 1}, {100, 100}, {1, 100}, {4, 100}, {1, 1000}}
	draw := func(n int, failing, ms float64, s sampler) []rollups.Series {
		var p rollups.Point
		for range n {
			weight, errors := s.others, 0.0
			if rnd.Float64() < failing {
				weight, errors = s.errors, 1
			}
			if rnd.Float64()*weight < 1 {
				bucket := rollups.BucketOf(int64(ms * 1e6 * math.Exp(0.7*rnd.NormFloat64())))
				p.Add(&rollups.Point{Calls: weight, Errors: errors * weight, Extrapolated: weight - 1, ExtrapolatedErrors: errors * (weight - 1), Sampled: min(weight-1, 1),
					Durations: rollups.Histogram{Counts: []rollups.BucketCount{{Bucket: bucket, Count: weight}}}})
			}
		}
		return minute(rollups.Series{Client: service("a"), Server: service("b"), Points: []rollups.Point{p}})
	}
	alarms := 0
	for range 1000 {
		n, before := 64<<rnd.IntN(6), samplers[rnd.IntN(len(samplers))]
		now := []sampler{before, samplers[rnd.IntN(len(samplers))]}[rnd.IntN(2)]
		e := mapOf(draw(n, 0.04, 20, now), draw(n, 0.04, 20, before)).Edges[0]
		// Without a stored success no weight shows that there is a sampler. Without a stored error nothing
		// shows that the earlier sampler dropped errors.
		unknowable := e.Now.Calls == e.Now.Errors || e.Before != nil && e.Before.Errors == 0 && before.errors > now.errors
		if !unknowable && e.Trouble != nil {
			alarms++
		}
	}
	if alarms > 3 {
		t.Errorf("%d of 1000 calm edges are in trouble", alarms)
	}
	for _, s := range samplers[:4] {
		for want, now := range map[string][]rollups.Series{Failing: draw(50_000, 0.2, 20, s), Slower: draw(50_000, 0.04, 60, s)} {
			if got := mapOf(now, draw(50_000, 0.04, 20, s)).Edges[0].Trouble; !slices.Equal(got, []string{want}) {
				t.Errorf("%+v: trouble %v, want %s", s, got, want)
			}
		}
	}
}
