package main

import (
	_ "embed" // config_docs.txt
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/clewtrace/clew/cmd/internal/conf"
	"github.com/clewtrace/clew/internal/setting"
)

func newConfigCommand() *cobra.Command {
	var o configFlags
	var output string
	cmd := &cobra.Command{
		Use: "config", Short: "Print the effective configuration", Args: cobra.NoArgs,
		Long: `Print every configuration key with the value that clew run would use with the
same flags. The YAML output is valid for --config, and describes each key in a
comment. Secrets are not printed.

` + configHelp,
		Example: `  clew config > clew.yaml              # all keys, with their defaults
  clew config --config clew.yaml       # the effective values, validated
  clew config --set ingester.max_live_bytes=2GiB --output json`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			c, err := o.load(cmd.Flags())
			if err != nil {
				return err
			}
			switch output {
			case "yaml":
				_, err = cmd.OutOrStdout().Write(conf.YAML(c, configComments(c)))
			case "json":
				_, err = cmd.OutOrStdout().Write(conf.JSON(c))
			default:
				err = fmt.Errorf("--output %s: want yaml or json", output)
			}
			return err
		},
	}
	o.register(cmd.Flags())
	cmd.Flags().StringVar(&output, "output", "yaml", "output format: yaml or json")
	cmd.AddCommand(newFromTempoCommand())
	return cmd
}

//go:embed config_docs.txt
var configDocs string

// configMeanings returns the description of each key and section.
func configMeanings() map[string]string {
	out := map[string]string{}
	for line := range strings.Lines(configDocs) {
		key, text, _ := strings.Cut(strings.TrimSuffix(line, "\n"), ": ")
		out[key] = text
	}
	return out
}

// configComments returns the comments for a printed configuration: each key's description, its limits, and
// its default if the value differs.
func configComments(c *config) map[string]string {
	d := defaultConfig()
	fields, defaults := setting.Fields(c), setting.Fields(&d)
	out := configMeanings()
	for i := range fields {
		f := &fields[i]
		text := out[f.Key]
		if limits := setting.Limits(f, fields); limits != "" {
			text += "\nLimits: " + limits
		}
		if was := conf.Text(defaults[i].Value); !f.Section && was != conf.Text(f.Value) {
			text += "\nDefault: " + was
		}
		out[f.Key] = text
	}
	return out
}
