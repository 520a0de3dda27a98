package help

import (
	"regexp"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/clewtrace/clew/cmd/internal/config"
	"github.com/clewtrace/clew/internal/setting"
)

// Choices lists the allowed values of enumerated flags, and the usual ones of others, by flag name.
var Choices = map[string][]string{
	"protocol":    {"grpc", "http/protobuf", "http/json"},
	"format":      {"parquet", "otlp", "otlp-json"},
	"language":    {"traceql", "promql"},
	"start":       {"now-15m", "now-1h", "now-1d", "now-7d"},
	"compression": {"none", "gzip", "zstd", "snappy"},
}

// fileArgument matches the names that usage lines give to files and folders.
var fileArgument = regexp.MustCompile(`FILE|FOLDER|DIR|PATH|SOURCE|RULES|BLOCK`)

// CompleteValues registers shell completions for flag values and arguments: file names, configuration keys
// or fixed choices. Everything else gets no completion. Call it after all commands have been added to
// root.
func CompleteValues(root *cobra.Command) {
	root.CompletionOptions.SetDefaultShellCompDirective(cobra.ShellCompDirectiveNoFileComp)
	done := map[*pflag.Flag]bool{} // root and clew run share their flags
	EachCommand(root, func(c *cobra.Command) {
		_, args, _ := strings.Cut(c.Use, " ")
		if fileArgument.MatchString(args) {
			c.ValidArgsFunction = completeFile
		}
		c.Flags().VisitAll(func(f *pflag.Flag) {
			if complete := completionOf(f); complete != nil && !done[f] {
				_ = c.RegisterFlagCompletionFunc(f.Name, complete) // cannot fail: f is a flag of c and not yet registered
			}
			done[f] = true
		})
	})
}

// EachCommand calls fn for c and all of its subcommands.
func EachCommand(c *cobra.Command, fn func(*cobra.Command)) {
	fn(c)
	for _, sub := range c.Commands() {
		EachCommand(sub, fn)
	}
}

// completionOf returns the completion function for a flag's values, or nil.
func completionOf(f *pflag.Flag) cobra.CompletionFunc {
	switch f.Name {
	case "config", "from-config", "ca", "cert", "key", "out", "rebuild-index", "query-file", "trace-id-file", "token-file", "kubeconfig":
		return completeFile
	case "data-dir", "from-data-dir":
		return cobra.FixedCompletions(nil, cobra.ShellCompDirectiveFilterDirs)
	case "set", "from-set":
		return completeKey
	case "target":
		return completeTarget
	case "output":
		return cobra.FixedCompletions([]string{f.DefValue, "json"}, cobra.ShellCompDirectiveNoFileComp)
	}
	if c := Choices[f.Name]; c != nil {
		return cobra.FixedCompletions(c, cobra.ShellCompDirectiveNoFileComp)
	}
	return nil
}

func completeFile(_ *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
	if len(args) > 0 {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	return nil, cobra.ShellCompDirectiveDefault
}

// completeKey completes a configuration key, including the equals sign.
func completeKey(_ *cobra.Command, _ []string, begun string) (keys []string, _ cobra.ShellCompDirective) {
	c := config.Default()
	meanings := config.Meanings()
	for _, f := range setting.Fields(&c) {
		if key := f.Key + "="; !f.Section && strings.HasPrefix(key, begun) {
			meaning, _, _ := strings.Cut(strings.TrimPrefix(meanings[f.Key], f.Name()+" "), ". ")
			keys = append(keys, cobra.CompletionWithDesc(key, meaning))
		}
	}
	return keys, cobra.ShellCompDirectiveNoFileComp | cobra.ShellCompDirectiveNoSpace
}

// completeTarget completes the last name in a comma-separated list of components.
func completeTarget(_ *cobra.Command, _ []string, begun string) (targets []string, _ cobra.ShellCompDirective) {
	before := begun[:strings.LastIndexByte(begun, ',')+1]
	for _, name := range append(config.AllRoles.Names(), "all") {
		if target := before + name; strings.HasPrefix(target, begun) {
			targets = append(targets, target)
		}
	}
	return targets, cobra.ShellCompDirectiveNoFileComp
}
