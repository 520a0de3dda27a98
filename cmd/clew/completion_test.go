package main

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/clewtrace/clew/cmd/internal/commands/help"
	"github.com/clewtrace/clew/cmd/internal/conf"
	"github.com/clewtrace/clew/cmd/internal/config"
	"github.com/clewtrace/clew/internal/loadgen/drive"
)

// completed is what a shell offers after some words, and what else it may offer.
func completed(t *testing.T, words ...string) (offers []string, also string) {
	t.Helper()
	out, err := clew(t, append([]string{"__completeNoDesc"}, words...)...)
	if err != nil {
		t.Fatalf("%q: %v", words, err)
	}
	out, _, _ = strings.Cut(out, "\nCompletion ended")
	lines := strings.Split(out, "\n")
	return lines[:len(lines)-1], lines[len(lines)-1]
}

func TestCompletion(t *testing.T) {
	const files, nothing, folders, noSpace = ":0", ":4", ":16", ":6"
	for _, c := range []struct {
		words string // with the one that is begun
		want  []string
		also  string
	}{
		{"ins", []string{"inspect"}, nothing},
		{"inspect b", []string{"block", "bucket"}, nothing},
		{"run --dat", []string{"--data-dir"}, nothing},
		{"run ", nil, nothing},
		{"run --config ", nil, files},
		{"--config ", nil, files},
		{"run --data-dir ", nil, folders},
		{"load --tenant ", nil, nothing},
		{"query ", nil, nothing},
		{"trace ", nil, nothing},
		{"query --language ", []string{"traceql", "promql"}, nothing},
		{"query --token-file ", nil, files},
		{"load --end", nil, nothing},
		{"export --ta", nil, nothing},
		{"import files ", nil, files},
		{"inspect block ", nil, files},
		{"inspect block a ", nil, nothing},
		{"config from-tempo ", nil, files},
		{"inspect wal --output ", []string{"text", "json"}, nothing},
		{"config --output ", []string{"yaml", "json"}, nothing},
		{"run --target dis", []string{"distributor"}, nothing},
		{"run --target distributor,q", []string{"distributor,querier"}, nothing},
		{"config --set ports.otlp_", []string{"ports.otlp_grpc=", "ports.otlp_http="}, noSpace},
		{"--set ports.otlp_g", []string{"ports.otlp_grpc="}, noSpace},
		{"completion ", []string{"bash", "fish", "powershell", "zsh"}, nothing},
	} {
		if got, also := completed(t, strings.Split(c.words, " ")...); !slices.Equal(got, c.want) || also != c.also {
			t.Errorf("%s: %q %s, want %q %s", c.words, got, also, c.want, c.also)
		}
	}
}

// TestCompletedValues checks that Clew accepts every value that shell completion offers.
func TestCompletedValues(t *testing.T) {
	keys, _ := completed(t, "run", "--set", "")
	if len(keys) < 100 {
		t.Errorf("only %d keys", len(keys))
	}
	for _, key := range keys {
		c := config.Default()
		if _, err := conf.Set(&c, key); err != nil && strings.Contains(err.Error(), "unknown key") {
			t.Error(err)
		}
	}
	targets, _ := completed(t, "run", "--target", "")
	for _, target := range targets {
		if _, err := config.ParseTarget(target); err != nil {
			t.Error(err)
		}
	}
	for _, protocol := range help.Choices["protocol"] {
		for _, compression := range help.Choices["compression"] {
			target := drive.Target{Protocol: protocol, Compression: compression}
			if err := target.Validate(); err != nil {
				t.Error(err)
			}
		}
	}
	help.EachCommand(newRootCommand(), func(c *cobra.Command) {
		if f := c.Flags().Lookup("output"); f != nil {
			_, forms, _ := strings.Cut(f.Usage, ": ")
			forms, _, _ = strings.Cut(forms, ",")
			for form := range strings.SplitSeq(forms, " or ") {
				if form != f.DefValue && form != "json" {
					t.Errorf("%s --output can be %s, which no shell offers", c.CommandPath(), form)
				}
			}
		}
	})
}

// TestManualPage checks that the page covers every command and flag. An integration test renders it with
// man.
func TestManualPage(t *testing.T) {
	out, err := clew(t, "man")
	if err != nil {
		t.Fatal(err)
	}
	plain := strings.ReplaceAll(out, `\-`, "-")
	sections := strings.Split(plain, "\n.SS ")
	help.EachCommand(newRootCommand(), func(c *cobra.Command) {
		if !c.HasParent() || c.Name() == "help" {
			return
		}
		i := slices.IndexFunc(sections, func(s string) bool { return strings.HasPrefix(s, `"`+strings.TrimSuffix(c.UseLine(), " [flags]")+`"`) })
		if i < 0 {
			t.Errorf("no section of %s", c.CommandPath())
			return
		}
		c.Flags().VisitAll(func(f *pflag.Flag) {
			flag := regexp.MustCompile(`\n\.B "--` + f.Name + `[ "]|It also accepts.* --` + f.Name + `[,:]`)
			if f.Name != "help" && flag.MatchString(sections[i]) == f.Hidden {
				t.Errorf("%s --%s: hidden in the help: %t, but not so in the page", c.CommandPath(), f.Name, f.Hidden)
			}
		})
	})
	if n := strings.Count(plain, "\n.B \"--data-dir"); n != 1 {
		t.Errorf("--data-dir is explained %d times", n)
	}
}
