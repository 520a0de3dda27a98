package findings

import (
	"slices"

	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/frontend/incidents/conditions/changes"
	"github.com/clewtrace/clew/frontend/incidents/conditions/tally"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
)

// While a database is down or its pool is exhausted, no query is sent, so its edge shows nothing. Each stage of the
// calls to a database or a cache is therefore a subject of that dependency too. The stages of other calls are within
// the spans of those calls.

// callStageOf returns the identity of the subject that a series of operations belongs to as a stage.
func (fl *fleet) callStageOf(k *rollups.Key) (id identity, ok bool) {
	id = fl.operationOf(k)
	id.dependency = fl.stagePeers[traffic.SourceOf(k)]
	return id, isStore(id.dependency) && k.Operation != rollups.OtherOperations && id.apart == ""
}

// addCallStages adds the subjects of stages, and tells the other subjects of dependencies which spans are no calls.
func (fl *fleet) addCallStages(operations, edges []rollups.Series) {
	fl.stagePeers = traffic.PeersOfStages(operations, edges)
	fl.onlyCallStages = map[identity]bool{}
	if !slices.ContainsFunc(operations, func(s rollups.Series) bool { return s.Stage != derived.NoStage }) {
		return
	}
	keys := fl.namespaces.KeysByService(operations)
	clientCalls := map[traffic.Service]string{}
	for service, list := range keys {
		clientCalls[service] = traffic.ClientCalls(list)
	}
	for _, sv := range fl.ordered {
		for _, s := range sv.peers {
			s.clientCalls = clientCalls[s.service]
		}
	}
	var added []*subject
	for i := range operations {
		series := &operations[i]
		operation := fl.operationOf(&series.Key)
		only, seen := fl.onlyCallStages[operation]
		fl.onlyCallStages[operation] = (only || !seen) && series.Stage != derived.NoStage
		id, ok := fl.callStageOf(&series.Key)
		if !ok {
			fl.addInnerCallStage(id, series)
			continue
		}
		s := fl.find(id, plain)
		if s == nil {
			s = &subject{identity: id, callStage: series.Stage, address: id.dependency.Name}
			fl.addPeer(s)
			added = append(added, s)
		}
		s.addSpans(series)
	}
	for _, s := range added {
		s.peerFilter = traffic.StageCondition(keys[s.service], func(k *rollups.Key) bool {
			id, _ := fl.callStageOf(k)
			return id == s.identity
		})
		caller := nodeOf(s.service)
		fl.calls[caller] = append(fl.calls[caller], call{to: s.dependency, points: s.points})
	}
}

// addInnerCallStage keeps a series in which an HTTP client gets its connections. It ignores any other.
func (fl *fleet) addInnerCallStage(id identity, series *rollups.Series) {
	if series.Stage == derived.NoStage || series.Stage == derived.Part || id.apart != "" || isStore(series.Server) {
		return
	}
	if callee, ok := fl.serviceAt(id.dependency, series.Namespace); ok {
		id.dependency = callee
	}
	sv := fl.service(id.service)
	sv.innerCallStages = append(sv.innerCallStages, &subject{identity: id, callStage: series.Stage, points: series.Points})
}

func isStore(n rollups.Node) bool { return n.Kind == rollups.Database || n.Kind == rollups.Cache }

// isCallStage reports whether the spans of a subject only prepare calls.
func (fl *fleet) isCallStage(s *subject) bool {
	return s.callStage != derived.NoStage || fl.onlyCallStages[s.identity]
}

// connects reports whether a subject is the wait for a connection to its dependency.
func (s *subject) connects() bool {
	return s.callStage != derived.NoStage && s.callStage != derived.Part
}

// failedCall returns the failed call for which a stage tried to connect, or else the span itself. Some libraries
// record the stage below the call, and others beside it. Needed by TestRefusedConnectionIsTheCallees.
func (s *span) failedCall() *span {
	isFailedCall := func(o *span) bool { return o.kind == kindClient && !o.isCallStage && o.wentWrong() }
	for stage := s; stage.isCallStage && stage.awaited; stage = stage.parent {
		if isFailedCall(stage.parent) {
			return stage.parent
		}
		for _, o := range stage.parent.children {
			if isFailedCall(o) && o.start <= stage.start && stage.start <= o.end() {
				return o
			}
		}
	}
	return s
}

// markPoolWaits blames a service for the waits for its own pool, unless the database keeps the connections busy or
// hands out no new ones. What else is slower in its calls to that database becomes a symptom.
// Needed by TestBlameForConnections.
func (fl *fleet) markPoolWaits(conditions []*linked) {
	for _, e := range conditions {
		if e.callStage != derived.PoolWait {
			fl.markInnerPoolWait(e, conditions)
			continue
		}
		alongside := slices.DeleteFunc(slices.Clone(conditions), func(o *linked) bool {
			return o.dependency != e.dependency || o.callStage == derived.PoolWait || o.isCount() || !o.overlaps(e.condition)
		})
		e.ownPool = fl.answersAsUsual(e) && !slices.ContainsFunc(alongside, func(o *linked) bool { return fl.explainsWait(o, e) })
		for _, o := range alongside {
			if e.ownPool && o.service == e.service && o.what() == Slow && o.cause == nil && o.beginsWith(e.condition) && e.root() != o {
				o.cause = e
			}
		}
	}
}

