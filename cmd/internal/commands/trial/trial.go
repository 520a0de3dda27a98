// Package trial is clew retention try, which reports what retention rules would keep.
package trial

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/clewtrace/clew/cmd/internal/commands/sharedflags"
	"github.com/clewtrace/clew/cmd/internal/config"
	"github.com/clewtrace/clew/cmd/internal/status"
	"github.com/clewtrace/clew/compactor/retentionfile"
	"github.com/clewtrace/clew/internal/plural"
	"github.com/clewtrace/clew/querier/thin"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/backend/stores"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/blocklist"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/retention"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

// NewCommand returns clew retention.
func NewCommand() *cobra.Command {
	var o flags
	try := &cobra.Command{
		Use: "try RULES", Short: "Report what a file of retention rules would keep and save", Args: cobra.ExactArgs(1),
		Long: `Check a file of retention rules, and apply it to the blocks of the configured store
without changing them. Clew may be running. For each rule, the report shows the traces
that it matches, how much of them it would remove now, and how much it would keep in
the long run at the current traffic. Spans that are not in a block yet are left out.
So are log records, which stay as long as their traces.`,
		Example: `  clew retention try retention.yaml --config clew.yaml
  clew retention try retention.yaml --config clew.yaml --tenant acme --start now-6h`,
		RunE: func(cmd *cobra.Command, args []string) error { return o.run(cmd, args[0]) },
	}
	f := try.Flags()
	f.StringVar(&o.tenant, "tenant", "", "read only this tenant")
	o.within.Register(f, "read only the blocks that were stored then or later", "read only the blocks that were stored earlier")
	sharedflags.Since(f, "") // 0 means all blocks
	sharedflags.Output(f, &o.Format)
	o.config.RegisterOffline(f)
	cmd := &cobra.Command{Use: "retention", Short: "Try retention rules", Args: cobra.NoArgs}
	cmd.AddCommand(try)
	return cmd
}

// flags are the flags of clew retention try.
type flags struct {
	status.Output
	config config.Flags
	tenant string
	within sharedflags.Range
}

// Tenant is the report for one tenant. A size in the long run is null if it grows without limit.
type Tenant struct {
	Tenant      tenant.ID   `json:"tenant"`
	Blocks      int         `json:"blocks"`
	Rules       []Rule      `json:"rules"`
	Stored      thin.Amount `json:"stored"`
	Ended       thin.Amount `json:"ended"`
	BytesPerDay float64     `json:"bytes_per_day"`
	LongRun     *float64    `json:"long_run_bytes"`
	Without     *float64    `json:"long_run_bytes_without_rules"`
}

// Rule is the report for one rule. Its query is empty for the traces that match none.
type Rule struct {
	Name      string  `json:"name"`
	Query     string  `json:"query"`
	Share     float64 `json:"share"`
	Retention string  `json:"retention"`
	thin.Outcome
	LongRun *float64 `json:"long_run_bytes"`
}

func (o *flags) run(cmd *cobra.Command, path string) error {
	stored, err := o.within.Parse(time.Now())
	if err != nil {
		return err
	}
	file, err := retentionfile.Read(path)
	if err != nil {
		return err
	}
	c, err := o.config.Load(cmd.Flags())
	if err != nil {
		return err
	}
	store, err := stores.OpenReadOnly(&c.Storage, c.DataDir)
	if err != nil {
		return err
	}
	defer store.Close()
	manifests, err := manifest.OpenReadOnly(store)
	if err != nil {
		return err
	}
	ctx := cmd.Context()
	ids, err := manifests.Tenants(ctx)
	if err != nil {
		return err
	}
	for _, id := range file.Tenants() {
		if !slices.Contains(ids, id) && !c.IsAlias(id) {
			fmt.Fprintf(cmd.ErrOrStderr(), "warning: %s has rules for tenant %s, which has no blocks\n", path, id)
		}
	}
	for _, warning := range c.Compactor.AliasWarnings(file) {
		fmt.Fprintln(cmd.ErrOrStderr(), "warning:", warning)
	}
	if o.tenant != "" {
		ids = slices.DeleteFunc(ids, func(id tenant.ID) bool { return string(id) != o.tenant })
	}
	if len(ids) == 0 {
		return fmt.Errorf("the rules are valid, but %s has no blocks to try them on: check --config and --tenant", store)
	}
	tenantLimits, err := limits.New(c.Limits, limits.Options{})
	if err != nil {
		return err
	}
	cache, err := block.NewCache(64<<20, nil)
	if err != nil {
		return err
	}
	defer cache.Close()
	blocks, v, all := blocklist.New(store, manifests, blocklist.Options{Cache: cache}), &status.View{}, []*Tenant{}
	for _, id := range slices.Sorted(slices.Values(ids)) {
		recorded, err := retention.Read(ctx, store, id)
		if err != nil {
			return err
		}
		byDefault := recorded.Limits[retention.Spans].With(c.Compactor.Settings(id)[retention.Spans], time.Now(), 0)
		policy := &retention.Policy{Default: time.Duration(byDefault.Value()), Lists: []retention.Rules{{List: c.Compactor.RulesOf(file, id)}}}
		t, err := try(derived.NewContext(ctx, tenantLimits.Of(id).Derived()), blocks, id, policy, stored)
		if err != nil {
			return fmt.Errorf("tenant %s: %w", id, err)
		}
		all, v.Sections = append(all, t), append(v.Sections, t.section())
	}
	v.Data = all
	return o.Print(cmd.OutOrStdout(), v)
}

