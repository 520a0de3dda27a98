package findings

import (
	"cmp"
	"context"
	"slices"
	"strconv"

	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/frontend/incidents/conditions/changes"
	"github.com/clewtrace/clew/frontend/incidents/conditions/tally"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
)

// A server that refuses a call has not failed, but its user has. Rollups of operations have the codes.

// reply is how some calls end that have not failed. The code is 0 for a dependency, because edges have none.
type reply struct {
	outcome derived.Outcome
	code    derived.Code
}

func (r reply) isStatus() bool { return r.outcome != "" }

// codeText returns the number of a code, or "" for none.
func codeText(c derived.Code) string {
	if c == 0 {
		return ""
	}
	return strconv.Itoa(int(c))
}

// codedSeries is a series of operations whose spans have one code.
type codedSeries struct {
	*rollups.Series
	reply
}

// isNotable reports whether calls are refused or redirected. A client that leaves misses nothing but time.
func (r reply) isNotable() bool {
	return r.outcome == derived.OutcomeRefused || r.outcome == derived.OutcomeOK && r.code.IsRedirect()
}

// codedFrom returns the first step in which to examine the series with notable codes. It is among the last most steps.
func (fl *fleet) codedFrom(most int) int { return max(fl.line.steps-most, fl.codesFrom) }

// withStatuses adds the conditions in which an operation answers with a status code more often than before, in calls that
// do not count as failed. It drops the falls of calls that match no route.
func (f *finder) withStatuses(ctx context.Context, fl *fleet, conditions []*condition) []*condition {
	var found []*condition
	subjects, catchAlls := fl.statusSubjects(fl.coded, fl.codedFrom(fl.stepsToExamine()))
	var d changes.Detector
	var steps []tally.Calls
	for _, s := range subjects {
		steps = fl.line.tallies(steps, s.points)
		for _, e := range asStatus(s.conditions(&d, Errors, steps, changes.ThresholdFor(fl.size))) {
			rise := e.during.Share(tally.Failed) - e.usual.Share(tally.Failed)
			if rise >= changes.LargeErrorShare || rise >= minStatusShare && !s.code.IsRedirect() {
				found = append(found, e)
			}
		}
	}
	f.markStrays(ctx, fl, found)
	f.noteFailure(ctx, ctx.Err(), LackCheckFailed, "status codes were not checked")
	conditions = slices.DeleteFunc(conditions, func(e *condition) bool { return catchAlls[e.subject] && e.isFall() })
	return append(conditions, found...)
}

func asStatus(conditions []*condition) []*condition {
	for _, e := range conditions {
		e.as = Status
	}
	return conditions
}

// refusedCalls returns the refused calls of some edges, which are grouped by facts, as errors without durations.
func (fl *fleet) refusedCalls(edges []rollups.Series) map[identity][]rollups.Point {
	refused := map[identity][]rollups.Point{}
	for i := range edges {
		e := &edges[i]
		if !e.Facts.Has(derived.Refused) || e.Role != derived.RoleRequest || e.Server.Kind == rollups.Service {
			continue
		}
		id := fl.edgeOf(&e.Key)
		for _, p := range e.Points {
			refused[id] = append(refused[id], rollups.Point{Minute: p.Minute, Errors: p.Calls - p.Errors, ExtrapolatedErrors: p.Extrapolated - p.ExtrapolatedErrors})
		}
	}
	return refused
}

// addRefusals adds a subject for each dependency that refuses calls. A service shows its refusals in its own operations.
// Needed by TestOutcomes.
func (fl *fleet) addRefusals(refused map[identity][]rollups.Point) {
	for _, peer := range slices.Clone(fl.subjects) {
		if refused[peer.identity] == nil {
			continue
		}
		s := *peer
		s.outcome = derived.OutcomeRefused
		s.points = fl.withoutErrors(peer.points, 0)
		for _, p := range refused[peer.identity] {
			at, _ := slices.BinarySearchFunc(s.points, p.Minute, func(o rollups.Point, m rollups.Minute) int { return cmp.Compare(o.Minute, m) })
			s.points[at].Add(&p)
		}
		peer.refusals = &s
		fl.subjects = append(fl.subjects, &s)
	}
}

