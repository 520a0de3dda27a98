package fortnight

import (
	"fmt"
	"math"
	"slices"
	"sort"
)

const (
	// Services is the number of services that send spans.
	Services = 2000
	// entries is the number of services at which traces begin. Each has one call tree.
	entries = 400
	// sharedPerTree is how many popular services a call tree has besides its own five.
	sharedPerTree = 7
	databases     = 50
	// Failing is the service that fails during the last half hour. Its name is "checkout".
	Failing = 2 * entries
)

// Kinds of spans, as OTLP numbers them.
const (
	kindServer = 2
	kindClient = 3
)

// ServiceName returns the name of a service.
func ServiceName(service int) string {
	if service == Failing {
		return "checkout"
	}
	return fmt.Sprintf("service-%04d", service)
}

// Operation returns the name of a service's server spans.
func Operation(service int) string {
	return fmt.Sprintf("GET /api/%c%c", 'a'+service%26, 'a'+service/26%26)
}

// DatabaseName returns the name of the database that a service uses.
func DatabaseName(service int) string { return fmt.Sprintf("postgres-%02d", service%databases) }

// A service has three operations: it serves requests, calls other services, and queries its database.
const (
	opServe = iota
	opCall
	opQuery
	opsPerService
)

// step is one span of a call tree. The steps of a tree are in depth-first order.
type step struct {
	service, op int
	parent      int // -1 for the root
	end         int // the first step after this step's descendants
}

// tree is the shape of all traces that begin at one service.
type tree struct {
	steps []step
	// weight is how many traces a stored trace without errors stands for.
	weight int64
}

// fleet holds the call trees. Their popularity follows a power law.
type fleet struct {
	trees      []tree
	cumulative []float64 // share of the traces that the trees up to each one have
	meanSpans  float64
}

func newFleet(seed uint64) *fleet {
	f, r, sum := &fleet{}, newRandom(seed, 0, 0), 0.0
	for i := range entries {
		t := newTree(i, &r)
		share := math.Pow(float64(i+5), -1.3)
		sum += share
		f.trees, f.cumulative = append(f.trees, t), append(f.cumulative, sum)
		f.meanSpans += share * float64(len(t.steps))
	}
	for i := range f.cumulative {
		f.cumulative[i] /= sum
	}
	f.meanSpans /= sum
	return f
}

// pick returns the tree for a number in [0, 1).
func (f *fleet) pick(u float64) *tree { return &f.trees[sort.SearchFloat64s(f.cumulative, u)] }

// newTree makes the call tree of an entry. Services call only services with higher numbers, so the service
// graph has no cycle.
func newTree(entry int, r *random) tree {
	var services []int
	for s := entry; s < Services; s += entries {
		services = append(services, s)
	}
	for own := len(services); len(services) < own+sharedPerTree; {
		u := r.float()
		if s := Services - 1 - int(u*u*u*(Services-entries)); !slices.Contains(services, s) {
			services = append(services, s)
		}
	}
	slices.Sort(services)
	callees := make([][]int, len(services))
	for i := 1; i < len(services); i++ {
		caller := r.below(i)
		callees[caller] = append(callees[caller], i)
	}
	t := tree{weight: 1}
	switch entry % 20 {
	case 3:
		t.weight = 4
	case 13:
		t.weight = 16
	}

	add := func(i, op, parent int, children func(self int)) {
		self := len(t.steps)
		t.steps = append(t.steps, step{service: services[i], op: op, parent: parent})
		children(self)
		t.steps[self].end = len(t.steps)
	}
	var serve func(i, parent int)
	serve = func(i, parent int) {
		add(i, opServe, parent, func(server int) {
			for _, callee := range callees[i] {
				add(i, opCall, server, func(client int) { serve(callee, client) })
			}
			if len(callees[i]) == 0 {
				for range 1 + services[i]%4 {
					add(i, opQuery, server, func(int) {})
				}
			}
		})
	}
	serve(0, -1)
	return t
}

// random is a SplitMix64 generator. Seeding it is cheap, so each trace has its own.
type random uint64

func newRandom(seed uint64, period, trace int) random {
	r := random(seed)
	r = random(r.next() ^ uint64(period)<<40 ^ uint64(trace))
	return random(r.next())
}

func (r *random) next() uint64 {
	*r += 0x9e3779b97f4a7c15
	z := uint64(*r)
	z = (z ^ z>>30) * 0xbf58476d1ce4e5b9
	z = (z ^ z>>27) * 0x94d049bb133111eb
	return z ^ z>>31
}

func (r *random) float() float64  { return float64(int64(r.next()>>11)) / (1 << 53) }
func (r *random) below(n int) int { return int(r.next() >> 32 * uint64(n) >> 32) }
