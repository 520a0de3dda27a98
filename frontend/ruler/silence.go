package ruler

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/clewtrace/clew/frontend/ruler/rulefile"
	"github.com/clewtrace/clew/frontend/ruler/vanished"
	"github.com/clewtrace/clew/internal/wait"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/rollups/promnames"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

// A rule is silent if it watches something that has no calls. Its evaluations succeed, so only a warning shows that. If
// the calls have got another name, the rule is not healthy either.

const (
	// namesInterval is the time between two checks of the names in rules. A check that has not finished within
	// backlogTime, or has failed, continues sooner.
	namesInterval = 15 * time.Minute

	checkObjective = "check its service, operation, kind and environment"
	noCallsWarning = "SLO has no calls so far: " + checkObjective
)

// namer is a rule or an objective, with the names that it requires of calls.
type namer struct {
	kind, name string
	at         rulefile.Place
	names      []vanished.Name
	requests   bool
}

// watches has a watch for the rules that count requests, and one for the others. It lacks one that would have no names.
type watches map[bool]*vanished.Watch

func newWatches(namers []namer) watches {
	names := map[bool][]vanished.Name{}
	for _, n := range namers {
		names[n.requests] = append(names[n.requests], n.names...)
	}
	all := watches{}
	for requests, list := range names {
		if len(list) > 0 {
			all[requests] = vanished.NewWatch(list)
		}
	}
	return all
}

// vanishedKey returns the key of a name in state.Vanished.
func vanishedKey(n vanished.Name, requests bool) string {
	if requests {
		return n.Key() + " requests"
	}
	return n.Key()
}

func (t *tenantRules) namers(metrics *limits.Metrics) (all []namer) {
	for rule := range t.Rules {
		all = append(all, namer{"rule", rule.Name, rule.Place, vanished.OfRule(rule, metrics), rule.Requests})
	}
	for _, o := range t.Objectives {
		all = append(all, namer{"objective", o.Name, o.Place, vanished.OfObjective(o), o.Requests})
	}
	return all
}

// watchNames keeps state.Vanished up to date until ctx ends.
func (w *worker) watchNames(ctx context.Context, rules *tenantRules) {
	namers := rules.namers(&w.o.Limits.Of(w.id).Metrics)
	all := newWatches(namers)
	backoff := wait.Backoff{First: firstRetry, Max: namesInterval} // the first check often meets the replay of the WAL
	w.enterVanished(all, namers)                                   // drops the warnings about earlier rules
	for len(all) > 0 {
		done, err := w.updateWatches(ctx, all)
		if ctx.Err() != nil {
			return
		}
		w.enterVanished(all, namers)
		pause := namesInterval
		switch {
		case err != nil:
			pause = backoff.Next()
			w.log.Info("cannot check now whether the names in rules have calls; retrying", "err", err)
		case done:
			backoff.Reset()
		default:
			pause = time.Minute
		}
		if !wait.Sleep(ctx, pause) {
			return
		}
	}
}

func (w *worker) updateWatches(ctx context.Context, all watches) (done bool, first error) {
	done = true
	for requests, watch := range all {
		finished, err := w.updateWatch(ctx, watch, requests)
		done = done && finished
		first = cmp.Or(first, err)
	}
	return done, first
}

func (w *worker) updateWatch(ctx context.Context, watch *vanished.Watch, requests bool) (done bool, err error) {
	e := w.own
	if requests {
		e = w.own.requests
	}
	ask := func(ctx context.Context, req *rollups.Request) (*rollups.Answer, error) {
		source := e.querier
		if requests && req.By&rollups.ByStage != 0 { // what prepares a call is no request
			source = w.own.withRoles()
		}
		a, err := source.Rollups(ctx, w.id, req)
		if err == nil {
			err = e.addFormerOperations(ctx, w.id, watch.Names(), req, a)
		}
		if err != nil {
			return nil, reasonOf(ctx, err)
		}
		if lacks := describeGap(&a.Completeness); lacks != "" {
			return nil, fmt.Errorf("%w: %s", errIncomplete, lacks)
		}
		return a, nil
	}
	w.withLimits(ctx, func(ctx context.Context) {
		began := time.Now()
		done, err = watch.Update(ctx, ask, w.o.Limits.Derived(w.id), rollups.Of(began), func() bool { return time.Since(began) < backlogTime })
	})
	return done, err
}

