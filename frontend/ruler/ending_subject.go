package ruler

import (
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/rollups/promnames"
	"github.com/clewtrace/clew/storage/rollups/spanfilter"
)

// Limits of one request for the calls of subjects.
const (
	maxSubjectSteps    = 120
	maxSubjectServices = 25
)

const (
	// minUsualSteps is how many steps with calls show the usual pauses of a name.
	minUsualSteps = 3
	// noWindow is longer than any pause.
	noWindow time.Duration = math.MaxInt64
)

// subject is the calls that an alert is about: those whose span name, operation or peer passes a test.
type subject struct {
	alert *alert
	// An empty service or environment stands for all. The service of a peer is its caller.
	service, environment string
	by                   rollups.Fields
	tests                []nameTest
	// operations are those of the rule, unless the alert has a label for its own.
	operations []nameTest
	// counted is the first minute that the rule counted when it last found the alert. proof is the first minute whose
	// calls show that the alert has not ended for lack of them, or 0 if the alert cannot wait for that.
	counted, proof rollups.Minute
}

// subjectOf returns a subject without tests for an alert that is about no service, operation or peer.
func (c *callCheck) subjectOf(a *alert) subject {
	builder := labels.NewBuilder(labels.FromMap(a.Labels))
	c.rule.Labels.Range(func(l labels.Label) { builder.Del(l.Name) })
	ofSeries := builder.Labels()
	search := c.hints.search(ofSeries)
	s := subject{alert: a, service: search.service, environment: search.environment, by: rollups.ByService | rollups.ByOperation}
	s.tests = []nameTest{equalTo(promnames.LabelOperation, search.operation)}
	isOnlyOfPeers := c.hints.edges && len(c.peers) > 0 && len(c.tests) == 0 && s.service == ""
	switch peer := search.tags[spanfilter.TagServer]; {
	case peer != "" || isOnlyOfPeers:
		s.service = search.tags[spanfilter.TagClient]
		s.by = rollups.ByClient | rollups.ByServer
		s.tests = c.peers
		if peer != "" {
			s.tests = []nameTest{equalTo(serverLabel, peer)}
		}
	case search.isSpanName:
		s.by = rollups.ByService | rollups.ByName
	case search.operation != "":
	case len(c.tests) > 0 || s.service == "":
		s.tests = c.tests
	default:
		s.by = rollups.ByService // all its series have the empty operation
	}
	hasOwn := ofSeries.Has(promnames.LabelOperation) || ofSeries.Has(labelName(operationField.String()))
	if s.by&rollups.ByOperation != 0 && !hasOwn {
		s.operations = c.operations
	}
	return s
}

// eachName returns a test for each name that some tests spell out, and the tests that spell out none.
func eachName(tests []nameTest) []nameTest {
	byText := map[string]nameTest{}
	for _, t := range tests {
		if len(t.spelled) == 0 {
			byText[t.text] = t
		}
		for _, name := range t.spelled {
			byText[name] = equalTo(t.label, name)
		}
	}
	return slices.SortedFunc(maps.Values(byText), func(a, b nameTest) int { return strings.Compare(a.text, b.text) })
}

// batchesOf groups the subjects that one request can read.
func batchesOf(subjects []subject) [][]subject {
	type key struct {
		environment string
		by          rollups.Fields
		part        int
	}
	parts := map[string]int{"": -1} // by service
	places := map[key]int{}
	var batches [][]subject
	for _, s := range subjects {
		if _, known := parts[s.service]; !known {
			parts[s.service] = len(parts) / maxSubjectServices
		}
		k := key{s.environment, s.by, parts[s.service]}
		if _, known := places[k]; !known {
			places[k] = len(batches)
			batches = append(batches, nil)
		}
		batches[places[k]] = append(batches[places[k]], s)
	}
	return batches
}

// requestFor returns the request for a batch. It ends with the minute that begins at the evaluation time.
func requestFor(batch []subject, at time.Time, length time.Duration) *rollups.Request {
	minutes := uint32(length/time.Minute) + 1
	req := &rollups.Request{By: batch[0].by, To: rollups.Of(at) + 1, Step: 1 + minutes/maxSubjectSteps}
	req.From = req.To - rollups.Minute((minutes+req.Step-1)/req.Step*req.Step)
	if req.By&rollups.ByServer != 0 {
		req.Subject = rollups.Edges
	}
	for _, s := range batch {
		if s.service != "" && !slices.Contains(req.Services, s.service) {
			req.Services = append(req.Services, s.service)
		}
	}
	if batch[0].environment != "" {
		req.Environment = new(derived.EnvironmentNamed(batch[0].environment))
	}
	return req
}

// subjectCalls is the answer to the request for a batch.
type subjectCalls struct {
	series   []rollups.Series
	req      *rollups.Request
	follower *follower
}

// readCalls fails instead of giving an incomplete answer.
func readCalls(ctx context.Context, f *follower, req *rollups.Request) (*subjectCalls, error) {
	a, err := f.source.Rollups(ctx, f.id, req)
	if err == nil {
		err = f.AddSpanNames(ctx, req, a)
	}
	if err != nil {
		return nil, reasonOf(ctx, err)
	}
	if lacks := describeGap(&a.Completeness); lacks != "" {
		return nil, fmt.Errorf("%w: %s", errIncomplete, lacks)
	}
	return &subjectCalls{a.Series, req, f}, nil
}

