// Package checkrollback is clew check-rollback. Package rollback has its checks.
package checkrollback

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/clewtrace/clew/cmd/internal/commands/inspect"
	"github.com/clewtrace/clew/cmd/internal/commands/sharedflags"
	"github.com/clewtrace/clew/cmd/internal/config"
	"github.com/clewtrace/clew/cmd/internal/rollback"
	"github.com/clewtrace/clew/cmd/internal/status"
	"github.com/clewtrace/clew/frontend/notify/receivers"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/stores"
	"github.com/clewtrace/clew/storage/manifest"
)

// ErrObstacle makes the program exit with status 2.
var ErrObstacle = errors.New("cannot be rolled back")

// rollbackFlags are the flags of clew check-rollback.
type rollbackFlags struct {
	config config.Flags
	output status.Output
}

// NewCommand returns clew check-rollback.
func NewCommand() *cobra.Command {
	var o rollbackFlags
	cmd := &cobra.Command{
		Use: "check-rollback RELEASE", Short: "Say whether the store can be rolled back to a release, and what prevents it",
		Long: `Check whether an earlier release can use the store. An obstacle is data that the
release cannot read, would lose, or would fail to delete, or a likely mistake in the
settings that it would obey. A warning names something that it ignores.
Each comes with what to do about it.

RELEASE is a number or a commit:
` + rollback.Known() + `.
A rollback is promised only to the previous release, ` + rollback.Previous().Number + `.

Give the flags with which Clew runs. Nothing is changed, and Clew may be running.
If the data directory has a WAL, that is checked too.

The exit status is 0 if a rollback is possible, 2 if there is an obstacle, and
1 if the check failed.

` + config.Help,
		Example: `  clew check-rollback 0.6.0 --config clew.yaml
  clew check-rollback 4d53d9ba --data-dir /var/lib/clew --output json`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) != 1 {
				return fmt.Errorf("name one release: %s", rollback.Known())
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error { return o.run(cmd, args[0]) },
	}
	o.config.RegisterOffline(cmd.Flags())
	sharedflags.Output(cmd.Flags(), &o.output.Format)
	return cmd
}

func (o *rollbackFlags) run(cmd *cobra.Command, name string) error {
	release, err := rollback.Find(name)
	if err != nil {
		return err
	}
	c, err := o.config.Load(cmd.Flags())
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
		return fmt.Errorf("%s %w to %s", report.Store, ErrObstacle, release)
	}
	return err
}

func checkRollback(ctx context.Context, c *config.Config, release *rollback.Release) (*rollback.Report, error) {
	store, err := stores.OpenReadOnly(&c.Storage, c.DataDir)
	if err != nil {
		return nil, err
	}
	defer store.Close()
	manifests, err := manifest.OpenReadOnly(store)
	if err != nil {
		return nil, err
	}
	checker := NewChecker(c, release, store, manifests)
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

// NewChecker returns the checker of a store that is used with the configuration c.
func NewChecker(c *config.Config, release *rollback.Release, store backend.Store, manifests *manifest.Manifests) *rollback.Checker {
	return &rollback.Checker{Release: release, Store: store, Backend: c.Storage.Backend, Manifests: manifests, Retention: c.Compactor.RetentionOf,
		Settings: func() rollback.Settings { return readSettings(c, store) }}
}

// readSettings reads the files that c names, as they are now.
func readSettings(c *config.Config, store backend.Store) rollback.Settings {
	settings := rollback.Settings{Slips: append(c.Doubtful(), c.DoubtfulLimits()...), RuleSlips: c.DoubtfulRules(), KeysWithAliases: c.KeysWithAliases()}
	if err := c.CheckSizeLimits(); err != nil {
		settings.SizeSlips = []error{err}
	}
	if c.Ruler.ReceiversFile != "" {
		settings.RoutePatterns = func() ([]string, error) {
			f, err := receivers.Read(c.Ruler.ReceiversFile, c.Multitenancy)
			if f == nil { // an unreadable secret still leaves the routes
				return nil, err
			}
			return f.Patterns(), nil
		}
	}
	disk, percent := c.StoreDisk(store), c.Compactor.RetentionDiskPercent
	if disk != nil && percent > 0 {
		settings.DiskExcess = func() (int64, error) {
			d, err := disk()
			return d.Used - d.Limit(percent), err
		}
	}
	return settings
}

// checkRollbackOfWAL checks the WAL, if this machine has one. All releases read its format.
func checkRollbackOfWAL(ctx context.Context, c *config.Config, release *rollback.Release) (found []rollback.Finding, err error) {
	_, err = os.Stat(filepath.Join(c.IngesterDir(), "log"))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	wal, err := inspect.ReadWAL(ctx, c, false)
	if err != nil {
		return nil, err
	}
	for _, t := range wal.Tenants {
		switch {
		case t.Tenant.IsLogs() && !release.HasLogRecords():
			found = append(found, rollback.RecordsInWAL(t.Tenant))
		case t.RecoverableSpans > 0 && !release.HasFlushJournal():
			found = append(found, rollback.Unjournaled(t.Tenant, t.RecoverableSpans))
		}
	}
	return found, nil
}
