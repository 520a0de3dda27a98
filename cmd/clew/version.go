package main

import (
	"fmt"
	"runtime/debug"
	"strings"

	"github.com/spf13/cobra"

	"github.com/clewtrace/clew/cmd/internal/buildinfo"
	"github.com/clewtrace/clew/cmd/internal/commands/sharedflags"
	"github.com/clewtrace/clew/cmd/internal/status"
)

// version is set by release builds with -ldflags "-X main.version=…".
var version = "0.7.0-dev"

// A binary built by go install takes its version from the module.
func init() {
	if info, ok := debug.ReadBuildInfo(); ok {
		version = versionOf(version, info)
	}
}

// versionOf returns the version of the downloaded module if source is a development version. Otherwise it
// returns source.
func versionOf(source string, info *debug.BuildInfo) string {
	if strings.HasSuffix(source, "-dev") && info.Main.Sum != "" && info.Main.Version != "" {
		return strings.TrimPrefix(info.Main.Version, "v")
	}
	return source
}

func newVersionCommand() *cobra.Command {
	var output string
	cmd := &cobra.Command{
		Use: "version", Short: "Print the version and build information", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			b := buildinfo.Read(version)
			if output == "json" {
				return (&status.View{Data: b}).PrintJSON(cmd.OutOrStdout())
			}
			_, err := fmt.Fprintln(cmd.OutOrStdout(), b)
			return err
		},
	}
	sharedflags.Output(cmd.Flags(), &output)
	return cmd
}
