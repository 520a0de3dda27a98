package rollout

import (
	"slices"
	"time"

	"github.com/clewtrace/clew/gateway/kube"
)

// member is an ingester that a StatefulSet should run.
type member struct {
	name string
	set  *kube.StatefulSet
	pod  *kube.Pod // nil if it does not exist
}

func (m *member) ready() bool { return m.pod != nil && m.pod.Ready() }
func (m *member) updated() bool {
	return m.pod != nil && m.pod.Revision() == m.set.Status.UpdateRevision
}
func (m *member) outdated() bool { return m.pod != nil && !m.updated() }

// promoted reports whether Kubernetes would create the pod from the newest revision.
func (m *member) promoted() bool { return m.set.Status.CurrentRevision == m.set.Status.UpdateRevision }

// failed reports whether the pod is outdated and not ready, and nobody has deleted it yet. A pod of an
// outdated revision also fails by being absent, because a quota or an admission rule may refuse it.
func (m *member) failed() bool {
	if m.pod == nil {
		return !m.promoted()
	}
	return m.outdated() && !m.ready() && !m.pod.Metadata.Terminating()
}

// fleet is a snapshot of the ingesters.
type fleet struct {
	began   time.Time   // of this rollout, or later
	zones   [][]*member // each with its highest ordinal first, the order in which Kubernetes updates
	members []*member   // of all zones
	leaving []string    // pods that were scaled away, or whose zone was removed, and still run
}

func newFleet(sets []*kube.StatefulSet, pods []*kube.Pod, began time.Time) *fleet {
	f := &fleet{began: began}
	unclaimed := map[string]*kube.Pod{}
	for _, p := range pods {
		unclaimed[p.Metadata.Name] = p
	}
	for _, set := range sets {
		var zone []*member
		for _, name := range slices.Backward(set.PodNames()) {
			zone = append(zone, &member{name, set, unclaimed[name]})
			delete(unclaimed, name)
		}
		f.zones = append(f.zones, zone)
		f.members = append(f.members, zone...)
	}
	for name, p := range unclaimed {
		scaledAway := slices.ContainsFunc(sets, func(set *kube.StatefulSet) bool { return set.Metadata.Name == kube.SetOf(name) })
		if scaledAway || p.Metadata.Terminating() {
			f.leaving = append(f.leaving, name)
		}
	}
	slices.Sort(f.leaving)
	return f
}

// firstDown says why no ready pod may be deleted now, or returns "".
func (f *fleet) firstDown() string {
	for _, m := range f.members {
		if !m.ready() {
			return m.name + " is not ready"
		}
	}
	if len(f.leaving) > 0 {
		return f.leaving[0] + " is leaving"
	}
	return ""
}

// nextOutdated returns the pod whose turn is next, or nil. A zone that has been begun is finished first.
func (f *fleet) nextOutdated() *member {
	var first *member
	for _, zone := range f.zones {
		i := slices.IndexFunc(zone, (*member).outdated)
		if i < 0 {
			continue
		}
		if zone[i].promoted() || slices.ContainsFunc(zone, (*member).updated) {
			return zone[i]
		}
		if first == nil {
			first = zone[i]
		}
	}
	return first
}

// nextFailed returns a failed pod that may be replaced out of turn, or nil. This is how a rollback recovers.
func (f *fleet) nextFailed() *member {
	for _, m := range f.members {
		if m.failed() && !slices.ContainsFunc(f.members, func(other *member) bool { return f.holdsBack(other, m) }) {
			return m
		}
	}
	return nil
}

// holdsBack reports whether other forbids replacing a failed pod. The failed pod may recover by itself, so it
// must not get a revision that another pod is still trying, or has failed with.
func (f *fleet) holdsBack(other, failed *member) bool {
	if other.ready() || other.failed() {
		return false
	}
	// A pod that was lost during a halt is not the one that a rollback is for. It only needs time to start.
	if failed.pod == nil || failed.pod.Metadata.CreationTimestamp.After(f.began) {
		return true
	}
	// A pod that predates the failed one is down for a reason of its own, if its revision works in a whole
	// zone. It must not block a rollback.
	unrelated := other.updated() && other.pod.Metadata.CreationTimestamp.Before(failed.pod.Metadata.CreationTimestamp)
	return !unrelated || !slices.ContainsFunc(f.zones, finished)
}

func finished(zone []*member) bool {
	return len(zone) > 0 && !slices.ContainsFunc(zone, func(m *member) bool { return !m.updated() || !m.ready() })
}