func try(ctx context.Context, blocks *blocklist.List, id tenant.ID, p *retention.Policy, stored storage.TimeRange) (*Tenant, error) {
	s, err := blocks.View(ctx, id, 0)
	if err != nil {
		return nil, err
	}
	job := retention.Job{Policy: p, Now: time.Now()}
	for _, e := range s.Blocks {
		at := uint64(e.Committed)
		if e.Traces() > 0 && at >= stored.Start && (stored.End == 0 || at < stored.End) {
			job.Blocks = append(job.Blocks, e)
		}
	}
	outcomes, err := thin.Try(ctx, blocks, id, s, job)
	if errors.As(err, new(*retention.UnreadableError)) {
		return nil, fmt.Errorf("%w; if compaction has removed the block meanwhile, use --start to read less", err)
	} else if err != nil {
		return nil, err
	}
	t := &Tenant{Tenant: id, Blocks: len(job.Blocks), LongRun: new(0.0)}
	add := func(name string, r retention.Rule, outcome thin.Outcome) {
		tried := Rule{name, r.Query, float64(r.Share) / retention.All, retention.Text(r.Retention), outcome, longRun(outcome.BytesPerDay, r.Retention)}
		t.Stored.Add(outcome.Matched)
		t.Ended.Add(outcome.Ended)
		if t.Rules, t.BytesPerDay = append(t.Rules, tried), t.BytesPerDay+outcome.BytesPerDay; tried.LongRun == nil {
			t.LongRun = nil
		} else if t.LongRun != nil {
			*t.LongRun += *tried.LongRun
		}
	}
	for i, r := range p.Lists[0].List {
		add(cmp.Or(r.Name, "rule "+strconv.Itoa(i+1)), r, outcomes[r.ID()])
	}
	add("no rule", retention.Rule{Retention: p.Default, Share: retention.All}, outcomes[0])
	t.Without = longRun(t.BytesPerDay, p.Default)
	return t, nil
}

func longRun(bytesPerDay float64, keep time.Duration) *float64 {
	if keep == retention.Forever && bytesPerDay > 0 {
		return nil
	}
	return new(bytesPerDay * keep.Hours() / 24)
}

func (t *Tenant) section() status.Section {
	size := func(bytes *float64) status.Cell {
		if bytes == nil {
			return status.Cell{Text: "no limit", Number: true}
		}
		return status.Bytes(int64(*bytes))
	}
	percent := func(share float64) status.Cell {
		return status.Cell{Text: strconv.FormatFloat(100*share, 'g', 3, 64) + " %", Number: true}
	}
	amount := func(a thin.Amount) string {
		return fmt.Sprintf("%s, %s, %s", plural.Of(a.Traces, "trace"), plural.Of(a.Spans, "span"), size(&a.Bytes).Text)
	}
	table := &status.Table{Columns: []string{"Rule", "Query", "Share", "Retention", "Traces", "Spans", "Of all spans", "Size", "Removed now", "In the long run"}}
	for _, r := range t.Rules {
		query := status.Key(cmp.Or(r.Query, "–"))
		table.Rows = append(table.Rows, []status.Cell{status.Text(r.Name), query, percent(r.Share), status.Text(r.Retention), status.Count(r.Matched.Traces), status.Count(r.Matched.Spans),
			percent(float64(r.Matched.Spans) / float64(max(t.Stored.Spans, 1))), size(&r.Matched.Bytes), size(&r.Ended.Bytes), size(r.LongRun)})
	}
	result := fmt.Sprintf("%s with these rules, and %s without", size(t.LongRun).Text, size(t.Without).Text)
	switch {
	case t.BytesPerDay == 0:
		result = "unknown, because no block was read that retention rules have not downsampled yet"
	case t.LongRun == nil || t.Without == nil:
	case *t.LongRun < *t.Without:
		result += fmt.Sprintf(": they save %.0f %%", 100*(1 - *t.LongRun / *t.Without))
	case *t.LongRun > *t.Without:
		result += fmt.Sprintf(": they add %.0f %%", 100*(*t.LongRun / *t.Without - 1))
	}
	return status.Section{Title: "Tenant " + string(t.Tenant), Note: "Sizes are estimated from the numbers of spans. The rollups of removed spans come on top, and so do the log records of kept traces.", Table: table, Facts: []status.Fact{
		{Name: "Read", Value: status.Text(plural.Of(t.Blocks, "block") + ": " + amount(t.Stored))},
		{Name: "Removed now", Value: status.Text(amount(t.Ended))},
		{Name: "Traffic", Value: status.Text(size(&t.BytesPerDay).Text + " a day")},
		{Name: "In the long run", Value: status.Text(result)},
	}}
}
