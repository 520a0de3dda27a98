package ruler

import (
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/clewtrace/clew/frontend/ruler/rulefile"
	"github.com/clewtrace/clew/frontend/ruler/stored"
	"github.com/clewtrace/clew/storage/tenant"
)

// tenantRules is one version of a tenant's rules: those of its files, followed by the stored ones.
type tenantRules struct {
	*rulefile.Set
	files  []rulefile.File
	stored []storedRule
	// unmigrated is the stamp of the stored rules until they are migrated, and unmigratedOperations are those that they name.
	unmigrated           string
	unmigratedOperations []string
	// replaced is closed when another version replaces this one.
	replaced chan struct{}
	// goneAt is when the tenant's last rule was removed. Its worker keeps running for a while, to resolve its
	// alerts.
	goneAt  time.Time
	checked atomic.Pointer[checkedRules] // see check
}

// storedRule is a stored rule and what it was parsed into. Either one of rule and objective is set, or unused.
type storedRule struct {
	*stored.Rule
	rule      *rulefile.Rule
	objective *rulefile.Objective
	unused    error             // why it is not evaluated
	former    *stored.Objective // see stored.List.Former
}

var noRules = &tenantRules{Set: &rulefile.Set{}}

// rulesOf returns the tenant's current rules. It never returns nil.
func (r *Ruler) rulesOf(id tenant.ID) *tenantRules {
	if t := (*r.rules.Load())[id]; t != nil {
		return t
	}
	return noRules
}

func (t *tenantRules) count() (rules int) {
	for _, g := range t.Groups {
		rules += len(g.Rules)
	}
	return rules
}

// merge returns the rules of files, which may be nil, together with stored rules.
func merge(files *tenantRules, list []storedRule) *tenantRules {
	t := &tenantRules{Set: &rulefile.Set{}, replaced: make(chan struct{})}
	if files != nil {
		t.files, t.Groups, t.Objectives = files.files, slices.Clone(files.Groups), slices.Clone(files.Objectives)
	}
	for _, s := range list {
		if s.unused == nil {
			s.unused = t.add(s)
		}
		if s.unused != nil {
			s.rule, s.objective = nil, nil
		}
		t.stored = append(t.stored, s)
	}
	return t
}

// add adds a stored rule, unless a file has a rule with its name. The file wins, so that an export can be
// loaded while the stored rules still exist. Their alerts carry on, because the keys are the same.
func (t *tenantRules) add(s storedRule) error {
	taken := func(file string) error {
		return fmt.Errorf("the file %s has a rule with this name, which is used instead", exportName(file))
	}
	if s.objective != nil {
		if i := slices.IndexFunc(t.Objectives, func(o *rulefile.Objective) bool { return o.Name == s.Name }); i >= 0 {
			return taken(t.Objectives[i].File)
		}
		if len(t.Objectives) >= rulefile.MaxObjectives {
			return fmt.Errorf("a tenant can have at most %d SLOs, including those in files", rulefile.MaxObjectives)
		}
		t.Objectives = append(t.Objectives, s.objective)
		return nil
	}
	if i := slices.IndexFunc(t.Groups, func(g *rulefile.Group) bool { return g.Name == s.rule.Group.Name }); i >= 0 {
		return taken(t.Groups[i].File)
	}
	if max(t.count(), len(t.Groups)) >= rulefile.MaxRules {
		return fmt.Errorf("a tenant can have at most %d rules, including those in files", rulefile.MaxRules)
	}
	t.Groups = append(t.Groups, s.rule.Group)
	return nil
}

// update calls change, which modifies r.fromFiles or r.fromStore and returns the tenants that it has changed.
// It then replaces the current rules of those tenants.
func (r *Ruler) update(change func() []tenant.ID) {
	r.sourcesMu.Lock()
	ids, old := change(), *r.rules.Load()
	rules := maps.Clone(old)
	maps.DeleteFunc(rules, func(_ tenant.ID, t *tenantRules) bool { return !t.goneAt.IsZero() && time.Since(t.goneAt) >= validity })
	for _, id := range ids {
		t := merge(r.fromFiles[id], r.fromStore[id].rules)
		if !r.fromStore[id].migrated {
			t.unmigrated = r.fromStore[id].stamp
			t.unmigratedOperations = operationsOf(r.fromStore[id].rules)
		}
		if rules[id] = t; len(t.files)+len(t.stored) == 0 {
			t.goneAt = time.Now()
		}
	}
	r.rules.Store(&rules)
	for id, t := range old {
		if rules[id] != t {
			close(t.replaced)
		}
	}
	r.sourcesMu.Unlock()
	for _, id := range ids {
		t := rules[id]
		r.o.Logger.Info("rules read", "tenant", id, "files", len(t.files), "stored", len(t.stored), "rules", t.count(), "objectives", len(t.Objectives))
		if len(t.check(&r.o.Limits.Known(id).Metrics).lines()) == 0 {
			continue // without waiting for the overrides in the store
		}
		for _, w := range t.check(&r.o.Limits.Of(id).Metrics).lines() {
			r.o.Logger.Warn(w, "tenant", id)
		}
	}
}
