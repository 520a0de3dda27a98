package spans

import (
	"cmp"
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/clewtrace/clew/cmd/internal/commands/sharedflags"
	"github.com/clewtrace/clew/cmd/internal/config"
	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/internal/transfer/importer"
	"github.com/clewtrace/clew/internal/transfer/importer/runner"
	"github.com/clewtrace/clew/storage/tenant"
)

// NewImportCommand returns clew import.
func NewImportCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "import", Short: "Import traces from Tempo, Jaeger or files", Args: cobra.NoArgs}
	cmd.AddCommand(newImportTempoCommand(), newImportJaegerCommand(), newImportFilesCommand())
	return cmd
}

const importHelp = `The spans are written straight to Clew's store, so give the configuration with
which Clew runs. With a bucket, Clew may keep running. With a local store, stop
it first. Imported spans age from when they started. If the import is
interrupted, run the same command again: it resumes, and no span counts twice.
docs/import.md says which spans are left out.

` + config.Help

// importFlags are the flags that all imports have.
type importFlags struct {
	config    config.Flags
	runner    runner.Runner // has the flags that need no conversion
	within    sharedflags.Range
	memoryMiB int
}

const minImportMiB, maxImportMiB = 16, 2048

func (o *importFlags) register(f *pflag.FlagSet) {
	o.config.RegisterOffline(f)
	f.StringVar(&o.runner.Tenant, "tenant", "", "tenant in Clew that gets the spans; only with multitenancy")
	o.within.Register(f, "import only spans that started then or later",
		"import only spans that started earlier, such as before Clew received them itself")
	sharedflags.Since(f, "now")
	f.BoolVar(&o.runner.DryRun, "dry-run", false, "read and count, but write nothing")
	f.BoolVar(&o.runner.Again, "again", false, "also read what earlier runs have imported")
	f.BoolVar(&o.runner.IncludeRecent, "include-recent", false, "also import spans that are recent enough to change alerts and the counters of remote write, or to be still unflushed in a cluster")
	f.IntVar(&o.memoryMiB, "memory-mib", 256, fmt.Sprintf("memory for spans that are not in a block yet, %d to %d MiB", minImportMiB, maxImportMiB))
	o.runner.Progress = 5 * time.Second
	f.Var(setting.Duration{To: &o.runner.Progress}, "progress", "time between progress lines on standard error; 0 prints none")
}

// prepare checks the flags and loads the configuration.
func (o *importFlags) prepare(cmd *cobra.Command) (r *runner.Runner, c *config.Config, err error) {
	if o.memoryMiB < minImportMiB || o.memoryMiB > maxImportMiB {
		return nil, nil, fmt.Errorf("--memory-mib %d: want %d to %d", o.memoryMiB, minImportMiB, maxImportMiB)
	}
	r = &o.runner
	r.Now, r.Times, r.MemoryBytes = time.Now(), importer.Always, int64(o.memoryMiB)<<20
	r.Out, r.ErrOut = cmd.OutOrStdout(), &lockedWriter{w: cmd.ErrOrStderr()}
	within, err := o.within.Parse(r.Now)
	if err != nil {
		return nil, nil, err
	}
	r.Times.From, r.Times.To = within.Start, cmp.Or(within.End, r.Times.To)
	c, err = o.config.Load(cmd.Flags())
	if err != nil {
		return nil, nil, err
	}
	if !c.Multitenancy && c.IsAlias(tenant.ID(r.Tenant)) {
		r.Tenant = string(tenant.Single)
	}
	r.Deployment = runner.Deployment{
		Storage: c.Storage, DataDir: c.DataDir, IngesterDir: c.IngesterDir(),
		Multitenancy: c.Multitenancy, InRing: c.Ring.Enabled, Limits: c.Limits, Compactor: c.Compactor,
		MaxBlockAge: max(c.Ingester.Block.MaxAge, c.Ingester.Block.MaxSmallAge),
		Watchers:    importer.Watchers{RemoteWrite: c.RemoteWrite.File != "", MaxLateness: c.RemoteWrite.MaxLateness, Alerts: c.Ruler.Path != "" || len(c.Ruler.Alertmanager.URLs) > 0},
	}
	// An empty value usually comes from a shell variable that is not set.
	cmd.Flags().Visit(func(f *pflag.Flag) {
		if text := strings.TrimSpace(f.Value.String()); text == "" || text == "[]" && f.Value.Type() == "stringSlice" {
			r.Warn("--%s is empty, so it has no effect", f.Name)
		}
	})
	return r, c, nil
}

type lockedWriter struct {
	mu sync.Mutex
	w  io.Writer
}

func (l *lockedWriter) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.w.Write(b)
}
