package config

import (
	_ "embed" // docs.txt
	"strings"

	"github.com/clewtrace/clew/cmd/internal/conf"
	"github.com/clewtrace/clew/internal/setting"
)

//go:embed docs.txt
var docs string

// Meanings returns the description of each key and section.
func Meanings() map[string]string {
	out := map[string]string{}
	for line := range strings.Lines(docs) {
		key, text, _ := strings.Cut(strings.TrimSuffix(line, "\n"), ": ")
		out[key] = text
	}
	return out
}

// Comments returns the comments for a printed configuration: each key's description, its limits, and
// its default if the value differs.
func Comments(c *Config) map[string]string {
	d := Default()
	fields, defaults := setting.Fields(c), setting.Fields(&d)
	out := Meanings()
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
