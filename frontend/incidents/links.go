package incidents

import (
	"cmp"
	"slices"

	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/storage/rollups"
)

// Calls leave an environment if its services lack the spans of minLeavingCalls of them, and of minLeavingShare.
const (
	minLeavingCalls = 10
	minLeavingShare = 0.01
)

// link says that one home calls another, or sends messages to it.
type link struct{ caller, callee deployment }

func (k link) compare(o link) int {
	return cmp.Or(k.caller.compare(o.caller), k.callee.compare(o.callee))
}

// findLinks reads the service graph of all environments. An edge has only the environment of its caller, so the
// numbers of calls must tell which deployment has answered.
func (l *layout) findLinks(edges []rollups.Series) {
	edges = slices.DeleteFunc(edges, func(e rollups.Series) bool { return !rollups.IsOneEnvironment(e.Environment) })
	deployments := l.recent.byService()
	l.balance(edges)
	// Replicas that lack the attribute belong to the environment whose calls they answer.
	for service, all := range deployments {
		bare := deployment{"", service}
		if at := slices.IndexFunc(all, l.sendsElsewhere); at >= 0 && l.servesOthers(bare) {
			l.join(bare, all[at])
		}
	}
	l.balance(edges)

	producers := map[string]map[deployment]float64{}
	consumers := map[string][]deployment{}
	var leaving []*rollups.Series
	for i := range edges {
		e := &edges[i]
		caller := deployment{e.Environment, e.Client.Name}
		callee := deployment{e.Environment, e.Server.Name}
		switch {
		case e.Client.Kind == rollups.Queue && e.Server.Kind == rollups.Service:
			consumers[e.Client.Name] = append(consumers[e.Client.Name], callee)
		case e.Client.Kind != rollups.Service:
		case e.Server.Kind == rollups.Queue:
			if producers[e.Server.Name] == nil {
				producers[e.Server.Name] = map[deployment]float64{}
			}
			producers[e.Server.Name][caller] += e.Total().Calls
		case e.Server.Kind != rollups.Service:
		case l.recent.calls[callee] == nil:
			leaving = append(leaving, e)
		default:
			l.link(caller, callee, e.Total().Calls)
			if l.sendsElsewhere(l.home(callee)) {
				leaving = append(leaving, e)
			}
		}
	}
	for _, e := range leaving {
		l.linkLeaving(e, deployments[e.Server.Name])
	}
	for queue, all := range producers {
		l.linkQueue(all, consumers[queue])
	}
}

// balance sets received and sent.
func (l *layout) balance(edges []rollups.Series) {
	l.received = map[deployment]float64{}
	l.sent = map[deployment]float64{}
	for of, calls := range l.recent.calls {
		l.received[l.home(of)] += calls.total()
	}
	for i := range edges {
		if e := &edges[i]; e.Server.Kind == rollups.Service {
			l.sent[l.home(deployment{e.Environment, e.Server.Name})] += e.Total().Calls
		}
	}
}

// sendsElsewhere reports whether other environments answer some or all of the calls that an environment makes to a service.
func (l *layout) sendsElsewhere(of deployment) bool {
	return l.sent[of]-l.received[of] >= max(minLeavingCalls, minLeavingShare*l.received[of])
}

// servesOthers reports whether most calls to a deployment come from other environments.
func (l *layout) servesOthers(of deployment) bool { return 2*l.sent[of] < l.received[of] }

func (l *layout) link(caller, callee deployment, calls float64) {
	l.links[link{l.home(caller), l.home(callee)}] += calls
}

// linkLeaving links an edge to the deployments in other environments that answer its calls. all has those of its callee.
func (l *layout) linkLeaving(e *rollups.Series, all []deployment) {
	caller := l.home(deployment{e.Environment, e.Client.Name})
	local := l.home(deployment{e.Environment, e.Server.Name})
	surplus := map[deployment]float64{}
	var sum float64
	for _, of := range all {
		home := l.home(of)
		more := l.received[home] - l.sent[home]
		switch {
		case home == local || surplus[home] > 0:
		case l.links[link{caller, home}] > 0: // it called there before it moved
			l.link(caller, home, e.Total().Calls)
			return
		case more >= minLeavingCalls:
			surplus[home] = more
			sum += more
		}
	}
	for home, more := range surplus {
		l.link(caller, home, min(e.Total().Calls, l.sent[local]-l.received[local])*more/sum)
	}
}

// linkQueue links the producers of a queue to its consumers. Each environment has a queue of its own, unless it has
// only one of the two sides.
func (l *layout) linkQueue(producers map[deployment]float64, consumers []deployment) {
	isServed := map[deployment]bool{}
	for producer, calls := range producers {
		for _, consumer := range consumers {
			if producer.environment == consumer.environment {
				l.link(producer, consumer, calls)
				isServed[l.home(producer)] = true
				isServed[l.home(consumer)] = true
			}
		}
	}
	for producer, calls := range producers {
		for _, consumer := range consumers {
			if !isServed[l.home(producer)] && !isServed[l.home(consumer)] {
				l.link(producer, consumer, calls)
			}
		}
	}
}

// callersOf returns the sorted environments from which a home is called.
func (l *layout) callersOf(callee deployment) (names []string) {
	for k := range l.links {
		if k.callee == callee {
			names = append(names, k.caller.environment)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// stranger is a findings.Stranger of a view.
type stranger struct {
	findings.Stranger
	view *view
}

// meet adds what the traces of a view have shown, and reports whether that is news. The numbers of calls miss a
// crossing that is small, or that goes both ways, as when only some replicas of each service have moved.
func (l *layout) meet(s stranger) bool {
	v := s.view
	seen := deployment{s.Environment, s.Service}
	if l.recent.calls[seen] == nil || v.own[s.Caller] == nil {
		return false
	}
	local := l.home(deployment{v.name, s.Service})
	switch seen = l.home(seen); {
	case seen == local, l.sidecars.isUnplaced(local):
		return false
	case v.own[s.Service] == nil:
		l.link(deployment{v.name, s.Caller}, seen, 1)
	case byImportance(local.environment, seen.environment) < 0: // they are replicas of one service
		l.join(seen, local)
	default:
		l.join(local, seen)
	}
	links := l.links
	l.links = map[link]float64{}
	for k, calls := range links {
		l.link(k.caller, k.callee, calls)
	}
	return true
}
