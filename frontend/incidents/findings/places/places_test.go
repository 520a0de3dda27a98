package places

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

// fleet returns some services with a pod on each of six nodes, in three zones. Each pod has 100 calls before and during
// the trouble, of which one fails. change gets the numbers of the service and of the node.
func fleet(services int, change func(s *Service, r *Row, service, node int)) (all []*Service) {
	for i := range services {
		s := &Service{Name: fmt.Sprint("s", i)}
		for node := range 6 {
			usual := Calls{All: 100, Bad: [Dead]float64{Failing: 1}}
			r := Row{Place{Zone: fmt.Sprint("z", node/2), Node: fmt.Sprint("n", node)}, usual, usual}
			change(s, &r, i, node)
			s.Rows = append(s.Rows, r)
		}
		all = append(all, s)
	}
	return all
}

func TestBlame(t *testing.T) {
	fail := func(r *Row, fails bool, calls float64) {
		if fails {
			r.During.Bad[Failing] = calls
		}
	}
	for name, c := range map[string]struct {
		change func(s *Service, r *Row, service, node int)
		want   string
	}{
		"a node":            {func(_ *Service, r *Row, _, node int) { fail(r, node == 2, 60) }, "n2"},
		"a zone":            {func(_ *Service, r *Row, _, node int) { fail(r, node/2 == 1, 60) }, "z1"},
		"two nodes alike":   {func(_ *Service, r *Row, _, node int) { fail(r, node == 0 || node == 2, 60) }, "n2"},
		"half of the nodes": {func(_ *Service, r *Row, _, node int) { fail(r, node%2 == 0, 60) }, "n4"},
		"all nodes but one": {func(_ *Service, r *Row, _, node int) { fail(r, node > 0, 60) }, "n5"},
		"only two services": {func(_ *Service, r *Row, service, node int) { fail(r, node == 2 && service < 2, 60) }, ""},
		"pods on any node":  {func(_ *Service, r *Row, service, node int) { fail(r, node == service, 60) }, ""},
		"everywhere":        {func(_ *Service, r *Row, _, _ int) { fail(r, true, 60) }, ""},
		"two zones without names of nodes": {func(_ *Service, r *Row, _, node int) {
			r.Node = ""
			fail(r, node < 4, 60)
		}, "z1"},
		"the only node of a zone": {func(_ *Service, r *Row, _, node int) {
			r.Zone = fmt.Sprint("z", node)
			fail(r, node == 2, 60)
		}, "n2"},
		"one node has everything": {func(_ *Service, r *Row, _, node int) {
			r.Place = Place{Zone: "z0", Node: "n0"}
			fail(r, node == 2, 100)
		}, ""},
		"a name in two clusters": {func(_ *Service, r *Row, service, node int) {
			r.Place = Place{Cluster: fmt.Sprint(service % 3), Node: r.Node}
			fail(r, node == 2, 60)
		}, ""},
		"a node that was always slower": {func(_ *Service, r *Row, _, node int) {
			if node == 2 {
				r.Before.Bad[Slow] = 50
				r.During.Bad[Slow] = 55
			}
		}, ""},
		"a drain": {func(_ *Service, r *Row, _, node int) {
			if node == 2 {
				r.During = Calls{}
			}
		}, ""},
		"a dead node": {func(s *Service, r *Row, _, node int) {
			if node == 2 {
				r.During = Calls{}
				s.Unanswered = 100
			}
		}, "n2"},
		"three dead nodes": {func(s *Service, r *Row, _, node int) {
			if node%2 == 0 {
				r.During = Calls{}
				s.Unanswered = 300
			}
		}, "n4"},
		"a dead node whose neighbour calls it": {func(s *Service, r *Row, service, node int) {
			s.Callees = []string{"s5"}
			s.Culprit = s.Name
			fail(r, node == 3, 100)
			if node == 2 && service > 2 {
				r.During = Calls{}
				s.Unanswered = 10
			}
		}, "n2"},
		"the callers of one service in its zone": {func(s *Service, r *Row, service, node int) {
			if service > 0 {
				s.Callees = []string{"s0"}
			}
			fail(r, node/2 == 1, 60)
		}, ""},
		"a node that cannot reach a database": {func(s *Service, r *Row, _, node int) {
			s.Culprit = "pg"
			fail(r, node == 2, 60)
		}, "n2"},
		"the database of a zone": {func(s *Service, r *Row, _, node int) {
			s.Culprit = "pg"
			fail(r, node/2 == 1, 60)
		}, ""},
		"the database of a zone with one node": {func(s *Service, r *Row, _, node int) {
			s.Culprit = "pg"
			r.Zone = fmt.Sprint("z", node)
			fail(r, node == 2, 60)
		}, ""},
		"a zone that reaches neither a database nor a cache": {func(s *Service, r *Row, service, node int) {
			s.Culprit = []string{"pg", "redis"}[service%2]
			fail(r, node/2 == 1, 60)
		}, "z1"},
		"three users of databases on a node, of which one calls another": {func(s *Service, r *Row, service, node int) {
			s.Culprit = []string{"pg", "redis"}[service%2]
			if service == 0 {
				s.Callees = []string{"s1"}
			}
			fail(r, node == 2 && service < 3, 60)
		}, "n2"},
		"two users of databases on a node, and a caller that waits for one": {func(s *Service, r *Row, service, node int) {
			s.Culprit = "pg"
			if service == 0 {
				s.Callees = []string{"s1"}
				s.Culprit = "s1"
			}
			fail(r, node == 2 && service < 3, 60)
		}, ""},
		"the database of a zone, whose users call each other": {func(s *Service, r *Row, _, node int) {
			s.Culprit = "pg"
			s.Callees = []string{"s0"}
			fail(r, node/2 == 1, 60)
		}, ""},
		"a node whose callers stay in its zone": {func(s *Service, r *Row, service, node int) {
			if service > 1 {
				s.Callees = []string{"s0", "s1"}
				s.Culprit = s.Name
				fail(r, node == 3, 80)
			}
			fail(r, node == 2, 100)
		}, "n2"},
	} {
		got := ""
		if v := Blame(fleet(6, c.change)); v != nil {
			got = v.Name()
		}
		if got != c.want {
			t.Errorf("%s: it blames %q, want %q", name, got, c.want)
		}
	}
}

