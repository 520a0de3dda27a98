package ruler

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/common/model"

	"github.com/clewtrace/clew/frontend/notify/receivers"
	"github.com/clewtrace/clew/frontend/ruler/objective"
	"github.com/clewtrace/clew/frontend/ruler/rulefile"
	"github.com/clewtrace/clew/frontend/ruler/stored"
	"github.com/clewtrace/clew/internal/cluster/duty"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/rollups/promnames"
	"github.com/clewtrace/clew/storage/tenant"
)

// The labels of an alert come from spans, and nothing records from which. So every deletion
//
//	removes those labels from the whole history
//	marks the active and the recently resolved alerts as unconfirmed, and evaluates all rules at once
//
// An evaluation that finds an alert again confirms it. The others resolve, and enter the history without labels.

const (
	// confirmWithin is how long an alert may stay unconfirmed, for example because its rule fails or has
	// keep_firing_for. It is then resolved.
	confirmWithin = 2 * time.Minute
	// resolveWithin is how long the feed gets to resolve an unconfirmed alert. After that it is dropped, and an
	// Alertmanager that was down lets it expire.
	resolveWithin = 5 * time.Second
	// maxDeletions is how many applied deletions the state lists. Applying one again does no harm.
	maxDeletions = 1000
)

var spansDeleted = doubt{outcome: receivers.Withdrawn, reason: "Spans were deleted, and its rule has not found it again."}

// BeginPurge is a deletion.Place that starts what Purge waits for. It is done at once.
func (r *Ruler) BeginPurge(ctx context.Context, id tenant.ID, d *deletion.Record) (bool, string, error) {
	_, _, _ = r.Purge(ctx, id, d) // Purge is called again later, and reports the errors
	return true, "", nil
}

// Purge is a deletion.Place for the stored rules, the alerts and their history. Every frontend must run it. It is
// done when the saved state, whoever evaluates the tenant, has nothing that may be deleted.
func (r *Ruler) Purge(ctx context.Context, id tenant.ID, d *deletion.Record) (done bool, waitingFor string, err error) {
	if r.o.Store == nil {
		return true, "", nil
	}
	if err := EraseStoredRules(ctx, r.o, id, d); err != nil {
		return false, "", err
	}
	if err := r.refreshStored(ctx, id); err != nil && !errors.Is(err, stored.ErrUnreadable) {
		return false, "", err
	}
	s, err := loadState(ctx, duty.NewState(r.o.Store, id, dutyName))
	if err != nil && !errors.Is(err, duty.ErrDamaged) {
		return false, "", err
	}
	key, rules := d.ID.String(), r.rulesOf(id)
	nothing := err == nil && rules == noRules && len(s.Rules)+len(s.Ledgers)+len(s.Resolved)+len(s.History) == 0
	done = nothing || slices.Contains(s.Deletions, key) && !s.hasUnconfirmed()

	r.mu.Lock()
	w := r.workers[id]
	_, known := r.deletions[id][key]
	if delete(r.states, id); done {
		if delete(r.deletions[id], key); len(r.deletions[id]) == 0 {
			delete(r.deletions, id)
		}
	} else {
		if r.deletions[id] == nil {
			r.deletions[id] = map[string]bool{}
		}
		r.deletions[id][key] = d.DeletesTenant()
	}
	r.mu.Unlock()
	if done {
		return true, "", nil
	}
	if !known || rules == noRules {
		r.update(func() []tenant.ID { return []tenant.ID{id} }) // restarts the evaluations, or starts a worker
	}
	if w != nil {
		w.dropUnconfirmed()
	}
	return false, "the rules are being evaluated again without the deleted data", nil
}

// EraseStoredRules applies a deletion to the stored rules; see stored.Erase. It uses only Store, Limits and
// Logger of o.
func EraseStoredRules(ctx context.Context, o Options, id tenant.ID, d *deletion.Record) error {
	changed, err := stored.Erase(ctx, o.Store, id, d, o.Limits.Derived(id), &o.Limits.Of(id).Metrics)
	if errors.Is(err, stored.ErrUnreadable) { // retrying would hold up the deletion for ever
		o.Logger.Error("cannot check the stored rules for deleted values", "tenant", id, "deletion", d.ID, "err", err)
		return nil
	}
	if len(changed) > 0 && err == nil {
		o.Logger.Warn("a deletion has removed stored rules, or values that they name; these rules are no longer evaluated", "tenant", id, "deletion", d.ID, "rules", changed)
	}
	return err
}

// PreviewDeletion says what a deletion would remove from the stored rules, the alerts and the objectives.
// It uses only Store and Limits of o.
func PreviewDeletion(ctx context.Context, o Options, d *deletion.Record) ([]string, error) {
	rules, rulesErr := stored.Preview(ctx, o.Store, d, o.Limits.Derived(d.Tenant), &o.Limits.Of(d.Tenant).Metrics)
	s, stateErr := loadState(ctx, duty.NewState(o.Store, d.Tenant, dutyName))
	err := errors.Join(rulesErr, stateErr)
	if d.DeletesTenant() {
		return slices.Concat(
			deletion.CountNote("Stored rules (alerts and SLOs) that would be deleted", len(rules)),
			deletion.CountNote("Past alerts that would be deleted", len(s.History)),
			deletion.CountNote("SLOs whose counts would be deleted", len(s.Ledgers))), err
	}
	return slices.Concat(
		deletion.CountNote("Stored rules that would lose a deleted value, and stop alerting until they are edited", len(rules)),
		deletion.CountNote("Past alerts that would lose their labels from spans, or be deleted if their rule is gone", len(s.History))), err
}

