package main

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/clewtrace/clew/cmd/internal/commands/help"
	"github.com/clewtrace/clew/cmd/internal/commands/sharedflags"
	"github.com/clewtrace/clew/internal/cluster/rpc/porttest"
)

var (
	// sharedSets are the flags that a command has all of, or none.
	sharedSets = [][]string{
		{"url", "token", "token-file", "header", "ca", "cert", "key", "insecure-skip-verify", "timeout"},
		{"start", "end"},
		{"query", "query-file"},
	}
	// otherSpellings would mean the same as a shared flag.
	otherSpellings = []string{"endpoint", "server", "host", "addr", "address", "tls", "since", "from", "to", "until", "last", "q", "traceql", "promql", "expr", "json"}
	// serverFlags lists the commands to which the flags of a server apply.
	serverFlags = map[string][]string{
		"target":      {"clew", "clew run", "clew config"},
		"listen-host": {"clew", "clew run", "clew config", "clew leave"},
	}
)

// TestHabits checks that every command has the habits of the others.
func TestHabits(t *testing.T) {
	help.EachCommand(newRootCommand(), func(c *cobra.Command) {
		words := strings.Fields(c.CommandPath())[1:]
		t.Run(strings.Join(words, "_"), func(t *testing.T) {
			if len(words) == 1 && c.GroupID == "" {
				t.Error("it is in no group of the help: add it with help.AddGroup")
			}
			if c.Args == nil && !strings.Contains(c.Use, " ") {
				t.Error("it ignores its arguments: set Args")
			}
			checkFlagHabits(t, c)
			_, err := clew(t, append(words, "--no-such-flag")...)
			if !strings.Contains(fmt.Sprint(err), "see "+c.CommandPath()+" --help") {
				t.Errorf("an unknown flag: %v", err)
			}
			for _, sub := range c.Commands() {
				checkSuggestion(t, words, sub)
			}
		})
	})
}

func checkFlagHabits(t *testing.T, c *cobra.Command) {
	shown := func(name string) bool {
		f := c.Flags().Lookup(name)
		return f != nil && !f.Hidden
	}
	if c.HasAvailablePersistentFlags() {
		t.Error("it has persistent flags, which the help shows also where they do not apply")
	}
	for _, set := range sharedSets {
		if !slices.ContainsFunc(set, shown) {
			continue
		}
		for _, name := range set {
			if !shown(name) || !isShared(c.Flags().Lookup(name)) {
				t.Errorf("take all of %v from package sharedflags: --%s is not from there", set, name)
			}
		}
	}
	output := c.Flags().Lookup("output")
	if output != nil && output.DefValue == "text" && (!isShared(output) || output.Value.Set("xml") == nil) {
		t.Error("take --output from package sharedflags")
	}
	for _, name := range otherSpellings {
		if shown(name) {
			t.Errorf("--%s: use the flag of package sharedflags", name)
		}
	}
	for name, commands := range serverFlags {
		if shown(name) != slices.Contains(commands, c.CommandPath()) || shown("config") && !shown(name) && strings.Contains(c.Long, "--"+name) {
			t.Errorf("the help must show --%s only for %v: see RegisterOffline", name, commands)
		}
	}
	c.Flags().VisitAll(func(f *pflag.Flag) {
		if f.Hidden && strings.Contains(c.Example, "--"+f.Name+" ") {
			t.Errorf("an example has the hidden --%s", f.Name)
		}
		if f.Value.Type() == "duration" && f.Value.Set("1d") != nil {
			t.Errorf("--%s knows no days: use setting.Duration", f.Name)
		}
	})
}

// isShared tells the flags of package sharedflags from imitations by the end of their help, which no command words.
func isShared(f *pflag.Flag) bool {
	own := pflag.NewFlagSet("", pflag.ContinueOnError)
	new(sharedflags.Server).Register(own, "")
	new(sharedflags.Range).Register(own, "", "")
	new(sharedflags.Query).Register(own, "")
	sharedflags.Output(own, new(string))
	return strings.HasSuffix(f.Usage, own.Lookup(f.Name).Usage)
}

