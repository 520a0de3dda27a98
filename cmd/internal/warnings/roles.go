package warnings

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/internal/wait"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

const (
	// rolesRange is the time in which an entry of limits.metrics.roles or outcomes must match. It has a nightly job.
	rolesRange = 25 * time.Hour
	// maxRolesPause is the longest time between two checks of a tenant's roles. The pauses double up to it, so that an
	// operator soon sees the effect of a change, and a steady state costs little.
	maxRolesPause = time.Hour
	// maxRolesChecks is how many tenants are checked in one round.
	maxRolesChecks = 4
)

// rolesCheck is the latest comparison of a tenant's limits.metrics.roles and outcomes with its spans.
type rolesCheck struct {
	roles, outcomes []string
	matched         []bool // by entry, the roles first; nil if nothing is known
	pause           time.Duration
	due             time.Time
}

// rolesWatch is the state of WatchRoles.
type rolesWatch struct {
	*List
	limits *limits.Source
	source rollups.Source
	checks map[tenant.ID]*rolesCheck
}

// WatchRoles warns of the entries of limits.metrics.roles and outcomes that match nothing. It follows only the tenants
// that are in use, so that idle ones cost no requests.
func (w *List) WatchRoles(ctx context.Context, l *limits.Source, source rollups.Source) {
	roles := &rolesWatch{List: w, limits: l, source: source, checks: map[tenant.ID]*rolesCheck{}}
	for now := range wait.Every(ctx, w.c.Limits.Reload) {
		roles.checkDue(ctx, now)
		w.set("the roles of operations", roles.unmatched())
	}
}

func (w *rolesWatch) checkDue(ctx context.Context, now time.Time) {
	var due []tenant.ID
	for id, l := range w.limits.InUse() {
		m := &l.Metrics
		if len(m.Roles)+len(m.Outcomes) == 0 {
			delete(w.checks, id)
			continue
		}
		if c := w.checks[id]; c == nil || !slices.Equal(c.roles, m.Roles) || !slices.Equal(c.outcomes, m.Outcomes) {
			w.checks[id] = &rolesCheck{roles: m.Roles, outcomes: m.Outcomes, pause: w.c.Limits.Reload, due: now}
		}
		if !w.checks[id].due.After(now) {
			due = append(due, id)
		}
	}
	slices.SortFunc(due, func(a, b tenant.ID) int { return w.checks[a].due.Compare(w.checks[b].due) })
	for _, id := range due[:min(len(due), maxRolesChecks)] {
		w.check(ctx, id, w.checks[id], now)
	}
	maps.DeleteFunc(w.checks, func(_ tenant.ID, c *rolesCheck) bool { return now.Sub(c.due) > rolesRange })
}

func (w *rolesWatch) check(ctx context.Context, id tenant.ID, c *rolesCheck, now time.Time) {
	ctx, cancel := context.WithTimeout(ctx, w.c.Findings.Timeout)
	defer cancel()
	c.due = now.Add(c.pause)
	c.pause = min(2*c.pause, maxRolesPause)
	rules := traffic.RulesOf(w.limits, id)
	if len(rules.Roles) != len(c.roles) || len(rules.Outcomes) != len(c.outcomes) { // they have just changed
		return
	}
	to := rollups.Minute(now.Unix()/60) + 1
	matched, err := traffic.MatchedEntries(ctx, w.source, id, rules, to-rollups.Minute(rolesRange/time.Minute), to)
	if err != nil {
		w.log.Debug("cannot compare limits.metrics.roles and outcomes with the operations", "tenant", id, "err", err)
		return
	}
	c.matched = matched
}

// unmatched returns the warnings. An entry for all tenants needs a match in only one of them.
func (w *rolesWatch) unmatched() []string {
	matched := map[string]bool{} // by the warning for an entry
	note := func(id tenant.ID, key, thing string, entries, ofAll []string, found []bool) {
		where := "limits.metrics." + key
		if !slices.Equal(entries, ofAll) {
			where = fmt.Sprintf("metrics.%s of tenant %s", key, id)
		}
		for i, entry := range entries {
			warning := fmt.Sprintf("%s: the entry '%s' matches no %s of the last %.0f hours, or an earlier entry matches first: "+
				"write the service and the operation as the service's page names them", where, entry, thing, rolesRange.Hours())
			matched[warning] = matched[warning] || found[i]
		}
	}
	for id, c := range w.checks {
		if c.matched != nil {
			note(id, "roles", "operation", c.roles, w.c.Limits.Metrics.Roles, c.matched)
			note(id, "outcomes", "span", c.outcomes, w.c.Limits.Metrics.Outcomes, c.matched[len(c.roles):])
		}
	}
	return slices.DeleteFunc(slices.Sorted(maps.Keys(matched)), func(warning string) bool { return matched[warning] })
}
