package loadgen

import "time"

// With Config.PodLifetime, each element of Generator.pods is a replica: a place on a node that one pod after
// another fills. Addresses, versions and faults belong to the replica, so they outlast a restart.
//
// Spans are not generated in the order of their timestamps, so the pod is a pure function of the seed, the
// replica and the time. Time is divided into intervals of the mean lifetime, and a replica restarts once in
// each, at a random moment. A pod thus lives for up to twice the mean.

// Limits of Config.PodLifetime.
const (
	MinPodLifetime = time.Minute
	MaxPodLifetime = 365 * 24 * time.Hour
)

// restartSeed gives restarts their own random streams, so that a seed produces the same spans with or
// without them.
const restartSeed = 0x7265737461727421

type restarts struct {
	lifetime uint64 // ns
	regions  bool
	services []service
	replicas []replica // parallel to Generator.pods
}

type replica struct {
	first *pod // the pod as it is without restarts
	seed  uint64
	// recent caches pods by generation, modulo its length. A pod that is needed again after its eviction is
	// recreated with the same resource.
	recent [4]struct {
		generation uint64
		pod        *pod
	}
}

func newRestarts(cfg *Config, top *topology, pods []pod) *restarts {
	r := &restarts{lifetime: uint64(cfg.PodLifetime), regions: cfg.Regions, services: top.services}
	rnd := newRandom(cfg.Seed ^ restartSeed)
	for i := range pods {
		r.replicas = append(r.replicas, replica{first: &pods[i], seed: rnd.uint64()})
	}
	return r
}

// podAt returns the pod that fills a replica at a time. Callers pass the time at which a request entered the
// pod, so that a terminating pod finishes the requests that it has accepted.
func (r *restarts) podAt(index int32, at uint64) *pod {
	rep := &r.replicas[index]
	generation := at / r.lifetime
	if moment := newRandom(rep.seed + generation); at%r.lifetime >= moment.uint64()%r.lifetime {
		generation++
	}
	cached := &rep.recent[generation%uint64(len(rep.recent))]
	if cached.pod == nil || cached.generation != generation {
		cached.generation, cached.pod = generation, r.newPod(rep, generation)
	}
	return cached.pod
}

func (r *restarts) newPod(rep *replica, generation uint64) *pod {
	first := rep.first
	p := &pod{service: first.service, node: first.node, version: first.version, ip: first.ip, groups: make([]group, len(first.groups))}
	// Multiplying by an odd number permutes the suffixes, so a replica set uses all of them before it repeats
	// one.
	suffix := (generation*nodeCount + uint64(p.node) + uint64(p.service)<<15) * 0x9e375
	p.name = string(appendHex([]byte(first.name[:len(first.name)-podSuffixDigits]), suffix, podSuffixDigits))
	rnd := newRandom(^rep.seed + generation)
	uid := appendUUID(nil, rnd.uint64(), rnd.uint64())
	p.resource = p.encodeResource(&r.services[p.service], string(uid), r.regions, &rnd)
	return p
}