// checkSuggestion mistypes a subcommand, alone and with what may follow it.
func checkSuggestion(t *testing.T, parent []string, sub *cobra.Command) {
	if sub.Name() == "help" {
		return
	}
	mistyped := slices.Concat(parent, []string{"x" + sub.Name()})
	for _, args := range [][]string{mistyped, append(slices.Clip(mistyped), "--help"), append(slices.Clip(mistyped), "--its-flag", "1"), append([]string{"help"}, mistyped...)} {
		out, err := clew(t, args...)
		_, suggested, _ := strings.Cut(fmt.Sprint(err), "did you mean")
		if exitStatus(err) != 1 || !strings.Contains(suggested, sub.CommandPath()) || out != "" {
			t.Errorf("clew %s: %v\n%.200s", strings.Join(args, " "), err, out)
		}
	}
}

func TestHelpBeginsWithTheDemo(t *testing.T) {
	out, err := clew(t, "--help")
	_, commands, _ := strings.Cut(out, "clew [command]\n\n")
	if err != nil || !strings.HasPrefix(commands, "Start:\n  demo ") || strings.Contains(out, "Additional Commands") {
		t.Errorf("%v\n%s", err, out)
	}
}

func TestSuggestions(t *testing.T) {
	for args, want := range map[string]string{
		"lod":                 "did you mean clew load?",
		"copy":                "did you mean clew store copy?",
		"search {}":           "clew query",
		"sql select":          "use one of views",
		"delete --since 1h":   "did you mean --start?",
		"query --strta 1h":    "did you mean --start?",
		"check --servce a":    "--service",
		"query --format json": "did you mean --output?",
	} {
		_, err := clew(t, strings.Fields(args)...)
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("clew %s: %v, want %q", args, err, want)
		}
	}
}

func TestMistakesRepeatNoToken(t *testing.T) {
	nobody, _ := porttest.Closed(t)
	for _, mistake := range [][]string{{"-token=secret"}, {"--tokn=secret"}, {"--header", "Authorization Bearer secret=="}, {"--token", "a secret"}} {
		out, err := clew(t, append([]string{"query", "{}", "--url", nobody}, mistake...)...)
		if err == nil || strings.Contains(out+err.Error(), "secret") {
			t.Errorf("%q: %v\n%s", mistake, err, out)
		}
	}
}

// TestSharedFlags runs commands with the shared flags for the server and the time range.
func TestSharedFlags(t *testing.T) {
	c := testConfig(t)
	rules := file(t, `rules: [{query: '{ status = error }', retention: 90d}]`)
	runFor(t, c, func(addr map[string]string) {
		otlp, tempo := addr["ports.otlp_grpc"], "http://"+addr["ports.tempo"]
		_, loaded := clew(t, "load", "--url", otlp, "--replay", "--spans", "100", "--at", "now-1h")
		_, verified := clew(t, "verify", "--otlp-url", otlp, "--url", tempo, "--wait", "0")
		_, throughApp := clew(t, "verify", "--otlp-url", otlp, "--url", addr["ports.jaeger"], "--wait", "0")
		err := errors.Join(loaded, verified, throughApp)
		if err != nil {
			t.Fatal(err)
		}
		send(t, "POST", tempo+"/flush", "")
		try := "retention try " + rules + " --data-dir " + c.DataDir + " --target all --listen-host 127.0.0.1 --output json "
		for args, want := range map[string]string{
			try + "--since 1h":                `"blocks": 1`,
			try + "--since 1h --start now-1h": `"blocks": 1`,
			try + "--since 0":                 `"blocks": 1`,
			try + "--since 1ns":               `"blocks": 0`,
			try + "--start now":               `"blocks": 0`,
			try + "--end now-1h":              `"blocks": 0`,
			try + "--since 1h --start now-2h": "give only one of them",
			"verify --endpoint " + otlp:       "--otlp-url",
			"load --endpoint " + otlp:         "did you mean --url?",
			"import jaeger " + tempo + " --url " + tempo + "/other --data-dir " + t.TempDir(): "give only one of them",
			"delete --url " + tempo + " --query {} --since 1h --yes":                          "unknown flag",
		} {
			out, err := clew(t, strings.Fields(args)...)
			if !strings.Contains(out+fmt.Sprint(err), want) {
				t.Errorf("clew %s: %v, want %s\n%s", args, err, want, out)
			}
		}
	})
}
