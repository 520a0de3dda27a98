package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/clewtrace/clew/cmd/internal/commands/inspect"
	"github.com/clewtrace/clew/cmd/internal/rollback"
	"github.com/clewtrace/clew/cmd/internal/status"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/stores"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
)

// errNoRollback makes the program exit with status 2.
var errNoRollback = errors.New("cannot be rolled back")

// rollbackFlags are the flags of clew check-rollback.
type rollbackFlags struct {
	config configFlags
	output status.Output
}

func newCheckRollbackCommand() *cobra.Command {
	var o rollbackFlags
	cmd := &cobra.Command{
		Use: "check-rollback RELEASE", Short: "Say whether the store can be rolled back to a release, and what prevents it",
		Long: `Check whether an earlier release can use the store. An obstacle is data that the
release cannot read, would lose, or would fail to delete, or a slip in the
settings that it would obey. A warning names something that it ignores.
Each comes with what to do about it.

RELEASE is a number or a commit:
` + rollback.Known() + `.

Give the flags with which Clew runs. Nothing is changed, and Clew may be running.
If the data directory has a WAL, that is checked too.

The exit status is 0 if a rollback is possible, 2 if there is an obstacle, and
1 if the check failed.

` + configHelp,
		Example: `  clew check-rollback 0.2.0 --config clew.yaml
  clew check-rollback bf2859b0 --data-dir /var/lib/clew --output json`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) != 1 {
				return fmt.Errorf("name one release: %s", rollback.Known())
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error { return o.run(cmd, args[0]) },
	}
	o.config.register(cmd.Flags())
	cmd.Flags().StringVar(&o.output.Format, "output", "text", "output format: text or json")
	return cmd
}

func (o *rollbackFlags) run(cmd *cobra.Command, name string) error {
	release, err := rollback.Find(name)
	if err := errors.Join(err, o.output.Check()); err != nil {
		return err
	}
	c, err := o.config.load(cmd.Flags())
	if err != nil {
		return err
	}
	report, err := checkRollback(cmd.Context(), c, release)
	if err != nil {
		return fmt.Errorf("check a rollback to %s: %w", release, err)
	}
	if o.output.Format == "json" {
		err = o.output.Print(cmd.OutOrStdout(), &status.View{Data: report})
	} else {
		err = report.Print(cmd.OutOrStdout())
	}
	if err == nil && !report.Possible {
		return fmt.Errorf("%s %w to %s", report.Store, errNoRollback, release)
	}
	return err
}

func checkRollback(ctx context.Context, c *config, release *rollback.Release) (*rollback.Report, error) {
	store, err := stores.OpenReadOnly(&c.Storage, c.DataDir)
	if err != nil {
		return nil, err
	}
	defer store.Close()
	manifests, err := manifest.OpenReadOnly(store)
	if err != nil {
		return nil, err
	}
	checker := c.rollbackChecker(release, store, manifests)
	found, err := checker.Check(ctx)
	if err != nil {
		return nil, err
	}
	inWAL, err := checkRollbackOfWAL(ctx, c, release)
	if err != nil {
		return nil, err
	}
	return checker.Report(append(found, inWAL...)), nil
}

func (c *config) rollbackChecker(release *rollback.Release, store backend.Store, manifests *manifest.Manifests) *rollback.Checker {
	settings := rollback.Settings{Slips: append(c.doubtful(), c.doubtfulLimits()...), RuleSlips: c.doubtfulRules()}
	if err := c.checkSizeLimits(); err != nil {
		settings.SizeSlips = []error{err}
	}
	disk, percent := storeDisk(c, store), c.Compactor.RetentionDiskPercent
	if disk != nil && percent > 0 {
		settings.DiskExcess = func() (int64, error) {
			d, err := disk()
			return d.Used - d.Limit(percent), err
		}
	}
	return &rollback.Checker{Release: release, Store: store, Backend: c.Storage.Backend, Manifests: manifests, Retention: c.Compactor.RetentionOf, Settings: settings}
}

// checkRollbackOfWAL checks the WAL, if this machine has one. All releases read its format.
func checkRollbackOfWAL(ctx context.Context, c *config, release *rollback.Release) (found []rollback.Finding, err error) {
	_, err = os.Stat(filepath.Join(c.ingesterDir(), "log"))
	if release.HasFlushJournal() || errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	wal, err := inspect.ReadWAL(ctx, &inspect.Config{Storage: c.Storage, DataDir: c.DataDir, IngesterDir: c.ingesterDir()}, false)
	if err != nil {
		return nil, err
	}
	for _, t := range wal.Tenants {
		if t.RecoverableSpans > 0 {
			found = append(found, rollback.Unjournaled(t.Tenant, t.RecoverableSpans))
		}
	}
	return found, nil
}

// warnOfRollback logs what stands in the way of the rollback for which storage.block_format is set. owns may be nil.
func (p *process) warnOfRollback(owns func(string) bool) {
	release := rollback.ForBlockFormat(p.c.Storage.BlockFormat)
	if release == nil {
		return
	}
	checker := p.c.rollbackChecker(release, p.stores.Store, p.manifests)
	checker.Includes = func(id tenant.ID) bool { return owns == nil || owns(string(id)) }
	p.background(func(ctx context.Context) error {
		select {
		case <-p.bucketIsOwn:
			checker.Warn(ctx, p.component("compactor"))
		case <-ctx.Done():
		}
		return nil
	})
}
