package ruler

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/clewtrace/clew/frontend/analysis/instrumentation"
	"github.com/clewtrace/clew/frontend/analysis/servicemap"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/frontend/ruler/rulefile"
	"github.com/clewtrace/clew/internal/wait"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

// A rule is blind if it counts the failures of requests that package instrumentation finds unable to fail. Like a silent rule,
// it is evaluated without an error.

// blindRange is the time whose spans are checked.
const blindRange = 24 * time.Hour

// The warnings name nothing that comes from spans, so every user may see them.
const (
	whyBlind       = "some of its requests count as successful whatever happens to them. The service's page has the remedy, under Instrumentation"
	blindObjective = "the SLO cannot see failures: " + whyBlind
	blindAlert     = "the alert cannot see failures: " + whyBlind
)

// failuresOf names the requests whose failures a rule counts. It is zero if there are none, or if they are those of any service.
type failuresOf struct {
	service, environment string
	// name is an operation or a span name, or empty for all.
	name string
}

func (f failuresOf) key() string { return fmt.Sprintf("%q %q %q", f.service, f.environment, f.name) }

// ofRequests returns f, unless it has only the spans of some kinds that are no requests.
func (f failuresOf) ofRequests(kinds ...string) failuresOf {
	hasRequests := len(kinds) == 0 || slices.Contains(kinds, "server") || slices.Contains(kinds, "consumer")
	if f.service == "" || f.name == "" && !hasRequests {
		return failuresOf{}
	}
	return f
}

func failuresOfObjective(o *rulefile.Objective) failuresOf {
	if o.IgnoreErrors {
		return failuresOf{}
	}
	return failuresOf{o.Service, o.Environment, cmp.Or(o.Operation, o.SpanName)}.ofRequests(o.Kinds.Names()...)
}

func failuresOfRule(set *rulefile.Set, rule *rulefile.Rule, metrics *limits.Metrics) failuresOf {
	if !rule.Alerting {
		return failuresOf{}
	}
	hints := hintsOf(set, rule, metrics, false)
	s := hints.search(labels.EmptyLabels())
	const failed = string(derived.OutcomeFailed)
	if hints.edges || s.tags["error"] == "" && s.tags[traffic.OutcomeTag] != failed && hints.equal["span_outcome"] != failed {
		return failuresOf{}
	}
	f := failuresOf{cmp.Or(s.service, rule.Labels.Get("service")), s.environment, s.operation}
	if kind := s.tags["span.kind"]; kind != "" {
		return f.ofRequests(kind)
	}
	return f.ofRequests()
}

// findBlind says whether each of some subjects is blind, by its key. They must share their service and their environment. It returns
// nothing if the service has no spans, or if the querier cannot search.
func (e *evaluator) findBlind(ctx context.Context, id tenant.ID, subjects ...failuresOf) (map[string]bool, error) {
	q, canSearch := e.querier.(instrumentation.Querier)
	if !canSearch || subjects[0].service == "" {
		return nil, nil
	}
	ctx, err := e.contextOf(ctx, &rulefile.Rule{Environment: subjects[0].environment})
	if err != nil {
		return nil, err
	}
	now, limit := time.Now(), &e.ruler.o.Limits.Of(id).Query
	req := instrumentation.Request{
		Service: traffic.Service{Name: subjects[0].service}, Rules: traffic.RulesOf(e.ruler.o.Limits, id), MaxRange: blindRange, MaxTraces: limit.MaxResults,
	}
	for _, most := range []time.Duration{limit.MaxRange, cmp.Or(limit.MaxMetricsRange, e.ruler.o.MaxMetricsRange)} {
		req.MaxRange = min(req.MaxRange, cmp.Or(most, blindRange))
	}
	end := now.Truncate(time.Minute).Add(time.Minute)
	req.Window = servicemap.WholeMinutes(end.Add(-max(req.MaxRange.Truncate(time.Minute), time.Minute)), end, now)
	found, err := instrumentation.CheckFailures(ctx, q, id, req)
	if err != nil {
		return nil, reasonOf(ctx, err)
	}
	if lacks := describeGap(&found.Completeness); !found.Completeness.Complete() {
		return nil, reasonOf(ctx, fmt.Errorf("%w: %s", errIncomplete, lacks))
	}
	if !found.HasSpans {
		return nil, nil
	}
	blind := map[string]bool{}
	for _, f := range subjects {
		blind[f.key()] = slices.ContainsFunc(found.Notices, func(n instrumentation.Notice) bool { return n.HidesFailuresOf(f.name) })
	}
	return blind, nil
}