func TestServiceOnTwoBadNodesIsListed(t *testing.T) {
	v := Blame(fleet(4, func(_ *Service, r *Row, service, node int) {
		if node == 0 || node == 2 && service == 0 {
			r.During.Bad[Failing] = float64(60 + node)
		}
	}))
	if v == nil || v.Node != "n0" || len(v.Witnesses) != 4 {
		t.Errorf("got %+v, want n0 with all four services", v)
	}
}

func TestCompleted(t *testing.T) {
	bare := Place{Node: "n"}
	zoned := Place{Zone: "z", Node: "n"}
	east := Place{Zone: "z", Cluster: "east", Node: "n"}
	west := Place{Zone: "z", Cluster: "west", Node: "n"}
	for name, c := range map[string]struct {
		all  []Place
		want Place // for the first
	}{
		"the most names":     {[]Place{bare, zoned, east, east}, east},
		"two clusters":       {[]Place{bare, east, west}, bare},
		"a namesake":         {[]Place{west, east}, west},
		"another node":       {[]Place{{Node: "m"}, east}, Place{Node: "m"}},
		"spans with no node": {[]Place{{}, {Zone: "z"}}, Place{}},
	} {
		if got := Completed(c.all)[c.all[0]]; got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

func TestFaultsThatIgnorePlacesSeldomBlameOne(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	blamed := 0
	for range 200 {
		share := rng.Float64() / 5
		services := fleet(30, func(_ *Service, r *Row, _, _ int) {
			r.During.Bad[Failing] = 0
			for range 100 {
				if rng.Float64() < share {
					r.During.Bad[Failing]++
				}
			}
		})
		if Blame(services) != nil {
			blamed++
		}
	}
	if blamed > 2 {
		t.Errorf("%d of 200 faults blame a place, want at most 2", blamed)
	}
}