// statusCode returns Finding.StatusCode. For a dependency it is the one that most sampled calls have, if any.
func (e *traced) statusCode() string {
	if e.code != 0 || !e.isStatus() {
		return codeText(e.code)
	}
	return ofMost(slices.Concat(e.sampled, e.origins), func(s *span) string { return codeText(s.code) })
}

// statusSubjects returns a subject for each operation and notable code. Its errors are the calls with that code.
// catchAlls has the operations whose calls match no route. Nobody misses such calls.
func (fl *fleet) statusSubjects(series []codedSeries, from int) (subjects []*subject, catchAlls map[*subject]bool) {
	catchAlls = map[*subject]bool{}
	type key struct {
		identity
		reply
	}
	known := map[key]*subject{}
	for _, s := range series {
		k := key{fl.operationOf(&s.Key), s.reply}
		if fl.operation(k.identity) == nil { // those with a notable code may be too few to be folded
			k.operation = rollups.OtherOperations
		}
		operation := fl.find(k.identity, plain)
		if operation == nil || k.apart != "" {
			continue
		}
		if s.code.IsNotFound() && fl.isCatchAll(operation, s.Series, from) {
			catchAlls[operation] = true
			operation = fl.allEntries(k.service)
			k.identity = operation.identity
		}
		for _, p := range s.Points {
			if p.Errors >= p.Calls || fl.line.stepOf(p.Minute) < from {
				continue
			}
			if known[k] == nil {
				known[k] = operation.alike(from)
				known[k].role = operation.role
				known[k].reply = k.reply
				known[k].points = fl.withoutErrors(operation.points, from)
				subjects = append(subjects, known[k])
			}
			if at := slices.IndexFunc(known[k].points, func(o rollups.Point) bool { return o.Minute == p.Minute }); at >= 0 {
				known[k].points[at].Errors += p.Calls - p.Errors
				known[k].points[at].ExtrapolatedErrors += p.Extrapolated - p.ExtrapolatedErrors
			}
		}
	}
	return subjects, catchAlls
}

// isCatchAll reports whether an operation has hardly any calls but the refused ones, from a step on. Frameworks give
// one name to the calls that match no route. Their share only shows among all calls of the service.
// Needed by TestStraysAndBrokenRoutes.
func (fl *fleet) isCatchAll(operation *subject, refused *rollups.Series, from int) bool {
	isExamined := func(step int) bool { return step >= from }
	all := fl.sumOf(operation.points, isExamined)
	unknown := fl.sumOf(refused.Points, isExamined).Calls
	return operation.entry && !operation.wrapper && all.Calls-unknown < min(unknown, changes.MinBaselineCalls)
}

// allEntries returns a subject with the calls of all entry operations of a service.
func (fl *fleet) allEntries(name traffic.Service) *subject {
	all := *fl.services[name].whole
	all.entry = true
	all.only = fl.profile(name).Condition(derived.RoleRequest)
	var points [][]rollups.Point
	for _, s := range fl.services[name].entries() {
		points = append(points, s.points)
	}
	all.points = slices.Concat(points...)
	return &all
}

// withoutErrors returns one point for each step from a step on that has calls, in which none has failed.
func (fl *fleet) withoutErrors(points []rollups.Point, from int) []rollups.Point {
	steps := make([]rollups.Point, fl.line.steps-from)
	for i := range points {
		if step := fl.line.stepOf(points[i].Minute); step >= from {
			p := &steps[step-from]
			p.Add(&points[i])
			p.Minute, p.Errors, p.ExtrapolatedErrors = points[i].Minute, 0, 0
		}
	}
	return slices.DeleteFunc(steps, func(p rollups.Point) bool { return p.Calls == 0 })
}
