package ruler

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"
	"unicode/utf8"

	"github.com/clewtrace/clew/frontend/ruler/stored"
	"github.com/clewtrace/clew/internal/wait"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/rollups/promnames"
)

// The stored rules of a tenant get the present names once, when no process of 0.6.0 is left:
//
//	recent operations ─► successors ─► one conditional write: the rules, their mark, and the former settings of SLOs
//
// A kill before that write has changed nothing, and after it any owner finds an SLO's ledger by its former settings.
// Until then the tenant's rules follow the former names (Ruler.renamesOf), and store what 0.6.0 does.

// migrationDays is how far back successors are looked for. A weekly job has calls within that time.
const migrationDays = 8

// operationsOf returns the operations that stored rules name.
func operationsOf(list []storedRule) (names []string) {
	for _, s := range list {
		switch {
		case s.objective != nil && s.objective.Operation != "":
			names = append(names, s.objective.Operation)
		case s.rule != nil:
			for _, t := range onLabel(promnames.LabelOperation, testsOfRule(s.rule)) {
				names = append(names, t.written()...)
			}
		}
	}
	return names
}

// keepMigrating tries until the stored rules are migrated, or ctx ends.
func (w *worker) keepMigrating(ctx context.Context, rules *tenantRules) {
	backoff := wait.Backoff{First: firstRetry, Max: namesInterval} // the first attempt often meets the replay of the WAL
	for pause := time.Duration(0); wait.Sleep(ctx, pause); {
		if !w.o.MayMigrate() {
			pause = time.Minute
			continue
		}
		err := w.migrate(ctx, rules)
		if err == nil || ctx.Err() != nil {
			return
		}
		w.log.Info("cannot give the stored rules the present names yet; they are evaluated as before", "err", err)
		pause = backoff.Next()
	}
}

func (w *worker) migrate(ctx context.Context, rules *tenantRules) error {
	found, err := w.findSuccessors(ctx, rules.unmigratedOperations)
	if err != nil {
		return err
	}
	return w.withStored(ctx, w.id, func() (stored.List, error) {
		list, err := stored.Migrate(ctx, w.o.Store, w.id, rules.unmigrated, func(old *stored.Rule) *stored.Rule { return w.withPresentNames(old, found) })
		if err != nil {
			return list, err
		}
		for _, rule := range list.Rules {
			isChanged := func(old storedRule) bool { return old.ID == rule.ID && old.Revision != rule.Revision }
			if list.Migrated && slices.ContainsFunc(rules.stored, isChanged) {
				w.log.Warn("stored rule had a name of an earlier release, and now has the present one: check it", "id", rule.ID, "name", rule.Name)
			}
		}
		if w.o.Notify != nil {
			w.o.Notify(w.id)
		}
		return list, nil
	})
}

// findSuccessors reads nothing unless one of the names may be a former one.
func (w *worker) findSuccessors(ctx context.Context, names []string) (found successors, err error) {
	renames := w.o.Limits.Derived(w.id).FormerRenames(names)
	if renames.IsEmpty() {
		return nil, nil
	}
	var tests []nameTest
	for _, name := range names {
		tests = append(tests, equalTo(promnames.LabelOperation, name))
	}
	f := w.own.followerBy(ctx, w.id, renames, nil, tests)
	piece := rollups.Minute(max(time.Hour, min(24*time.Hour, w.own.longestRead(w.id)).Truncate(time.Hour)) / time.Minute)
	end := rollups.Of(time.Now().Truncate(time.Hour).Add(time.Hour))
	found = successors{}
	for to := end; to > end-migrationDays*24*60 && err == nil; to -= piece {
		w.withLimits(ctx, func(ctx context.Context) {
			var calls *subjectCalls
			calls, err = readCalls(ctx, f, &rollups.Request{From: to - piece, To: to, Step: uint32(piece), By: rollups.ByService | rollups.ByOperation})
			if err == nil {
				found.add(calls, names)
			}
		})
	}
	if err != nil {
		return nil, fmt.Errorf("read the operations of the last %d days: %w", migrationDays, err)
	}
	return found, ctx.Err()
}

func (s successors) add(calls *subjectCalls, names []string) {
	for i := range calls.series {
		series := &calls.series[i]
		had := calls.follower.formerNames(&series.Key)
		if slices.Contains(names, series.Operation) {
			had = append(slices.Clip(had), series.Operation)
		}
		for _, name := range had {
			for _, key := range []serviceOperation{{series.Service, name}, {"", name}} {
				if s[key] == nil {
					s[key] = map[string]float64{}
				}
				s[key][series.Operation] += series.Total().Calls
			}
		}
	}
}

// withPresentNames returns a changed copy of a rule, or the rule itself.
func (r *Ruler) withPresentNames(old *stored.Rule, found successors) *stored.Rule {
	if old.Erased {
		return old
	}
	rule := *old
	if old.Objective != nil {
		if rule.Objective = found.respellObjective(old); rule.Objective == nil {
			return old
		}
		return &rule
	}
	values, err := old.Alert.Values()
	if err != nil {
		return old
	}
	rule.Alert = new(*old.Alert)
	rule.Alert.Query = found.respellQuery(values)
	if rule.Alert.Query == "" || utf8.RuneCountInString(rule.Alert.Query) > stored.MaxQuery || r.parseStored(&rule).unused != nil {
		return old
	}
	return &rule
}

// respellObjective returns the settings of an SLO with the present name, or nil. An SLO has one operation, so the
// busiest successor takes over if the name has no calls left.
func (s successors) respellObjective(rule *stored.Rule) *stored.Objective {
	o := *rule.Objective
	name := o.NormalizedOperation
	calls := s[serviceOperation{o.Service, name}]
	if calls == nil && rule.Requests { // the spans may be those of its sidecar
		calls = s[serviceOperation{"", name}]
	}
	busiest := name
	for _, operation := range slices.Sorted(maps.Keys(calls)) {
		if calls[operation] > calls[busiest] {
			busiest = operation
		}
	}
	isSplit := derived.FormerOperation(name).IsSpanName || derived.IsPoorName(name) && (busiest != name || len(calls) > 1)
	switch {
	case isSplit && (o.SpanName == "" || o.SpanName == name):
		o.SpanName, o.NormalizedOperation = name, ""
	case busiest != name && calls[name] == 0:
		o.NormalizedOperation = busiest
	default:
		return nil
	}
	return &o
}

// inheritLedgers gives each migrated SLO that has no ledger yet the one of its former settings.
func (w *worker) inheritLedgers(rules *tenantRules) {
	w.stateMu.Lock()
	defer w.stateMu.Unlock()
	for _, s := range rules.stored {
		if s.former == nil || s.objective == nil {
			continue
		}
		former := s.objective.Indicator
		former.SpanName, former.Operation = s.former.SpanName, s.former.NormalizedOperation
		if l := w.state.Ledgers[former.Key()]; l != nil && w.state.Ledgers[s.objective.Key()] == nil {
			l = l.Clone()
			l.Renamed = false
			w.state.Ledgers[s.objective.Key()] = l
		}
	}
}
