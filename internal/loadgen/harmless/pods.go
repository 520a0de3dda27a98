package harmless

import (
	"slices"
	"time"

	"github.com/clewtrace/clew/storage/semconv"
)

// A process counts as down during a silence that is longer than minOutage, and than outageGaps of its mean gaps between
// traces. Chance makes such a silence next to never.
const (
	minOutage  = 30 * time.Second
	outageGaps = 20
)

// forever is after the end of all traffic.
var forever = time.Date(9999, 1, 1, 0, 0, 0, 0, time.UTC)

// A pod exists from born until gone, and gets requests from ready on.
type pod struct {
	process           *process
	born, ready, gone time.Time
}

func (p *pod) isReady(at time.Time) bool { return !at.Before(p.ready) && at.Before(p.gone) }

// A replica is the pods that share the requests of one original process, which is the first of them:
//
//	            rollout          scale in    scale out
//	original  ━━━━━━━━━━━
//	twin      ━━━━━━━━━━━
//	successor        ┄┄┄┄━━━━━━━━━━━━━━━━━━━━━━━━━━━━━━━━━━━     ┄ not ready
//	twin             ┄┄┄┄━━━━━━━━━━━━
//	twin                                        ┄┄┄┄━━━━━━━━     ━ ready
type replica struct {
	pods []pod
	// own is when the process was heard from, and ofVersion when any with its version was. The second has more
	// traces, so it shows a shorter outage.
	own, ofVersion presence
}

// newReplicas plans the life of a service. The rollout brings a new version, unless the service has several or none: a
// release that is in the traffic must stay as it is.
func newReplicas(t *traffic, spans []*span, d dice) []*replica {
	rollout := d.moment(t, 0.4, 0.5)
	scaleIn := d.moment(t, 0.7, 0.75)
	scaleOut := d.moment(t, 0.85, 0.9)
	warmUp := min(d.between(30*time.Second, time.Minute), t.length()/12)

	versions := map[string]presence{}
	for _, ofVersion := range groupBy(spans, func(s *span) string { return s.process.version() }) {
		versions[ofVersion[0].process.version()] = newPresence(t, ofVersion)
	}
	var replicas []*replica
	processes := groupBy(spans, func(s *span) *process { return s.process })
	for i, own := range processes {
		old := own[0].process
		next := old.clone()
		if len(versions) == 1 {
			next.replace(semconv.ServiceVersion, old.version()+"-2")
		}
		born := rollout.Add(t.length() / 10 * time.Duration(i) / time.Duration(len(processes)))
		ready := born.Add(warmUp)
		replicas = append(replicas, &replica{
			own:       newPresence(t, own),
			ofVersion: versions[old.version()],
			pods: []pod{
				{process: old, gone: ready},
				{process: old.replica(d), gone: ready},
				{next.replica(d), born, ready, forever},
				{next.replica(d), born, ready, scaleIn},
				{next.replica(d), scaleOut, scaleOut.Add(warmUp), forever},
			},
		})
	}
	return replicas
}

func (r *replica) isUp(at time.Time) bool { return r.own.covers(at) && r.ofVersion.covers(at) }

func (r *replica) podFor(w work, d dice) *process {
	ready := slices.DeleteFunc(slices.Clone(r.pods), func(p pod) bool { return !p.isReady(w.start) })
	return ready[d.ofTrace(w.trace).IntN(len(ready))].process
}

// presence says when the senders of some spans were running.
type presence struct {
	// heard is sorted, and includes the start and the end of the traffic.
	heard      []time.Time
	maxSilence time.Duration
}

func newPresence(t *traffic, spans []*span) presence {
	var heard []time.Time
	for _, trace := range groupBy(spans, (*span).TraceID) {
		heard = append(heard, trace[0].start())
	}
	slices.SortFunc(heard, time.Time.Compare)
	meanGap := t.length()
	if n := len(heard); n > 1 {
		meanGap = heard[n-1].Sub(heard[0]) / time.Duration(n-1)
	}
	heard = append(heard, t.start, t.end)
	slices.SortFunc(heard, time.Time.Compare)
	return presence{heard, max(minOutage, outageGaps*meanGap)}
}

// covers takes a time within the traffic.
func (p presence) covers(at time.Time) bool {
	next, found := slices.BinarySearchFunc(p.heard, at, time.Time.Compare)
	return found || p.heard[next].Sub(p.heard[next-1]) <= p.maxSilence
}