// markInnerPoolWait is markPoolWaits for an HTTP client, whose wait for its pool makes the calls themselves slow.
// Needed by TestPoolOfAnHTTPClient.
func (fl *fleet) markInnerPoolWait(e *linked, all []*linked) {
	waited := fl.innerPoolWait(e.condition)
	if waited == 0 {
		return
	}
	added := fl.addedTime(e.subject, e.condition)
	if fl.canDrain(e.condition, &e.during, e.during.Seconds-added, added-waited) {
		return
	}
	// Traces show only that the service waits for something that it calls.
	e.ownPool = true
	e.cause = nil
	e.wait = nil
	for _, o := range all {
		if v := o.verdict; o.cause == nil && !o.ownPool && v != nil && v.service == e.service && v.at.isCallStage && o.overlaps(e.condition) {
			o.cause = e
		}
	}
}

// innerPoolWait returns the seconds that the slow calls of a condition have lost in the pool of their HTTP client. It is 0
// unless those are most of what the calls have lost. The time to open connections does not count.
func (fl *fleet) innerPoolWait(e *condition) (waited float64) {
	if e.what() != Slow || e.role != answered && e.dependency.Kind != rollups.External {
		return 0
	}
	for _, s := range fl.service(e.service).innerCallStages {
		switch {
		case s.callStage != derived.PoolWait: // it may name the peer by its address
			waited -= max(fl.addedTime(s, e), 0)
		case s.dependency == e.dependency || s.dependency.Name == "":
			waited += fl.addedTime(s, e)
		}
	}
	// A wait far beyond what these calls have lost is that of others.
	if added := fl.addedTime(e.subject, e); waited <= majority*added || waited > (1+minRelevantShare)*added {
		return 0
	}
	return waited
}

// explainsWait reports whether a condition of a database matters more than the wait for a pool of connections to it.
// Needed by TestBlameForConnections.
func (fl *fleet) explainsWait(o, pool *linked) bool {
	added := fl.addedTime(o.subject, pool.condition)
	waited := fl.addedTime(pool.subject, pool.condition)
	if o.connects() {
		return o.what() == Errors || o.isStriking() && (added >= minExplained*waited || o.ownHarm().delay() >= annoying)
	}
	return o.what() == Slow && pool.what() == Slow && o.service == pool.service && added > waited
}

// addedTime returns the seconds that the calls of a subject have lost in the time of a condition.
func (fl *fleet) addedTime(s *subject, e *condition) float64 {
	return fl.excessIn(s.points, e, tally.Time)
}

// answersAsUsual reports whether the database of a pool answers queries during a condition, and is at most a little
// slower for those of the pool's service.
func (fl *fleet) answersAsUsual(e *linked) bool {
	answers := false
	for _, s := range fl.callsTo(e.dependency, derived.NoStage) {
		if s.service == e.service && fl.holdsConnections(s, e.condition) {
			return false
		}
		inner := fl.sumOf(s.points, e.isWithin)
		answers = answers || inner.Calls > 2*inner.Bad[tally.Failed]
	}
	return answers || e.during.Share(tally.Failed) < changes.LargeErrorShare && e.what() == Slow
}

// holdsConnections reports whether some queries fail, or are slow enough to explain the wait for their pool.
// Needed by TestLockThatDrainsThePool and TestSlowQueriesAfterAFullPool.
func (fl *fleet) holdsConnections(queries *subject, pool *condition) bool {
	if !pool.ongoing && pool.to-pool.from >= changes.LastingSteps { // what begins in its last step is the next fault
		pool = fl.stretchOf(pool, pool.from, pool.to-1, pool.cuts)
	}
	steps := fl.line.tallies(nil, queries.points)
	during := tally.Sum(steps[pool.from:pool.to])
	usual := tally.SumAt(steps, pool.baselineSteps)
	added := during.Excess(&usual, tally.Time)
	expected := during.Seconds - added
	switch {
	case during.Share(tally.Failed)-usual.Share(tally.Failed) >= changes.LargeErrorShare:
		return true
	case during.Seconds <= strikingFactor*expected:
		return false
	case added >= fl.addedTime(pool.subject, pool), usual.ExceededBy(stalled, &during.Sample, during.Bad[stalled]) >= changes.Hint.Evidence:
		return true
	}
	return fl.canDrain(pool, &during, expected, added)
}

// canDrain reports whether some calls in the time of a condition have become slow enough to drain their pool. They were
// expected to use their connections for some seconds in all, and have added others.
func (fl *fleet) canDrain(e *condition, during *tally.Calls, expected, added float64) bool {
	drained := added / (float64(e.to-e.from) * fl.line.seconds())
	return expected+added >= drainingFactor*expected && (drained >= minDrained || added >= annoying*during.Calls)
}
