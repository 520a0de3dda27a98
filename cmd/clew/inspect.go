package main

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/clewtrace/clew/cmd/internal/status"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/stores"
	"github.com/clewtrace/clew/storage/manifest"
)

func newInspectCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "inspect", Short: "Inspect and verify stored data", Args: cobra.NoArgs,
		Long: `Inspect the data that Clew has stored. Clew may be running.
With --verify, all data is read and checked. If there is damage, it is listed
and the exit status is 1.`,
	}
	cmd.AddCommand(newInspectBlockCommand(), newInspectWALCommand(), newInspectManifestCommand(), newInspectBucketCommand())
	return cmd
}

// errDamage makes a command exit with status 1 after it has printed its findings.
var errDamage = errors.New("damage was found")

// inspectFlags are the flags that all inspect commands share.
type inspectFlags struct {
	config configFlags
	output string
	verify bool
	limit  int
}

func (o *inspectFlags) register(cmd *cobra.Command, verify string) {
	f := cmd.Flags()
	f.StringVar(&o.output, "output", "text", "output format: text or json")
	f.BoolVar(&o.verify, "verify", false, verify)
	f.IntVar(&o.limit, "limit", 20, "maximum rows per table; 0 means all. JSON output is never truncated")
	o.config.register(f)
}

// store opens the configured store for reading.
func (o *inspectFlags) store(cmd *cobra.Command) (backend.Store, error) {
	c, err := o.config.load(cmd.Flags())
	if err != nil {
		return nil, err
	}
	return stores.OpenReadOnly(&c.Storage, c.DataDir)
}

// openManifests opens the manifests of a read-only store. It uses list mode, which finds manifests written in
// either mode.
func openManifests(store backend.Store) (*manifest.Manifests, error) {
	return manifest.Open(store, manifest.Options{ListMode: true})
}

// print prints a view in the format that --output selects.
func (o *inspectFlags) print(cmd *cobra.Command, v *status.View) error {
	switch o.output {
	case "text":
		for i := range v.Sections {
			if t := v.Sections[i].Table; t != nil {
				o.shorten(t)
			}
		}
		return v.Print(cmd.OutOrStdout())
	case "json":
		return v.PrintJSON(cmd.OutOrStdout())
	}
	return fmt.Errorf("--output %s: want text or json", o.output)
}

// shorten truncates a table to --limit rows and adds a row that counts the rest.
func (o *inspectFlags) shorten(t *status.Table) {
	if more := len(t.Rows) - o.limit; o.limit > 0 && more > 0 {
		t.Rows = append(t.Rows[:o.limit:o.limit], []status.Cell{status.Text(fmt.Sprintf("… and %s more", status.Count(more).Text))})
	}
}

// maxKey is the longest key that a table shows, in runes.
const maxKey = 40

// keyCell returns a table cell with a key, truncated to maxKey.
func keyCell(s string) status.Cell {
	if s == "" {
		s = `""`
	} else if r := []rune(s); len(r) > maxKey {
		s = string(r[:maxKey-1]) + "…"
	}
	return status.Code(s)
}

// damageTable returns a table with one row for each problem.
func damageTable(problems []string) *status.Table {
	t := &status.Table{Columns: []string{"Damage"}, Empty: "No damage."}
	for _, p := range problems {
		t.Rows = append(t.Rows, []status.Cell{status.Text(p).BadIf(true)})
	}
	return t
}

// plural formats a count with its noun, such as "3 blocks".
func plural[T ~int | ~uint64](n T, thing string) string {
	if n != 1 {
		thing += "s"
	}
	return status.Count(n).Text + " " + thing
}
