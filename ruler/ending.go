package ruler

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/clewtrace/clew/notify/receivers"
	"github.com/clewtrace/clew/ruler/objective"
	"github.com/clewtrace/clew/ruler/rulefile"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/rollups/spanfilter"
)

// An alert ends when its query no longer finds it. That is a recovery only if its operation or its peer still has calls.

const (
	// usualPausesRange is the time before a rule's window in which the usual pauses of its calls are measured.
	usualPausesRange = time.Hour
	// maxActivitySteps bounds the points of a series that are read for that.
	maxActivitySteps = 120
)

// activity says when the subject of an alert has had calls.
type activity struct {
	starts []rollups.Minute // of the steps with calls, in order
	step   rollups.Minute
}

// silence returns a sentence if the calls have vanished by the start of a minute, and otherwise "". They have if a whole
// window lacks them, or if their present pause is over twice as long as any before.
func (a activity) silence(now rollups.Minute, window time.Duration) string {
	const unknown = "so Clew cannot tell whether it has recovered."
	if len(a.starts) == 0 {
		return "It no longer has calls under this name, " + unknown
	}
	var longest rollups.Minute
	for i := 1; i < len(a.starts); i++ {
		longest = max(longest, a.starts[i]-a.starts[i-1]-a.step)
	}
	since := a.starts[len(a.starts)-1] + a.step
	pause := now - min(now, since)
	if pause <= 2*longest && pause < rollups.Minute(max(window/time.Minute, 1)) {
		return ""
	}
	return fmt.Sprintf("It has had no calls since %s, %s", since.Time().UTC().Format("2006-01-02 15:04 UTC"), unknown)
}

// markVanished gives a resolved alert its outcome, and the result of activity.silence as the reason.
func (a *alert) markVanished(silence string) {
	annotations := map[string]string{}
	maps.Copy(annotations, a.Annotations)
	annotations[receivers.OutcomeAnnotation] = receivers.Vanished
	if summary := strings.TrimRight(annotations["summary"], ". \n"); summary != "" {
		silence = summary + ". " + silence
	}
	annotations["summary"] = silence
	a.Annotations = annotations
}

// ending returns the firing alerts of a rule that an evaluation has not found.
func (w *worker) ending(key string, found []alert) []alert {
	w.stateMu.Lock()
	old := slices.Clone(w.state.rule(key).Alerts)
	w.stateMu.Unlock()
	still := map[string]bool{}
	for i := range found {
		still[found[i].id()] = true
	}
	return slices.DeleteFunc(old, func(a alert) bool { return !a.firing() || still[a.id()] })
}

// silencesOfObjective returns the value for outcome.silences.
func (w *worker) silencesOfObjective(b burnRule, l *objective.Ledger, found []alert) map[string]string {
	if b.Operation == "" && b.SpanName == "" {
		return nil
	}
	calls := activity{step: 1}
	for _, s := range l.Slots {
		if s.Start >= l.Fine {
			calls.starts = append(calls.starts, s.Start)
		}
	}
	silences := map[string]string{}
	for _, a := range w.ending(b.key(), found) {
		silences[a.id()] = calls.silence(l.To, b.Burns(b.fast)[0].Short)
	}
	return silences
}

// silencesOfRule returns the value for outcome.silences. ctx is that of the rule's queries.
func (w *worker) silencesOfRule(ctx context.Context, rules *tenantRules, rule *rulefile.Rule, found []alert, at time.Time) (map[string]string, error) {
	ending := w.ending(rule.Key, found)
	if len(ending) == 0 {
		return nil, nil
	}
	hints := hintsOf(rules.Set, rule, &w.o.Limits.Of(w.id).Metrics, false)
	byScope := map[scope][]subject{}
	for _, a := range ending {
		if s, ok := subjectOf(&a, rule, hints); ok {
			byScope[s.scope] = append(byScope[s.scope], s)
		}
	}
	length := max(hints.window, min(hints.window+rule.KeepFiringFor+usualPausesRange, w.own.longestRead(w.id)))
	f := w.own.of(rule).newFollower(ctx, w.id, hints.operationTests()...)
	silences := map[string]string{}
	for within, subjects := range byScope {
		calls, err := readActivity(ctx, f, within.request(at, length), subjects)
		var tooLarge *storage.RequestError
		if errors.As(err, &tooLarge) { // it would fail again, and the alerts would fire for ever
			w.log.Warn("cannot check whether the operations of resolved alerts still have calls", "rule", rule.Name, "err", err)
		} else if err != nil {
			return nil, fmt.Errorf("check whether an alert has recovered: %w", err)
		}
		for i := range calls {
			silences[subjects[i].alertID] = calls[i].silence(rollups.Of(at), hints.window)
		}
	}
	return silences, nil
}

