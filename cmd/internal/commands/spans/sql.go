package spans

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/clewtrace/clew/cmd/internal/config"
	"github.com/clewtrace/clew/internal/plural"
	"github.com/clewtrace/clew/internal/transfer/sqlviews"
	"github.com/clewtrace/clew/querier/offline"
)

// NewSQLCommand returns clew sql.
func NewSQLCommand() *cobra.Command {
	var o offlineFlags
	var location string
	views := &cobra.Command{
		Use: "views", Short: "Print the statements that give DuckDB the views spans, events and links", Args: cobra.NoArgs,
		Long: `Print the statements that give DuckDB the views spans, events and links on the blocks
of the configured store. Nothing is copied, and Clew may be running. Each span is in the
views once. Deleted spans and redacted attributes are not, and neither are spans that are
not in a block yet.

The views show the manifest of this moment, so print them again for each session.
Whoever can read the store can read all tenants and namespaces.`,
		Example: `  clew sql views > views.sql && duckdb -init views.sql
  clew sql views --config clew.yaml --tenant acme --start now-1d > views.sql`,
		RunE: func(cmd *cobra.Command, _ []string) error { return printViews(cmd, &o, location) },
	}
	views.Flags().StringVar(&location, "location", "", "folder or URL at which DuckDB finds the store, if that differs from the configuration")
	o.register(views.Flags())
	cmd := &cobra.Command{Use: "sql", Short: "Query the stored spans with SQL", Args: cobra.NoArgs}
	cmd.AddCommand(views)
	return cmd
}

func printViews(cmd *cobra.Command, o *offlineFlags, location string) error {
	within, err := o.within.Parse(time.Now())
	if err != nil {
		return err
	}
	return o.read(cmd, func(c *config.Config, r *offline.Reader, _ int) (err error) {
		options := sqlviews.Options{Within: within, Location: sqlviews.At(location)}
		if location == "" {
			if options.Location, err = sqlviews.Of(&c.Storage, c.DataDir); err != nil {
				return err
			}
		}
		sum, err := sqlviews.Write(cmd.Context(), cmd.OutOrStdout(), r, options)
		if err != nil {
			return err
		}
		fmt.Fprintf(cmd.ErrOrStderr(), "The views read %s of tenant %s and hide %s. Spans that are not in a block yet are missing.\n",
			plural.Of(sum.Blocks, "block"), r.Tenant, plural.Of(sum.Hidden, "row"))
		return nil
	})
}
