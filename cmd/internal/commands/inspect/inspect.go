// Package inspect is clew inspect, which reads and verifies blocks, WALs, manifests and buckets.
package inspect

import (
	"errors"

	"github.com/spf13/cobra"

	"github.com/clewtrace/clew/cmd/internal/commands/sharedflags"
	"github.com/clewtrace/clew/cmd/internal/config"
	"github.com/clewtrace/clew/cmd/internal/status"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/stores"
)

// NewCommand returns clew inspect.
func NewCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "inspect", Short: "Inspect and verify stored data", Args: cobra.NoArgs,
		Long: `Inspect the data that Clew has stored. Clew may be running.
With --verify, all data is read and checked. If there is damage, it is listed
and the exit status is 1.`,
	}
	cmd.AddCommand(newBlockCommand(), newWALCommand(), newManifestCommand(), newBucketCommand())
	return cmd
}

// ErrDamage makes a command exit with status 1 after it has printed its findings.
var ErrDamage = errors.New("damage was found")

// flags are the flags that all inspect commands share.
type flags struct {
	status.Output
	load   func() (*config.Config, error)
	verify bool
}

func (o *flags) register(cmd *cobra.Command, verify string) {
	f := cmd.Flags()
	sharedflags.Output(f, &o.Format)
	f.BoolVar(&o.verify, "verify", false, verify)
	f.IntVar(&o.Limit, "limit", 20, "maximum rows per table; 0 means all. JSON output is never truncated")
	var source config.Flags
	source.RegisterOffline(f)
	o.load = func() (*config.Config, error) { return source.Load(f) }
}

// store opens the configured store for reading.
func (o *flags) store() (backend.Store, error) {
	c, err := o.load()
	if err != nil {
		return nil, err
	}
	return stores.OpenReadOnly(&c.Storage, c.DataDir)
}

// damageTable returns a table with one row for each problem.
func damageTable(problems []string) *status.Table {
	t := &status.Table{Columns: []string{"Damage"}, Empty: "No damage."}
	for _, p := range problems {
		t.Rows = append(t.Rows, []status.Cell{status.Text(p).BadIf(true)})
	}
	return t
}
