package ruler

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/clewtrace/clew/frontend/notify/alertmanager"
	"github.com/clewtrace/clew/frontend/notify/receivers"
	"github.com/clewtrace/clew/frontend/ruler/rulefile"
	"github.com/clewtrace/clew/internal/reload"
	"github.com/clewtrace/clew/internal/wait"
	"github.com/clewtrace/clew/storage/tenant"
)

// settle is how long the files must stay unchanged before they are reloaded. An editor truncates a file
// before it writes it, and that must not resolve alerts.
const settle = 250 * time.Millisecond

// CheckFiles validates the configured rule files and receivers without loading them. It returns a summary line for each
// tenant, and warnings. It uses only the settings and Limits from o.
func (c *Config) CheckFiles(o Options) (report []string, err error) {
	if _, err := alertmanager.New(c.Alertmanager); err != nil {
		return nil, fmt.Errorf("ruler.alertmanager.%w", err)
	}
	if c.ReceiversFile != "" {
		f, err := receivers.Read(c.ReceiversFile, o.Multitenancy)
		if err != nil {
			return nil, fmt.Errorf("ruler.receivers_file: %w", err)
		}
		report = append(report, fmt.Sprintf("notifications: receivers %d, routes %d", len(f.Receivers), len(f.Routes)))
		for _, w := range f.Warnings() {
			report = append(report, "warning: ruler.receivers_file: "+w)
		}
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
		report = append(report, fmt.Sprintf("rules%s: files %d, rules %d, SLOs %d", of, len(t.files), t.count(), len(t.Objectives)))
		for _, w := range append(t.check(&o.Limits.Of(id).Metrics).lines(), dryRun(t.Set, id, &o)...) {
			report = append(report, "warning: "+w)
		}
	}
	return report, err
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
		if len(read[id].Files) > 0 || read[id].Err != nil {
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
		set, err := rulefile.Parse(files, c.defaults())
		if errs = append(errs, err); err == nil {
			out[id] = &tenantRules{Set: set, files: files}
		}
	}
	return out, errors.Join(errs...)
}

// useFiles makes the rules of files current.
func (r *Ruler) useFiles(rules map[tenant.ID]*tenantRules) {
	r.update(func() (changed []tenant.ID) {
		for id := range r.fromFiles {
			if rules[id] == nil {
				changed = append(changed, id)
			}
		}
		for id, t := range rules {
			if r.fromFiles[id] != t {
				changed = append(changed, id)
			}
		}
		r.fromFiles = rules
		return changed
	})
}

// follow polls the rule files for changes until ctx ends.
func (r *Ruler) follow(ctx context.Context) {
	watcher := reload.Watcher{
		Load:      func() error { return r.reload(ctx) },
		Failed:    r.logInvalidFiles,
		Recovered: func() { r.o.Logger.Info("the rule files are valid again") },
		Stale:     r.m.stale,
	}
	for wait.Sleep(ctx, r.cfg.Reload) {
		r.forgetStates()
		r.update(func() []tenant.ID { return nil }) // drops the tenants whose rules have been gone for a while
		_ = watcher.Reload()                        // the watcher has logged the error
	}
}

func (r *Ruler) logInvalidFiles(err error) {
	for line := range strings.Lines(err.Error()) {
		r.o.Logger.Error("the rule files are invalid; keeping the previous rules", "err", strings.TrimSpace(line))
	}
}

func (r *Ruler) reload(ctx context.Context) error {
	old := r.fromFiles // only this goroutine writes it
	read, err := r.cfg.read(r.o.Multitenancy)
	if err != nil {
		return err
	}
	rules, mistakes := r.cfg.parse(read, old)
	if maps.Equal(rules, old) || !wait.Sleep(ctx, settle) {
		return mistakes
	}
	again, err := r.cfg.read(r.o.Multitenancy)
	if err != nil {
		return err
	}
	if maps.EqualFunc(read, again, func(a, b rulefile.Tenant) bool { return slices.Equal(a.Files, b.Files) }) {
		r.useFiles(rules)
	}
	return mistakes
}
