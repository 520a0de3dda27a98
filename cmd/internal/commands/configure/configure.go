// Package configure is clew config, which prints the configuration and converts Tempo's.
package configure

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/clewtrace/clew/cmd/internal/conf"
	"github.com/clewtrace/clew/cmd/internal/config"
)

// NewCommand returns clew config.
func NewCommand() *cobra.Command {
	var o config.Flags
	var output string
	cmd := &cobra.Command{
		Use: "config", Short: "Print the effective configuration", Args: cobra.NoArgs,
		Long: `Print every configuration key with the value that clew run would use with the
same flags. The YAML output is valid for --config, and describes each key in a
comment. Secrets are not printed.

` + config.Help,
		Example: `  clew config > clew.yaml              # all keys, with their defaults
  clew config --config clew.yaml       # the effective values, validated
  clew config --set ingester.max_live_bytes=2GiB --output json`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			c, err := o.Load(cmd.Flags())
			if err != nil {
				return err
			}
			switch output {
			case "yaml":
				_, err = cmd.OutOrStdout().Write(conf.YAML(c, config.Comments(c)))
			case "json":
				_, err = cmd.OutOrStdout().Write(conf.JSON(c))
			default:
				err = fmt.Errorf("--output %s: want yaml or json", output)
			}
			return err
		},
	}
	o.Register(cmd.Flags())
	cmd.Flags().StringVarP(&output, "output", "o", "yaml", "output format: yaml or json")
	cmd.AddCommand(newFromTempoCommand())
	return cmd
}
