package findings

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/analysis/traffic"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
)

// A server that answers 401 or 404 has not failed, by OpenTelemetry's conventions, but its users have. Rollups do
// not have status codes, so they are read from spans, within the limits for parts.

// minStatusShare is how much the share of a status code must rise.
const minStatusShare = 0.05

// successes are the commonest of the codes that are not notable. Nearly all spans have one of them, or none.
var successes = []string{"200", "201", "202", "204", "304", "0", "OK"}

// statusRequest returns a request for the status codes of spans, from a step on.
func (l *timeline) statusRequest(by rollups.Fields, from int) *rollups.Request {
	r := l.request(rollups.Operations, by, from)
	r.Durations, r.Narrow, r.Ordinary = false, true, successes
	for _, key := range traffic.StatusKeys {
		r.Attributes = append(r.Attributes, storage.Field{Of: storage.OfSpan, Key: key})
	}
	return r
}

// statusEpisodes returns the episodes in which an operation answers with a status code more often than before,
// in calls that do not count as failed.
func (f *finder) statusEpisodes(ctx context.Context, fl *fleet) (found []*episode, err error) {
	from := fl.firstExamined()
	if fl.line.steps-from <= minBaselineSteps {
		f.Lacks.Add(NewLack(LackCoarse, "status codes were not checked").Because(tooManySpans(minBaselineSteps + 1)))
		return nil, nil
	}
	series, err := f.minutes(ctx, fl.reader, fl.line.statusRequest(byOperation, from))
	if err != nil {
		return nil, err
	}
	subjects := fl.statusSubjects(series, from)
	var d detector
	var steps []tally
	for _, s := range subjects {
		steps = fl.line.tallies(steps, s.points)
		for _, e := range d.whole(s, Errors, steps, thresholdFor(fl.size)) {
			rise := e.during.share(failed) - e.usual.share(failed)
			if e.as = Status; rise >= largeErrorShare || rise >= minStatusShare && !traffic.IsRedirect(s.code.value) {
				found = append(found, e)
			}
		}
	}
	f.markStrays(ctx, fl, found)
	return found, ctx.Err()
}

// statusSubjects returns a subject for each operation and notable code. Its errors are the calls with that code.
func (fl *fleet) statusSubjects(series []rollups.Series, from int) (subjects []*subject) {
	type key struct {
		identity
		code part
	}
	known := map[key]*subject{}
	for i := range series {
		s := &series[i]
		values := s.AttributeValues()
		at := slices.IndexFunc(values, func(v string) bool { return v != "" })
		if at < 0 || !traffic.IsNotableStatus(values[at]) || !isAnalyzed(s.Kind) || apartOf(&s.Key) != "" {
			continue
		}
		k := key{fl.operationOf(&s.Key), part{traffic.StatusKeys[at], values[at]}}
		if fl.operation(k.identity) == nil { // those with a notable code may be too few to be folded
			k.operation = rollups.OtherOperations
		}
		operation := fl.operation(k.identity)
		if operation != nil && slices.Contains(unknownCodes, k.code.value) && fl.isCatchAll(operation, s, from) {
			operation.catchAll = true
			operation = fl.allEntries(k.service)
			k.identity = operation.identity
		}
		for _, p := range s.Points {
			if p.Errors >= p.Calls || operation == nil {
				continue
			}
			if known[k] == nil {
				known[k] = operation.alike(from)
				known[k].role = operation.role
				known[k].code = k.code
				known[k].points = fl.withoutErrors(operation.points, from)
				subjects = append(subjects, known[k])
			}
			if at := slices.IndexFunc(known[k].points, func(o rollups.Point) bool { return o.Minute == p.Minute }); at >= 0 {
				known[k].points[at].Errors += p.Calls - p.Errors
				known[k].points[at].ExtrapolatedErrors += p.Extrapolated - p.ExtrapolatedErrors
			}
		}
	}
	return subjects
}

// isCatchAll reports whether an operation has hardly any calls but the refused ones, from a step on. Frameworks give
// one name to the calls that match no route. Their share only shows among all calls of the service.
func (fl *fleet) isCatchAll(operation *subject, refused *rollups.Series, from int) bool {
	all := fl.sumOf(operation.points, func(step int) bool { return step >= from })
	unknown := refused.Total().Calls
	return operation.entry && !operation.wrapper && all.Calls-unknown < min(unknown, minBaselineCalls)
}

// allEntries returns a subject with the calls of all entry operations of a service.
func (fl *fleet) allEntries(name traffic.Service) *subject {
	all := *fl.services[name].whole
	all.entry = true
	all.points = nil
	for _, s := range fl.services[name].operations {
		if s.entry && !s.wrapper {
			all.points = append(all.points, s.points...)
		}
	}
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
