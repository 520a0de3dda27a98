package config

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"text/tabwriter"

	"github.com/spf13/pflag"

	"github.com/clewtrace/clew/cmd/internal/conf"
	"github.com/clewtrace/clew/internal/setting"
)

// Flags are the flags of the commands that read a configuration.
type Flags struct {
	File            string
	Sets            []string
	target, dataDir string
	listenHost      string
}

// Help is the help text that explains the precedence of configuration sources.
const Help = `Configuration comes from these sources, and later ones override earlier ones:
the defaults, the --config file, each --set in order, and flags such as
--data-dir. An unknown key is an error. In the file, ${NAME} in a value expands
to the environment variable NAME, and ${NAME:-default} gives a fallback. The
variables CLEW_DATA_DIR and CLEW_LISTEN_HOST change the defaults of data_dir and
listen_host. clew config prints all keys, and docs/configuration.md explains them.`

// Register adds the flags to a command.
func (o *Flags) Register(f *pflag.FlagSet) {
	d := Default()
	f.StringVar(&o.File, "config", "", "YAML file with the configuration")
	f.StringArrayVar(&o.Sets, "set", nil, "set one key of the configuration: path.to.key=value; repeatable")
	f.StringVar(&o.target, "target", d.Target, "components to run: all, or a comma-separated list of distributor, ingester, frontend, querier, compactor, gateway (key target)")
	f.StringVar(&o.dataDir, "data-dir", d.DataDir, "data directory; created if it does not exist (key data_dir)")
	f.StringVar(&o.listenHost, "listen-host", d.ListenHost, "address to listen on; 0.0.0.0 means all interfaces, and only the gateway authenticates (key listen_host)")
}

// RegisterOffline is Register for a command that starts no server. It hides the flags of a server, but accepts them,
// so that the command can be given the flags with which Clew runs.
func (o *Flags) RegisterOffline(f *pflag.FlagSet) {
	o.Register(f)
	f.Lookup("target").Hidden = true
	f.Lookup("listen-host").Hidden = true
	f.Lookup("data-dir").Usage = "data directory (key data_dir)"
}

// Load merges all configuration sources and validates the result.
func (o *Flags) Load(f *pflag.FlagSet) (*Config, error) {
	c := Default()
	c.fromEnvironment(os.LookupEnv)
	if err := o.decode(&c); err != nil {
		return nil, err
	}
	for _, dedicated := range []struct {
		flag, key string
		from, to  *string
	}{{"target", "target", &o.target, &c.Target}, {"data-dir", "data_dir", &o.dataDir, &c.DataDir}, {"listen-host", "listen_host", &o.listenHost, &c.ListenHost}} {
		if f.Changed(dedicated.flag) {
			*dedicated.to = *dedicated.from
			if dedicated.key == "data_dir" {
				if err := setting.LocateAll("", dedicated.to); err != nil {
					return nil, fmt.Errorf("--data-dir: %w", err)
				}
			}
			c.SetOrigin(dedicated.key, "--"+dedicated.flag)
		}
	}
	if f.Changed("config") && o.File == "" {
		c.doubtEmptyFileName()
	}
	c.fitSizes()
	c.fitBlockAges()
	if err := c.Validate(); err != nil {
		return nil, err
	}
	c.useAliases()
	c.Compactor.SetOrigins(c.Origin)
	return &c, nil
}

// decode applies the file and each --set to c, and reports the errors of all of them.
func (o *Flags) decode(c *Config) error {
	var errs []error
	if o.File != "" {
		inFile, err := conf.Load(c, o.File, os.LookupEnv)
		errs = append(errs, err)
		maps.Copy(c.origins, inFile)
	}
	for _, s := range o.Sets {
		key, err := conf.Set(c, s)
		errs = append(errs, err)
		c.SetOrigin(key, "--set")
	}
	return errors.Join(errs...)
}

// DataDirVariable changes the default of data_dir. It is also the origin of such a value.
const DataDirVariable = "CLEW_DATA_DIR"

// fromEnvironment applies the defaults that a container image sets in the environment.
func (c *Config) fromEnvironment(lookup conf.Lookup) {
	for _, v := range []struct {
		name, key string
		to        *string
	}{{DataDirVariable, "data_dir", &c.DataDir}, {"CLEW_LISTEN_HOST", "listen_host", &c.ListenHost}} {
		if value, ok := lookup(v.name); ok && value != "" {
			*v.to, c.origins[v.key] = value, v.name
		}
	}
}

// Report prints the result of --verify-config: the source of each non-default value, and warnings about
// values that are valid but risky. It fails for the doubtful values that a server would replace or ignore.
func (c *Config) Report(w io.Writer, m MemoryLimit) error {
	slips := slices.Concat([]error{c.CheckSizeLimits()}, c.Doubtful(), c.doubtfulFiles())
	if err := errors.Join(slips...); err != nil {
		return err
	}
	fmt.Fprintln(w, "configuration is valid")
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	defaults := 0
	for _, f := range setting.Fields(c) {
		from, ok := c.origins[f.Key]
		switch {
		case f.Section:
		case ok:
			fmt.Fprintf(table, "  %s\t%s\t%s\n", f.Key, conf.Text(f.Value), from)
		default:
			defaults++
		}
	}
	fmt.Fprintf(table, "  %d keys\t\tdefault\n", defaults)
	if err := table.Flush(); err != nil {
		return err
	}
	fmt.Fprintf(w, "memory limit: %s\n", m)
	if c.Ring.Enabled && c.Ring.ReplicationFactor > 1 {
		fmt.Fprintln(w, c.needs())
	}
	rules, _ := c.checkRuleFiles() // ValidateFiles has already reported errors
	for _, line := range rules {
		fmt.Fprintln(w, line)
	}
	for _, warning := range slices.Concat(c.Warnings(), c.unreachedInFolder(), []string{m.check(c), c.CheckReplicas()}) {
		if warning != "" {
			fmt.Fprintf(w, "warning: %s\n", warning)
		}
	}
	return nil
}