func isUnconfirmed(a alert) bool { return a.Unconfirmed }

func (s *state) hasUnconfirmed() bool {
	for _, rs := range s.Rules {
		if slices.ContainsFunc(rs.Alerts, isUnconfirmed) {
			return true
		}
	}
	return slices.ContainsFunc(s.Resolved, isUnconfirmed)
}

func unconfirmed(alerts []alert) []alert {
	alerts = slices.Clone(alerts)
	for i := range alerts {
		alerts[i].Unconfirmed = true
		alerts[i].Owed = 0
	}
	return alerts
}

// applyDeletions applies the deletions that the state does not list yet. No evaluation may be running.
func (w *worker) applyDeletions(rules *tenantRules) {
	w.mu.Lock()
	due := maps.Clone(w.deletions[w.id])
	w.mu.Unlock()
	w.stateMu.Lock()
	defer w.stateMu.Unlock()
	s := w.state
	maps.DeleteFunc(due, func(key string, _ bool) bool { return slices.Contains(s.Deletions, key) })
	if len(due) == 0 {
		return
	}
	s.Deletions = slices.AppendSeq(slices.Clone(s.Deletions[max(0, len(s.Deletions)-maxDeletions):]), maps.Keys(due))
	s.DeletedAt, s.Resolved = time.Now(), unconfirmed(s.Resolved)
	wholeTenant := slices.Contains(slices.Collect(maps.Values(due)), true)
	if wholeTenant {
		s.History = nil
		s.Tally = nil
		clear(s.Ledgers)
	}
	clear(s.Late)                  // it has hashes of labels
	s.Vanished, s.Blind = nil, nil // they have operations of spans
	s.NamedBy = nil
	// The deletion may have erased the environment of a stored objective, which is then no longer among the rules.
	used, owners := byIndicator(rules.Objectives), rules.byOwner()
	maps.DeleteFunc(s.Ledgers, func(key string, _ *objective.Ledger) bool { return used[key] == nil && objective.NamesEnvironment(key) })
	for key, old := range s.Rules {
		rs := *old
		s.Rules[key] = &rs
		if _, exists := owners[ownerOf(key)]; wholeTenant || !exists || !strings.HasPrefix(key, objectiveKeyPrefix) {
			rs.Alerts = unconfirmed(rs.Alerts)
			rs.Omission = "" // it may name a model
		}
		rs.Former = nil
		for _, f := range old.Former { // the deletion may be of a service or an environment that only they still name
			rs.Former = append(rs.Former, receivers.Former{Labels: f.Labels, Until: f.Until})
		}
	}
	var history []pastAlert
	for _, p := range s.History {
		if p, keep := owners.erase(p); keep {
			history = append(history, p)
		}
	}
	s.History = history
}

// owners has the alerting rules by the result of ownerOf. An objective has the value nil.
type owners map[string]*rulefile.Rule

func (t *tenantRules) byOwner() owners {
	all := owners{}
	for rule := range t.Rules {
		all[ownerOf(rule.Key)] = rule
	}
	for _, o := range t.Objectives {
		all[ownerOf(burnRule{Objective: o}.key())] = nil
	}
	return all
}

// erase returns an alert with only the texts that its rule has. It is not worth keeping if the rule is gone.
func (all owners) erase(p pastAlert) (_ pastAlert, keep bool) {
	rule, exists := all[p.Owner]
	if !exists || strings.HasPrefix(p.Owner, objectiveKeyPrefix) { // the labels of an objective do not come from spans
		return p, exists
	}
	before := len(p.Labels)
	p.Labels, p.Search = maps.Clone(p.Labels), ""
	maps.DeleteFunc(p.Labels, func(name, value string) bool {
		isEnvironment := name == promnames.LabelEnvironment && value == rule.Environment
		return name != model.AlertNameLabel && rule.Labels.Get(name) != value && !isEnvironment
	})
	p.Erased = p.Erased || len(p.Labels) < before
	return p, true
}

// dropUnconfirmed removes the unconfirmed alerts whose time is over.
func (w *worker) dropUnconfirmed() {
	w.stateMu.Lock()
	defer w.stateMu.Unlock()
	s := w.state
	before := len(s.Resolved)
	s.Resolved = slices.DeleteFunc(s.Resolved, func(a alert) bool { return a.Unconfirmed && time.Since(a.ResolvedAt).Abs() > resolveWithin })
	if len(s.Resolved) < before {
		signal(w.urgent)
	}
	for key, old := range s.Rules {
		if time.Since(s.DeletedAt).Abs() < confirmWithin || !slices.ContainsFunc(old.Alerts, isUnconfirmed) {
			continue
		}
		rs := *old
		rs.Alerts, s.Rules[key] = slices.DeleteFunc(slices.Clone(old.Alerts), isUnconfirmed), &rs
		w.alertBytes -= bytesOf(old.Alerts) - bytesOf(rs.Alerts)
		w.end(key, slices.DeleteFunc(slices.Clone(old.Alerts), func(a alert) bool { return !a.Unconfirmed }), spansDeleted)
		signal(w.urgent)
	}
}