// scope is what one request for the calls of alerts reads. An empty service or environment stands for all.
type scope struct {
	service, environment string
	by                   rollups.Fields
}

func (s scope) request(at time.Time, length time.Duration) *rollups.Request {
	minutes := uint32(length/time.Minute) + 1
	req := &rollups.Request{By: s.by, To: rollups.Of(at) + 1, Step: 1 + minutes/maxActivitySteps}
	req.From = req.To - rollups.Minute((minutes+req.Step-1)/req.Step*req.Step)
	if s.by&rollups.ByServer != 0 {
		req.Subject = rollups.Edges
	}
	if s.service != "" {
		req.Services = []string{s.service}
	}
	if s.environment != "" {
		req.Environment = new(derived.EnvironmentNamed(s.environment))
	}
	return req
}

// subject is the calls that an alert is about: those of its scope whose span name, operation or peer passes a test.
type subject struct {
	scope
	alertID string
	tests   []operationTest
}

// subjectOf reports false for an alert that is about no operation and no peer.
func subjectOf(a *alert, rule *rulefile.Rule, hints *spanHints) (_ subject, ok bool) {
	ofSeries := labels.NewBuilder(labels.FromMap(a.Labels))
	rule.Labels.Range(func(l labels.Label) { ofSeries.Del(l.Name) })
	search := hints.search(ofSeries.Labels())
	s := subject{scope{search.service, search.environment, rollups.ByService | rollups.ByOperation}, a.id(), []operationTest{equalTo(search.operation)}}
	switch peer := search.tags[spanfilter.TagServer]; {
	case peer != "":
		s.service = search.tags[spanfilter.TagClient]
		s.by = rollups.ByClient | rollups.ByServer
		s.tests = []operationTest{equalTo(peer)}
	case search.isSpanName:
		s.by = rollups.ByService | rollups.ByName
	case search.operation == "":
		s.tests = slices.DeleteFunc(hints.operationTests(), func(t operationTest) bool { return t.excludes })
	}
	return s, len(s.tests) > 0
}

// readActivity returns the activity of each subject. It returns none if their service has had no calls at all, because
// the rule may have made up that label.
func readActivity(ctx context.Context, f *follower, req *rollups.Request, subjects []subject) ([]activity, error) {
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
	if len(a.Series) == 0 {
		return nil, nil
	}
	all := make([]activity, len(subjects))
	for _, series := range a.Series {
		names := namesIn(&series.Key, req.By, f)
		isSelected := func(t operationTest) bool { return slices.ContainsFunc(names, t.matches) }
		for i, s := range subjects {
			if !slices.ContainsFunc(s.tests, isSelected) {
				continue
			}
			for _, p := range series.Points {
				all[i].starts = append(all[i].starts, p.Minute)
			}
		}
	}
	for i := range all {
		slices.Sort(all[i].starts)
		all[i] = activity{slices.Compact(all[i].starts), rollups.Minute(req.Step)}
	}
	return all, nil
}

// namesIn returns the names that a series can have in the alerts of a rule. TraceQL groups by the present operation,
// also if it selects by a former one.
func namesIn(k *rollups.Key, by rollups.Fields, f *follower) []string {
	switch {
	case by&rollups.ByServer != 0:
		return []string{k.Server.Name}
	case by&rollups.ByName != 0:
		return []string{k.Name}
	}
	return []string{k.Operation, f.Operation(k)}
}