// addFormerOperations adds to an answer the calls of those operations among some names that have none in it.
func (e *evaluator) addFormerOperations(ctx context.Context, id tenant.ID, names []vanished.Name, req *rollups.Request, a *rollups.Answer) error {
	if req.By != rollups.ByService|rollups.ByOperation {
		return nil
	}
	present := map[vanished.Name]bool{}
	for i := range a.Series {
		k := &a.Series[i].Key
		present[vanished.Name{Kind: vanished.Operation, Service: k.Service, Value: k.Operation}] = true
		present[vanished.Name{Kind: vanished.Operation, Value: k.Operation}] = true
	}
	missing := map[string][]nameTest{} // by service
	for _, n := range names {
		if n.Kind == vanished.Operation && !present[n] {
			missing[n.Service] = append(missing[n.Service], equalTo(promnames.LabelOperation, n.Value))
		}
	}
	var copies []rollups.Series
	for service, tests := range missing {
		f := e.newFollower(ctx, id, nil, tests)
		f.service = service
		if err := f.AddSpanNames(ctx, req, a); err != nil {
			return err
		}
		copies = append(copies, f.copiesOf(a.Series)...)
	}
	a.Series = append(a.Series, copies...)
	return nil
}

// enterVanished replaces state.Vanished and state.NamedBy, and logs what has changed. A warning stays until the watch knows better.
func (w *worker) enterVanished(all watches, namers []namer) {
	w.stateMu.Lock()
	defer w.stateMu.Unlock()
	old, next := w.state.Vanished, map[string]string{}
	namedBy := map[string]string{}
	for _, n := range namers {
		for _, name := range n.names {
			key := vanishedKey(name, n.requests)
			before := old[key]
			text, known := all[n.requests].Warning(name)
			if !known {
				text = before
			}
			if text != "" {
				next[key] = text
			}
			if rules := all[n.requests].NamedBy(name, w.state.NamedBy[key]); rules != "" {
				namedBy[key] = rules
			}
			switch {
			case text != "" && before == "":
				w.log.Warn(n.kind+" names something that has no calls", n.kind, n.name, "at", n.at, "warning", text)
			case text == "" && before != "":
				w.log.Info(n.kind+" no longer has a warning about a name without calls", n.kind, n.name, string(name.Kind), name.Value)
			}
		}
	}
	if !maps.Equal(old, next) || !maps.Equal(w.state.NamedBy, namedBy) {
		w.state.Vanished = next
		w.state.NamedBy = namedBy
		signal(w.urgent)
	}
}

// vanishedAmong returns the warnings about some names.
func (s *state) vanishedAmong(names []vanished.Name, requests bool) (warnings []string) {
	for _, n := range names {
		if text := s.Vanished[vanishedKey(n, requests)]; text != "" {
			warnings = append(warnings, text)
		}
	}
	return warnings
}

// renamedAmong names the first of some names that has lost its calls to another name, or returns "".
func (s *state) renamedAmong(names []vanished.Name, requests bool) string {
	for _, n := range names {
		if key := vanishedKey(n, requests); s.Vanished[key] != "" && s.NamedBy[key] != "" {
			return fmt.Sprintf("a release or a setting has renamed the %s %.200q: change the rule to the present name", n.Kind, n.Value)
		}
	}
	return ""
}

// silenceOf returns the warnings about an objective without calls. The ledger of a window that is shorter than a
// day may have begun in a quiet night.
func (s *state) silenceOf(o *rulefile.Objective) []string {
	warnings := s.vanishedAmong(vanished.OfObjective(o), o.Requests)
	l := s.Ledgers[o.Key()]
	if len(warnings) == 0 && l != nil && l.Kinds == 0 && o.Window >= 24*time.Hour && l.Lacks(o.Window) == "" {
		return []string{"the " + noCallsWarning}
	}
	return warnings
}

// countSilent returns how many rules and objectives have a warning about missing calls.
func (t *tenantRules) countSilent(s *state, metrics *limits.Metrics) (n int) {
	for rule := range t.Rules {
		isSilent := func(name vanished.Name) bool {
			return s.Vanished[vanishedKey(name, rule.Requests)] != ""
		}
		if len(s.Vanished) > 0 && slices.ContainsFunc(vanished.OfRule(rule, metrics), isSilent) {
			n++
		}
	}
	for _, o := range t.Objectives {
		if len(s.silenceOf(o)) > 0 {
			n++
		}
	}
	return n
}
