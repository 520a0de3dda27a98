package runner

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/clewtrace/clew/compactor/retentionfile"
	"github.com/clewtrace/clew/frontend/ruler/stored"
	"github.com/clewtrace/clew/internal/terminal"
	"github.com/clewtrace/clew/internal/transfer/importer"
	"github.com/clewtrace/clew/storage/retention"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

// tenantFor returns the tenant that gets the spans. inSource is its name in the source, if it has one there.
func (r *Runner) tenantFor(inSource string) (tenant.ID, error) {
	name := r.Tenant
	switch {
	case !r.Multitenancy && name != "" && name != string(tenant.Single):
		return "", fmt.Errorf("--tenant %s: multitenancy is off in this configuration, so there is only one tenant", name)
	case !r.Multitenancy:
		return tenant.Single, nil
	case name == "" && inSource == "":
		return "", errors.New("multitenancy is on: name the tenant with --tenant")
	case name == "":
		name = inSource
	}
	id, err := tenant.Parse(name)
	if err != nil {
		return "", fmt.Errorf("%w: choose a valid name with --tenant", err)
	}
	return id, nil
}

// checkpoint is the work that a killed import has to repeat.
const checkpoint = 30 * time.Second

// options returns how spans are imported into a tenant.
func (r *Runner) options(ctx context.Context, id tenant.ID, p *importer.Printer) (o importer.Options, err error) {
	o = importer.Options{Store: r.store, Manifests: r.manifests, Cluster: r.cluster, Tenant: id, Now: r.Now, Range: r.Times,
		MemoryBytes: r.MemoryBytes, Checkpoint: checkpoint, Again: r.Again, DryRun: r.DryRun,
		Report: func(text string) { fmt.Fprintln(r.ErrOut, terminal.Safe(text)) }}
	o.Limits, err = limits.Load(ctx, r.Limits, r.store, id)
	if err != nil {
		return o, err
	}
	o.Policy, err = r.policy(ctx, id)
	if err != nil || r.IncludeRecent {
		return o, err
	}
	rules, err := stored.Load(ctx, r.store, id)
	if err != nil {
		return o, err
	}
	w := r.Watchers
	w.Alerts = w.Alerts || len(rules.Rules) > 0
	o.RecentFrom, p.Watched, err = w.RecentFrom(ctx, r.store, id, o.Policy, r.Now)
	return o, err
}

// policy returns the configured retention and rules, together with those that the store has recorded. It records a
// longer retention, so that a server that lacks the setting keeps the imported spans.
func (r *Runner) policy(ctx context.Context, id tenant.ID) (*retention.Policy, error) {
	configured := r.Compactor.Settings(id)[retention.Spans]
	set, err := retention.UpdateLastSet(ctx, r.store, func(s retention.LastSet) retention.LastSet {
		if r.DryRun {
			return s
		}
		return s.Raised(id, configured)
	})
	if err != nil {
		return nil, err
	}
	if configured.From == retention.Unset {
		configured.Value = max(configured.Value, set.Of(id).Value)
	}
	history, err := retention.Read(ctx, r.store, id)
	if err != nil {
		return nil, err
	}
	file, err := retentionfile.Open(r.Compactor.RetentionRulesFile, nil)
	if err != nil {
		return nil, fmt.Errorf("compactor.retention_rules_file: %w", err)
	}
	p := history.Policy(time.Duration(configured.Value))
	p.Lists = append(p.Lists, retention.Rules{List: r.Compactor.RulesOf(file.File(), id), Rollups: r.Compactor.RollupRetentionOf(id)})
	return p, nil
}
