package loadgen

import (
	"cmp"
	"slices"
)

// Fleet names a simulated system.
type Fleet string

const (
	// Shop is an online shop of twenty services that call each other directly.
	Shop Fleet = "shop"
	// Mesh is a service for signing documents. It has Envoy sidecars, queue workers, cron jobs, and operations
	// that are rarely called.
	Mesh Fleet = "mesh"
	// SmallShop is the Shop for a few requests a second, as clew demo needs it.
	SmallShop Fleet = "small-shop"
	// LargeShop is the Shop with over 600 operations. Two million of its spans have over 100,000 users, and
	// more distinct statements.
	LargeShop Fleet = "large-shop"
)

// Fleets lists the fleets of clew load.
var Fleets = []Fleet{Shop, LargeShop, Mesh}

func (f Fleet) topology() *topology {
	switch f {
	case Mesh:
		return newMesh()
	case SmallShop:
		return newSmallShop()
	case LargeShop:
		return newLargeShop()
	}
	return newShop()
}

// users returns the distribution of users for Config.Users.
func (f Fleet) users(n int) *zipf {
	if f == LargeShop {
		return newZipf(8*n, 0.7)
	}
	return newZipf(n, 1)
}

// MeanTrace returns the approximate mean number of spans per trace, without cron jobs.
func (f Fleet) MeanTrace() float64 {
	if f != Mesh && f != LargeShop {
		return MeanTrace
	}
	var spans, weights float64
	for _, r := range f.topology().roots {
		spans, weights = spans+r.weight*r.op.usualSpans, weights+r.weight
	}
	return spans / weights
}

// With Config.Regions, the nodes are spread over four regions, and a trace stays in the region where it
// began.
var (
	regionNames = []string{"eu-west-1", "eu-central-1", "us-east-1", "ap-south-1"}
	regionOf    = [nodeCount]uint8{0, 0, 0, 0, 1, 1, 2, 2, 3, 3}
	nodesOf     = [][]int32{{0, 1, 2, 3}, {4, 5}, {6, 7}, {8, 9}}
)

// Regions returns the values of cloud.region.
func Regions() []string { return slices.Clone(regionNames) }

// PodName returns the k8s.pod.name of one of a service's initial pods. number is as in Fault.Pod. With
// Config.PodLifetime, pods have other names.
func (g *Generator) PodName(name string, number int) string {
	i := slices.IndexFunc(g.top.services, func(s service) bool { return s.name == name })
	return g.pods[i*podsPerService+number-1].name
}

// successor is a pod of a new version that replaces another pod for a period.
type successor struct {
	period
	pod int32
}

// rolloutOrder is the order in which nodes get a new version. It reaches all regions early.
var rolloutOrder = [nodeCount]int32{0, 4, 6, 8, 2, 1, 5, 7, 3, 9}

// rolloutSeed gives new pods their own random stream, independent of the traffic.
const rolloutSeed = 0x726f6c6c6f757421

// rollOut makes the pods of a fault's version, if the service does not have it yet.
func (g *Generator) rollOut(service int32, f *Fault) {
	if f.Version == "" || slices.ContainsFunc(g.pods, func(p pod) bool { return p.service == service && p.version == f.Version }) {
		return
	}
	rnd := newRandom(g.cfg.Seed ^ rolloutSeed + uint64(len(g.pods)))
	replicaSet, left := appendHex(nil, rnd.uint64(), 9), cmp.Or(f.Pods, podsPerService/2)
	for _, node := range rolloutOrder {
		if left == 0 || !f.allows(node) {
			continue
		}
		left--
		g.pods = append(g.pods, newPod(g.top.services, service, node, f.Version, replicaSet, true, &rnd))
		first := &g.pods[service*podsPerService+node]
		first.successors = append(first.successors, successor{periodOf(f), int32(len(g.pods) - 1)})
	}
}

// podFor chooses the pod of a service that another pod calls.
func (g *Generator) podFor(caller, service int32, at uint64) int32 {
	if !g.cfg.Regions {
		return g.podOn(service, int32(g.rnd.below(podsPerService)), at)
	}
	nodes := nodesOf[regionOf[g.pods[caller].node]]
	return g.podOn(service, nodes[g.rnd.below(uint32(len(nodes)))], at)
}

// podOn returns a service's pod on a node at a given time. If several are active, it returns the newest.
func (g *Generator) podOn(service, node int32, at uint64) int32 {
	pod, since := service*podsPerService+node, uint64(0)
	for _, s := range g.pods[pod].successors {
		if s.has(at) && s.from >= since {
			pod, since = s.pod, s.from
		}
	}
	return pod
}
