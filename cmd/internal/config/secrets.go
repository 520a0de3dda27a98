package config

import (
	"slices"
	"strings"

	"github.com/clewtrace/clew/cmd/internal/conf"
	"github.com/clewtrace/clew/internal/setting"
)

// HideSecrets returns command-line arguments with each assigned value as clew config prints it.
func (c *Config) HideSecrets(args []string) []string {
	fields := setting.Fields(c)
	out := slices.Clone(args)
	for i, arg := range args {
		key, value, _ := strings.Cut(strings.TrimPrefix(arg, "--set="), "=")
		at := slices.IndexFunc(fields, func(f setting.Field) bool { return f.Key == strings.TrimSpace(key) })
		if at >= 0 && value != "" {
			out[i] = strings.TrimSuffix(arg, value) + conf.Text(fields[at].Value)
		}
	}
	return out
}
