package ruler

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/clewtrace/clew/ruler/rulefile"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/rollups/spanfilter"
)

// Limits of one request for the calls of subjects.
const (
	maxSubjectSteps    = 120
	maxSubjectServices = 25
)

// subject is the calls that an alert is about: those whose span name, operation or peer passes a test.
type subject struct {
	alertID string
	// An empty service or environment stands for all. The service of a peer is its caller.
	service, environment string
	by                   rollups.Fields
	tests                []operationTest
	// counted is the first minute that the rule counted when it last found the alert. proof is the first minute whose
	// calls show that the alert has not ended for lack of them, or 0 if the alert cannot wait for that.
	counted, proof rollups.Minute
}

// subjectOf returns a subject without tests for an alert that is about no service, operation or peer. ofRule are the
// tests for one that has no label for its operation.
func subjectOf(a *alert, rule *rulefile.Rule, hints *spanHints, ofRule []operationTest) subject {
	ofSeries := labels.NewBuilder(labels.FromMap(a.Labels))
	rule.Labels.Range(func(l labels.Label) { ofSeries.Del(l.Name) })
	search := hints.search(ofSeries.Labels())
	s := subject{alertID: a.id(), service: search.service, environment: search.environment, by: rollups.ByService | rollups.ByOperation}
	s.tests = []operationTest{equalTo(search.operation)}
	switch peer := search.tags[spanfilter.TagServer]; {
	case peer != "":
		s.service = search.tags[spanfilter.TagClient]
		s.by = rollups.ByClient | rollups.ByServer
		s.tests = []operationTest{equalTo(peer)}
	case search.isSpanName:
		s.by = rollups.ByService | rollups.ByName
	case search.operation != "":
	case len(ofRule) > 0 || s.service == "":
		s.tests = ofRule
	default:
		s.by = rollups.ByService // all its series have the empty operation
	}
	return s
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

// readCalls fails instead of giving an incomplete answer.
func readCalls(ctx context.Context, f *follower, req *rollups.Request) ([]rollups.Series, error) {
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
	return a.Series, nil
}

// doubt returns one if the calls of any test that the alert rested on have vanished. It returns none if the service has
// had no calls at all, because the rule may have made up that label.
func (s *subject) doubt(series []rollups.Series, f *follower, req *rollups.Request, window time.Duration) doubt {
	var hasService bool
	byTest := make([][]rollups.Minute, len(s.tests))
	for i := range series {
		k := &series[i].Key
		if !slices.Contains([]string{"", k.Service, k.Client.Name}, s.service) {
			continue
		}
		hasService = true
		names := s.namesIn(k, f)
		for n, test := range s.tests {
			if slices.ContainsFunc(names, test.matches) {
				byTest[n] = appendMinutes(byTest[n], series[i].Points)
			}
		}
	}
	if !hasService {
		return doubt{}
	}
	isCounted := func(start rollups.Minute) bool { return start+rollups.Minute(req.Step) > s.counted }
	all := slices.Concat(byTest...)
	byTest = slices.DeleteFunc(byTest, func(starts []rollups.Minute) bool { return !slices.ContainsFunc(starts, isCounted) })
	if len(byTest) == 0 {
		byTest = append(byTest, all)
	}
	var worst doubt
	for _, starts := range byTest {
		slices.Sort(starts)
		calls := activity{slices.Compact(starts), rollups.Minute(req.Step)}
		if d := calls.doubt(req.To-1, s.proof, window); d != (doubt{}) && worst.outcome == "" {
			worst = d
		}
	}
	return worst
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
