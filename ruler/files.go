package ruler

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/clewtrace/clew/ruler/alertmanager"
	"github.com/clewtrace/clew/ruler/rulefile"
	"github.com/clewtrace/clew/storage/tenant"
)

// settle is how long the files must stay unchanged before they are reloaded. An editor truncates a file
// before it writes it, and that must not resolve alerts.
const settle = 250 * time.Millisecond

// tenantRules is one loaded version of a tenant's rule files.
type tenantRules struct {
	*rulefile.Set
	files    []rulefile.File
	replaced chan struct{} // closed when another version replaces it
	// goneAt is when the tenant's files were removed. Its worker keeps running for a while, to resolve its
	// alerts.
	goneAt  time.Time
	checked atomic.Pointer[checkedRules] // see check
}

var noRules = &tenantRules{Set: &rulefile.Set{}}

// rulesOf returns the tenant's current rules. It never returns nil.
func (r *Ruler) rulesOf(id tenant.ID) *tenantRules {
	if t := (*r.rules.Load())[id]; t != nil {
		return t
	}
	return noRules
}

// CheckFiles validates the configured rule files without loading them. It returns a summary line for each
// tenant, and warnings. It uses only the settings and Limits from o.
func (c *Config) CheckFiles(o Options) (report []string, err error) {
	if _, err := alertmanager.New(c.Alertmanager); err != nil {
		return nil, fmt.Errorf("ruler.alertmanager.%w", err)
	}
	read, err := c.read(o.Multitenancy)
	if err != nil {
		return nil, err
	}
	rules, err := c.parse(read, nil)
	for _, id := range slices.Sorted(maps.Keys(rules)) {
		t, of := rules[id], ""
		if o.Multitenancy {
			of = " of " + string(id)
		}
		report = append(report, fmt.Sprintf("rules%s: files %d, rules %d, objectives %d", of, len(t.files), t.count(), len(t.Objectives)))
		for _, w := range append(t.check(&o.Limits.Of(id).Metrics).lines(), dryRun(t.Set, id, &o)...) {
			report = append(report, "warning: "+w)
		}
	}
	return report, err
}

func (t *tenantRules) count() (rules int) {
	for _, g := range t.Groups {
		rules += len(g.Rules)
	}
	return rules
}

func (c *Config) read(multitenancy bool) (map[tenant.ID]rulefile.Tenant, error) {
	if c.Path == "" {
		return nil, nil
	}
	read, err := rulefile.Read(c.Path, multitenancy)
	if err != nil {
		return nil, fmt.Errorf("ruler.path: %w", err)
	}
	for id, name := range c.TenantNames {
		named, ok := read[tenant.ID(name)]
		if _, isID := c.TenantNames[name]; !ok || isID {
			continue
		}
		if _, both := read[tenant.ID(id)]; both {
			named = rulefile.Tenant{Err: fmt.Errorf("ruler.path: the folders %s and %s belong to the same tenant: keep one", name, id)}
		}
		read[tenant.ID(id)] = named
		delete(read, tenant.ID(name))
	}
	return read, nil
}

// parse returns the rules that replace old. A tenant with invalid files keeps its previous rules.
func (c *Config) parse(read map[tenant.ID]rulefile.Tenant, old map[tenant.ID]*tenantRules) (map[tenant.ID]*tenantRules, error) {
	out := map[tenant.ID]*tenantRules{}
	for id, t := range old {
		switch {
		case len(read[id].Files) > 0 || read[id].Err != nil:
			out[id] = t
		case t.goneAt.IsZero():
			out[id] = &tenantRules{Set: noRules.Set, replaced: make(chan struct{}), goneAt: time.Now()}
		case time.Since(t.goneAt) < validity:
			out[id] = t
		}
	}
	var errs []error
	for _, id := range slices.Sorted(maps.Keys(read)) {
		files := read[id].Files
		errs = append(errs, read[id].Err)
		if len(files) == 0 || out[id] != nil && slices.Equal(out[id].files, files) {
			continue
		}
		set, err := rulefile.Parse(files, rulefile.Defaults{Interval: c.EvaluationInterval, Offset: c.QueryOffset})
		if errs = append(errs, err); err == nil {
			out[id] = &tenantRules{Set: set, files: files, replaced: make(chan struct{})}
		}
	}
	return out, errors.Join(errs...)
}

// use makes rules the current rules.
func (r *Ruler) use(rules map[tenant.ID]*tenantRules) {
	old := *r.rules.Swap(&rules)
	for id, t := range old {
		if rules[id] != t {
			close(t.replaced)
		}
	}
	for id, t := range rules {
		if old[id] == t {
			continue
		}
		r.o.Logger.Info("rules read", "tenant", id, "files", len(t.files), "rules", t.count(), "objectives", len(t.Objectives))
		if len(t.check(&r.o.Limits.Known(id).Metrics).lines()) == 0 {
			continue // without waiting for the overrides in the store
		}
		for _, w := range t.check(&r.o.Limits.Of(id).Metrics).lines() {
			r.o.Logger.Warn(w, "tenant", id)
		}
	}
}

// follow polls the rule files for changes until ctx ends.
func (r *Ruler) follow(ctx context.Context) {
	for last := ""; sleep(ctx, r.cfg.Reload); {
		r.forgetStates()
		said := ""
		if err := r.reload(ctx); err != nil {
			said = err.Error()
		}
		if said == last {
			continue
		}
		if last = said; said == "" {
			r.m.stale.Set(0)
			r.o.Logger.Info("the rule files are valid again")
			continue
		}
		r.m.stale.Set(1)
		for line := range strings.Lines(said) {
			r.o.Logger.Error("the rule files are invalid; keeping the previous rules", "err", strings.TrimSpace(line))
		}
	}
}

func (r *Ruler) reload(ctx context.Context) error {
	old := *r.rules.Load()
	read, err := r.cfg.read(r.o.Multitenancy)
	if err != nil {
		return err
	}
	rules, mistakes := r.cfg.parse(read, old)
	if maps.Equal(rules, old) || !sleep(ctx, settle) {
		return mistakes
	}
	again, err := r.cfg.read(r.o.Multitenancy)
	if err != nil {
		return err
	}
	if maps.EqualFunc(read, again, func(a, b rulefile.Tenant) bool { return slices.Equal(a.Files, b.Files) }) {
		r.use(rules)
	}
	return mistakes
}

// sleep waits for d, and returns false if ctx ends first.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return ctx.Err() == nil
	}
}
