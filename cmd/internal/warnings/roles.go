package warnings

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/clewtrace/clew/analysis/traffic"
	"github.com/clewtrace/clew/internal/wait"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

const (
	// rolesRange is the time in which an entry of limits.metrics.roles must match an operation. It has a nightly job.
	rolesRange = 25 * time.Hour
	// maxRolesPause is the longest time between two checks of a tenant's roles. The pauses double up to it, so that an
	// operator soon sees the effect of a change, and a steady state costs little.
	maxRolesPause = time.Hour
	// maxRolesChecks is how many tenants are checked in one round.
	maxRolesChecks = 4
)

// rolesCheck is the latest comparison of a tenant's limits.metrics.roles with its operations.
type rolesCheck struct {
	entries []string
	matched []bool // by entry; nil if nothing is known
	pause   time.Duration
	due     time.Time
}

// rolesWatch is the state of WatchRoles.
type rolesWatch struct {
	*List
	limits *limits.Source
	source rollups.Source
	checks map[tenant.ID]*rolesCheck
}

// WatchRoles warns of the entries of limits.metrics.roles that match nothing. It follows only the tenants that
// are in use, so that idle ones cost no requests.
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
		entries := l.Metrics.Roles
		if len(entries) == 0 {
			delete(w.checks, id)
			continue
		}
		if w.checks[id] == nil || !slices.Equal(w.checks[id].entries, entries) {
			w.checks[id] = &rolesCheck{entries: entries, pause: w.c.Limits.Reload, due: now}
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
	if len(rules.Roles) != len(c.entries) { // they have just changed
		return
	}
	to := rollups.Minute(now.Unix()/60) + 1
	matched, err := traffic.MatchedRoles(ctx, w.source, id, rules, to-rollups.Minute(rolesRange/time.Minute), to)
	if err != nil {
		w.log.Debug("cannot compare limits.metrics.roles with the operations", "tenant", id, "err", err)
		return
	}
	c.matched = matched
}

// unmatched returns the warnings. An entry for all tenants needs a match in only one of them.
func (w *rolesWatch) unmatched() (warnings []string) {
	matched := map[string]bool{} // by the words for an entry
	for id, c := range w.checks {
		where := "limits.metrics.roles"
		if !slices.Equal(c.entries, w.c.Limits.Metrics.Roles) {
			where = fmt.Sprintf("metrics.roles of tenant %s", id)
		}
		for i, found := range c.matched {
			entry := fmt.Sprintf("%s: the entry '%s'", where, c.entries[i])
			matched[entry] = matched[entry] || found
		}
	}
	for _, entry := range slices.Sorted(maps.Keys(matched)) {
		if !matched[entry] {
			warnings = append(warnings, fmt.Sprintf("%s matches no operation of the last %.0f hours, or an earlier entry matches first: "+
				"write the service and the operation as the service's page names them", entry, rolesRange.Hours()))
		}
	}
	return warnings
}