// warnIfBlind returns the warnings for a preview.
func (e *evaluator) warnIfBlind(ctx context.Context, id tenant.ID, rule storedRule) []string {
	f, warning := failuresOf{}, blindAlert
	if rule.objective != nil {
		f, warning = failuresOfObjective(rule.objective), blindObjective
	} else {
		f = failuresOfRule(e.ruler.rulesOf(id).Set, rule.rule, &e.ruler.o.Limits.Of(id).Metrics)
	}
	ctx, cancel := context.WithTimeout(ctx, e.ruler.cfg.Stored.PreviewTimeout/4) // the rest is for the replay
	defer cancel()
	switch blind, err := e.findBlind(ctx, id, f); {
	case err != nil:
		return []string{"the spans could not be checked for failures that do not count"}
	case blind[f.key()]:
		return []string{warning}
	}
	return nil
}

// blindness returns a warning if a subject was blind at its last check.
func (s *state) blindness(f failuresOf, warning string) []string {
	if s.Blind[f.key()] {
		return []string{warning}
	}
	return nil
}

// failureSubjects returns those of all rules and objectives, by service and environment.
func (t *tenantRules) failureSubjects(metrics *limits.Metrics) map[[2]string][]failuresOf {
	all := map[[2]string][]failuresOf{}
	add := func(f failuresOf) {
		if site := [2]string{f.service, f.environment}; f.service != "" {
			all[site] = append(all[site], f)
		}
	}
	for rule := range t.Rules {
		add(failuresOfRule(t.Set, rule, metrics))
	}
	for _, o := range t.Objectives {
		add(failuresOfObjective(o))
	}
	return all
}

// blindCheck says when the subjects of a service and environment are checked next.
type blindCheck struct {
	due time.Time
	// timedOut is set if the last check has taken too long. Another would only hold a slot again, so none is made before due.
	timedOut bool
}

// watchBlindness keeps state.Blind up to date until ctx ends. A subject that has a result is checked again after namesInterval, so
// saving a rule checks only its own service. One that has none is tried sooner.
func (w *worker) watchBlindness(ctx context.Context, rules *tenantRules) {
	sites := rules.failureSubjects(&w.o.Limits.Of(w.id).Metrics)
	w.enterBlind(sites, nil)
	checks := map[[2]string]*blindCheck{}
	for site := range sites {
		checks[site] = cmp.Or(w.blindChecks[site], &blindCheck{due: time.Now().Add(namesInterval)})
	}
	w.blindChecks = checks
	backoff := wait.Backoff{First: firstRetry, Max: namesInterval}
	for len(sites) > 0 {
		wake, isOpen := time.Now().Add(namesInterval), false
		for site, subjects := range sites {
			check := checks[site]
			lacksResult := func() bool { return !check.timedOut && !w.knowsBlindness(subjects) }
			if !time.Now().Before(check.due) || lacksResult() {
				blind, err := w.checkBlindness(ctx, subjects)
				w.enterBlind(sites, blind)
				if ctx.Err() != nil {
					return
				}
				*check = blindCheck{due: time.Now().Add(namesInterval), timedOut: errors.Is(err, errTimeout)}
				isOpen = isOpen || lacksResult()
			}
			if check.due.Before(wake) {
				wake = check.due
			}
		}
		pause := time.Until(wake)
		if isOpen {
			pause = min(pause, backoff.Next())
		}
		if !wait.Sleep(ctx, pause) {
			return
		}
	}
}

func (w *worker) checkBlindness(ctx context.Context, subjects []failuresOf) (blind map[string]bool, err error) {
	w.withLimits(ctx, func(ctx context.Context) { blind, err = w.own.findBlind(ctx, w.id, subjects...) })
	if err != nil && ctx.Err() == nil {
		w.log.Info("cannot check now whether the rules of a service can see its failures; retrying", "service", subjects[0].service, "err", err)
	}
	return blind, err
}

func (w *worker) knowsBlindness(subjects []failuresOf) bool {
	w.stateMu.Lock()
	defer w.stateMu.Unlock()
	return !slices.ContainsFunc(subjects, func(f failuresOf) bool {
		_, known := w.state.Blind[f.key()]
		return !known
	})
}

// enterBlind adds some results to state.Blind, and drops those that no rule needs.
func (w *worker) enterBlind(sites map[[2]string][]failuresOf, results map[string]bool) {
	w.stateMu.Lock()
	defer w.stateMu.Unlock()
	old, next := w.state.Blind, map[string]bool{}
	isNews := false
	for _, subjects := range sites {
		for _, f := range subjects {
			key := f.key()
			blind, known := results[key]
			if !known {
				blind, known = old[key]
			}
			if known {
				next[key] = blind
			}
			if blind && !old[key] {
				w.log.Warn("a rule cannot see the failures of a service: see the service's instrumentation notices", "service", f.service, "operation", f.name)
			}
			isNews = isNews || blind != old[key]
		}
	}
	if !maps.Equal(old, next) {
		w.state.Blind = next
	}
	if isNews {
		signal(w.urgent)
	}
}
