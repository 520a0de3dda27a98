package derived

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

func hopAt(service string, from, to int64) HopEnd {
	const millis = 1e6
	return HopEnd{Service: service, Start: from * millis, Duration: (to - from) * millis, Below: -1}
}

func (c HopEnd) with(change func(*HopEnd)) HopEnd {
	change(&c)
	return c
}

func TestPairHops(t *testing.T) {
	failed := func(c *HopEnd) {
		c.IsServerError = true
		c.MayHaveLeft = true
	}
	belowFirst := func(c *HopEnd) { c.Below = 0 }
	to := func(peer string) func(*HopEnd) { return func(c *HopEnd) { c.Peer = peer } }
	toCart := to("cart-x1.run.app")
	type ends = []HopEnd
	for name, c := range map[string]struct {
		orphans, callers ends
		want             []int
	}{
		"the tightest":     {ends{hopAt("cart", 10, 40)}, ends{hopAt("web", 0, 90), hopAt("web", 8, 42)}, []int{1}},
		"one orphan each":  {ends{hopAt("cart", 10, 40), hopAt("stock", 10, 39)}, ends{hopAt("web", 0, 90), hopAt("web", 8, 42)}, []int{1, 0}},
		"by its name":      {ends{hopAt("cart", 10, 40)}, ends{hopAt("web", 0, 90).with(toCart), hopAt("web", 8, 42)}, []int{0}},
		"behind a gateway": {ends{hopAt("cart", 10, 40)}, ends{hopAt("web", 8, 42).with(to("kong-proxy.kong.svc:80"))}, []int{0}},
		"a late service":   {ends{hopAt("cart", 10, 40)}, ends{hopAt("web", 8, 42).with(to("stock"))}, []int{-1}},
		"a little skew":    {ends{hopAt("cart", 7, 37)}, ends{hopAt("web", 10, 42)}, []int{0}},
		"much skew":        {ends{hopAt("cart", 100, 130)}, ends{hopAt("web", 10, 42), hopAt("stock", 50, 300)}, []int{-1}},
		"much skew, named": {ends{hopAt("cart", 100, 130)}, ends{hopAt("web", 10, 42).with(toCart), hopAt("web", 50, 300)}, []int{-1}},
		"two services":     {ends{hopAt("cart", 10, 40)}, ends{hopAt("web", 0, 90), hopAt("stock", 8, 42)}, []int{-1}},
		"its own service":  {ends{hopAt("cart", 10, 40)}, ends{hopAt("cart", 0, 90)}, []int{-1}},
		"below itself":     {ends{hopAt("cart", 10, 40)}, ends{hopAt("stock", 10, 40).with(belowFirst)}, []int{-1}},
		"a timeout":        {ends{hopAt("cart", 10, 3000)}, ends{hopAt("web", 0, 1000).with(failed)}, []int{0}},
		"no timeout":       {ends{hopAt("cart", 10, 3000)}, ends{hopAt("web", 0, 1000)}, []int{-1}},
		"the hop retries":  {ends{hopAt("cart", 1, 60).with(failed), hopAt("cart", 70, 80)}, ends{hopAt("web", 0, 90)}, []int{-1, 0}},
	} {
		if got := PairHops(c.orphans, c.callers); !slices.Equal(got, c.want) {
			t.Errorf("%s: the callers are %v, want %v", name, got, c.want)
		}
	}
}

// hopSystem is a trace of services that call each other at once, all through a hop. The caller of orphan i is caller i.
type hopSystem struct {
	rng              *rand.Rand
	maxSkew          int64
	hasPaths         bool
	orphans, callers []HopEnd
}

// serve makes the calls of a service, and returns when it has ended.
func (h *hopSystem) serve(service string, own, depth int, start, skew int64) (end int64) {
	end = start + 1e6 + h.rng.Int64N(50e6)
	for range depth {
		i := len(h.orphans)
		callee := HopEnd{Service: fmt.Sprint("service", i)}
		call := HopEnd{Service: service, Below: own, Peer: "gateway"}
		if h.hasPaths {
			callee.Target = fmt.Sprintf("/items%d/7", i)
			call.Target = "http://gateway/api" + callee.Target + "?all"
		}
		h.orphans = append(h.orphans, callee)
		h.callers = append(h.callers, call)
		sent := start + h.rng.Int64N(2e6)
		arrived := sent + h.rng.Int64N(3e6)
		itsSkew := h.rng.Int64N(1 + h.maxSkew)
		answered := h.serve(callee.Service, i, depth-1, arrived, itsSkew)
		received := answered + h.rng.Int64N(3e6)
		h.orphans[i].Start = arrived + itsSkew
		h.orphans[i].Duration = answered - arrived
		h.callers[i].Start = sent + skew
		h.callers[i].Duration = received - sent
		end = max(end, received)
	}
	return end + h.rng.Int64N(5e6)
}

func TestHopsOfParallelCallsMakeNoFalseEdges(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	for _, c := range []struct {
		maxSkew               int64
		hasPaths              bool
		leastFound, mostFalse float64
	}{
		{0, true, 1, 0}, {4e6, true, 1, 0}, {500e6, true, 0, 0},
		{0, false, .5, 0}, {4e6, false, .5, 0}, {500e6, false, 0, .01},
	} {
		var calls, found, wrong float64
		for range 500 {
			h := hopSystem{rng: rng, maxSkew: c.maxSkew, hasPaths: c.hasPaths}
			h.serve("web", -1, 2, 0, 0)
			for i, caller := range PairHops(h.orphans, h.callers) {
				calls++
				switch {
				case caller < 0:
				case h.callers[caller].Service == h.callers[i].Service:
					found++
				default:
					wrong++
				}
			}
		}
		t.Logf("%+v: %v found, %v wrong of %v", c, found, wrong, calls)
		if found < c.leastFound*calls || wrong > c.mostFalse*calls {
			t.Errorf("%+v: of %v calls, %v are on their edge and %v on another", c, calls, found, wrong)
		}
	}
}