// reach reports whether one of some steps ends after the start of a minute.
func (c *subjectCalls) reach(starts []rollups.Minute, minute rollups.Minute) bool {
	return slices.ContainsFunc(starts, func(start rollups.Minute) bool { return start+rollups.Minute(c.req.Step) > minute })
}

// activityOf reorders starts.
func (c *subjectCalls) activityOf(starts []rollups.Minute) activity {
	slices.Sort(starts)
	return activity{slices.Compact(starts), rollups.Minute(c.req.Step)}
}

// startsOf returns the steps in which the subject's service has calls that pass each test, and whether it has any calls.
func (s *subject) startsOf(tests []nameTest, calls *subjectCalls) (byTest [][]rollups.Minute, hasService bool) {
	byTest = make([][]rollups.Minute, len(tests))
	for i := range calls.series {
		k := &calls.series[i].Key
		if !slices.Contains([]string{"", k.Service, k.Client.Name}, s.service) {
			continue
		}
		hasService = true
		names := s.namesIn(k, calls.follower)
		for n, test := range tests {
			if slices.ContainsFunc(names, test.matches) {
				byTest[n] = appendMinutes(byTest[n], calls.series[i].Points)
			}
		}
	}
	return byTest, hasService
}

// lastCalls returns the next value for alert.LastCalls: the last step with calls, by the text of an operation's test.
// An operation drops out when its calls become too old. If they are gone before that, it has lost its name in the past
// too, and stays with the minute 0.
func (s *subject) lastCalls(calls *subjectCalls) map[string]rollups.Minute {
	next := map[string]rollups.Minute{}
	byTest, _ := s.startsOf(s.operations, calls)
	for n, starts := range byTest {
		name := s.operations[n].text
		last, hadCalls := s.alert.LastCalls[name]
		switch {
		case len(starts) > 0:
			next[name] = slices.Max(starts)
		case hadCalls && (last == 0 || last >= calls.req.From):
			next[name] = 0
		}
	}
	return next
}

// lostOperation returns an operation whose calls were there while the alert fired, and are gone.
func (s *subject) lostOperation(calls *subjectCalls) (lost string) {
	byTest, _ := s.startsOf(s.operations, calls)
	for n, starts := range byTest {
		name := s.operations[n].text
		if last, hadCalls := s.alert.LastCalls[name]; hadCalls && !calls.reach(starts, last) {
			lost = max(lost, name)
		}
	}
	return lost
}

// doubt returns one if the calls of any test that the alert rested on have vanished. It returns none if the service has
// had no calls at all, because the rule may have made up that label.
func (s *subject) doubt(calls *subjectCalls, window time.Duration) doubt {
	if lost := s.lostOperation(calls); lost != "" {
		return vanishedBecause(fmt.Sprintf("The operation %.200q no longer has calls under this name", lost))
	}
	byTest, hasService := s.startsOf(s.tests, calls)
	if !hasService {
		return doubt{}
	}
	all := slices.Concat(byTest...)
	byTest = slices.DeleteFunc(byTest, func(starts []rollups.Minute) bool { return !calls.reach(starts, s.counted) })
	if len(byTest) == 0 {
		byTest = append(byTest, all)
	}
	var doubts []doubt
	for _, starts := range byTest {
		doubts = append(doubts, calls.activityOf(starts).doubt(calls.req.To-1, s.proof, window))
	}
	var worst doubt
	for _, d := range append(doubts, s.doubtsOfListed(calls)...) {
		if d != (doubt{}) && worst.outcome == "" {
			worst = d
		}
	}
	return worst
}

// doubtsOfListed returns one for each name in a list such as a|b. Some names of a long list have no calls in any given
// window, so only an unusual pause counts.
func (s *subject) doubtsOfListed(calls *subjectCalls) (doubts []doubt) {
	var listed []nameTest
	for _, t := range s.tests {
		if len(t.spelled) > 1 {
			listed = append(listed, t)
		}
	}
	listed = eachName(listed)
	byName, _ := s.startsOf(listed, calls)
	for n, starts := range byName {
		steps := calls.activityOf(starts)
		if len(steps.starts) < minUsualSteps || !calls.reach(steps.starts, s.counted) {
			continue
		}
		d := steps.doubt(calls.req.To-1, s.proof, noWindow)
		if d.outcome != "" {
			d = vanishedBecause(fmt.Sprintf("The calls of %.200q have stopped", listed[n].text))
		}
		doubts = append(doubts, d)
	}
	return doubts
}

func appendMinutes(minutes []rollups.Minute, points []rollups.Point) []rollups.Minute {
	for i := range points {
		minutes = append(minutes, points[i].Minute)
	}
	return minutes
}

// namesIn returns the names that a series can have in the alerts of a rule. TraceQL groups by the present operation,
// also if it selects by a former one.
func (s *subject) namesIn(k *rollups.Key, f *follower) []string {
	switch {
	case s.by&rollups.ByServer != 0:
		return []string{k.Server.Name}
	case s.by&rollups.ByName != 0:
		return []string{k.Name}
	}
	return append([]string{k.Operation}, f.formerNames(k)...)
}
