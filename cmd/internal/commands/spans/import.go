package spans

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/clewtrace/clew/cmd/internal/config"
	"github.com/clewtrace/clew/compactor/retentionfile"
	"github.com/clewtrace/clew/frontend/deletions"
	"github.com/clewtrace/clew/internal/plural"
	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/ruler/stored"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/stores"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/retention"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/transfer/importer"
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
	config                       config.Flags
	tenant, start, end           string
	dryRun, again, includeRecent bool
	memoryMiB                    int
	progress                     time.Duration
}

const (
	minImportMiB, maxImportMiB = 16, 2048
	// importCheckpoint is the work that a killed import has to repeat.
	importCheckpoint = 30 * time.Second
)

func (o *importFlags) register(f *pflag.FlagSet) {
	o.config.Register(f)
	f.StringVar(&o.tenant, "tenant", "", "tenant in Clew that gets the spans; only with multitenancy")
	f.StringVar(&o.start, "start", "", "import spans that started at or after this time, such as 2026-01-02T15:04:05Z, 2026-01-02 or now-7d")
	f.StringVar(&o.end, "end", "", "import spans that started before this time; use the time from which Clew has received the same spans itself")
	f.BoolVar(&o.dryRun, "dry-run", false, "read and count, but write nothing")
	f.BoolVar(&o.again, "again", false, "also read what earlier runs have imported")
	f.BoolVar(&o.includeRecent, "include-recent", false, "also import spans that are recent enough to change alerts and the counters of remote write")
	f.IntVar(&o.memoryMiB, "memory-mib", 256, fmt.Sprintf("memory for spans that are not in a block yet, %d to %d MiB", minImportMiB, maxImportMiB))
	o.progress = 5 * time.Second
	f.Var(setting.Duration{To: &o.progress}, "progress", "time between progress lines on standard error; 0 prints none")
}

// importRun is one run of an import command.
type importRun struct {
	*importFlags
	c        *config.Config
	now      time.Time
	times    importer.Range
	out      io.Writer
	errOut   io.Writer // safe for concurrent use
	problems int

	store     backend.Store
	cluster   string
	manifests *manifest.Manifests
	closeAll  func() error
}

// prepare checks the flags and loads the configuration.
func (o *importFlags) prepare(cmd *cobra.Command) (r *importRun, err error) {
	r = &importRun{importFlags: o, now: time.Now(), times: importer.Always, out: cmd.OutOrStdout(), errOut: &lockedWriter{w: cmd.ErrOrStderr()}}
	if o.memoryMiB < minImportMiB || o.memoryMiB > maxImportMiB {
		return nil, fmt.Errorf("--memory-mib %d: want %d to %d", o.memoryMiB, minImportMiB, maxImportMiB)
	}
	if o.start != "" {
		if r.times.From, err = deletions.ParseTime(o.start, r.now); err != nil {
			return nil, fmt.Errorf("--start %w", err)
		}
	}
	if o.end != "" {
		if r.times.To, err = deletions.ParseTime(o.end, r.now); err != nil {
			return nil, fmt.Errorf("--end %w", err)
		}
	}
	if r.times.Empty() {
		return nil, errors.New("--end must be after --start")
	}
	if r.c, err = o.config.Load(cmd.Flags()); err != nil {
		return nil, err
	}
	// An empty value usually comes from a shell variable that is not set.
	cmd.Flags().Visit(func(f *pflag.Flag) {
		if text := f.Value.String(); text == "" || text == "[]" && f.Value.Type() == "stringSlice" {
			r.warn("--%s is empty, so it has no effect", f.Name)
		}
	})
	return r, nil
}

func (r *importRun) warn(format string, args ...any) {
	fmt.Fprintln(r.errOut, "warning:", printable(fmt.Sprintf(format, args...)))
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

// tenantFor returns the tenant that gets the spans. inSource is its name in the source, if it has one there.
func (r *importRun) tenantFor(inSource string) (tenant.ID, error) {
	name := r.tenant
	switch {
	case !r.c.Multitenancy && name != "" && name != string(tenant.Single):
		return "", fmt.Errorf("--tenant %s: multitenancy is off in this configuration, so there is only one tenant", name)
	case !r.c.Multitenancy:
		return tenant.Single, nil
	case name == "" && inSource == "":
		return "", errors.New("multitenancy is on: name the tenant with --tenant")
	case name == "":
		name = inSource
	}
	id, err := tenant.Parse(name)
	if err != nil {
		return "", fmt.Errorf("%w: choose a valid name with --tenant", err)
	}
	return id, nil
}

// run opens the store, calls imports, and turns what could not be read into an error.
func (r *importRun) run(ctx context.Context, imports func() error) error {
	if err := r.open(ctx); err != nil {
		return err
	}
	err := errors.Join(imports(), r.closeAll())
	if err == nil && r.problems > 0 {
		return fmt.Errorf("parts of the source could not be read (%s, named above); the rest is not affected", plural.Of(r.problems, "problem"))
	}
	return err
}

func (r *importRun) open(ctx context.Context) (err error) {
	listMode := false
	switch c := r.c; {
	case r.dryRun:
		listMode, err = true, r.openReadOnly()
	case c.Storage.Shared():
		if r.store, listMode, err = stores.OpenToEdit(ctx, &c.Storage, c.DataDir); err == nil {
			r.closeAll = r.store.Close
		}
	default:
		err = r.openFolder(ctx)
	}
	if err != nil {
		return err
	}
	identity, _, err := backend.ReadIdentity(ctx, r.store)
	if err == nil && identity != nil {
		r.cluster, err = identity.Cluster, identity.Finished(r.store)
		if err == nil && r.c.Storage.ClusterID != "" {
			err = identity.Allows(r.store, r.c.Storage.ClusterID)
		}
	} else if err == nil && !r.dryRun {
		err = fmt.Errorf("no Clew has used %s yet: check the configuration, or start Clew with it once", r.store)
	}
	if err == nil {
		r.manifests, err = manifest.Open(r.store, manifest.Options{Cluster: r.cluster, ListMode: listMode, Shared: r.c.Ring.Enabled})
	}
	if err != nil {
		return errors.Join(err, r.closeAll())
	}
	return nil
}

// openFolder opens a local store as a start of Clew does, and creates it if necessary.
func (r *importRun) openFolder(ctx context.Context) error {
	s, err := stores.Open(ctx, &r.c.Storage, r.c.DataDir, nil, slog.New(slog.NewTextHandler(r.errOut, &slog.HandlerOptions{Level: slog.LevelWarn})))
	if errors.Is(err, vfs.ErrLocked) {
		return fmt.Errorf("the data directory %s is in use: stop Clew first, or wait for the other import", r.c.DataDir)
	} else if err != nil {
		return err
	}
	if err := s.Claim(ctx); err != nil {
		return errors.Join(err, s.Close())
	}
	r.store, r.closeAll = s.Store, s.Close
	return nil
}

// openReadOnly opens the store for a dry run. An empty folder stands in for a local store that does not exist.
func (r *importRun) openReadOnly() (err error) {
	if r.store, err = stores.OpenReadOnly(&r.c.Storage, r.c.DataDir); err == nil {
		r.closeAll = r.store.Close
	}
	if r.c.Storage.Shared() || !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	empty, err := os.MkdirTemp("", "clew-import")
	if err != nil {
		return err
	}
	r.closeAll = func() error { return os.RemoveAll(empty) }
	if r.store, err = readFolder(empty); err != nil {
		return errors.Join(err, r.closeAll())
	}
	return nil
}

// importSource is what one tenant imports.
type importSource struct {
	name string
	unit string // what its units are called
	note string // what the import may miss; may be empty
	// altersSpans is set if the source returns spans differently from how they were sent.
	altersSpans bool
	// list returns the units for some times, and a summary of them.
	list func(wanted importer.Range) (units []importer.Unit, summary string, err error)
}

// into imports a source into a tenant.
func (r *importRun) into(ctx context.Context, id tenant.ID, source importSource) error {
	p := &importer.Printer{Out: r.out, Progress: r.errOut, Unit: source.unit}
	o, err := r.options(ctx, id, p)
	if err != nil {
		return err
	}
	job, err := importer.New(ctx, o)
	if err != nil {
		return err
	}
	units, summary, err := source.list(job.Plan.Wanted)
	if err != nil {
		return err
	}
	job.Select(units)
	fmt.Fprintf(r.out, "From %s into tenant %s of %s\n", printable(source.name), id, &stores.Place{Config: r.c.Storage, DataDir: r.c.DataDir})
	p.Line("Source", "%s", summary)
	if source.note != "" {
		p.Line("Note", "%s", source.note)
	}
	if source.altersSpans && job.Plan.HasIngested && r.end == "" {
		p.Line("Warning", "Clew has received spans itself. Those that the source has too may count twice: set --end to the time when sending to both began")
	}
	p.Plan(job)
	began, stop := time.Now(), p.Follow(job, r.progress)
	result, err := job.Run(ctx)
	stop()
	p.Result(job, &result, time.Since(began))
	if r.problems += result.Problems; err != nil {
		return fmt.Errorf("the import is not finished: %w. Run the same command again to resume it", err)
	}
	return nil
}

func (r *importRun) options(ctx context.Context, id tenant.ID, p *importer.Printer) (o importer.Options, err error) {
	o = importer.Options{Store: r.store, Manifests: r.manifests, Cluster: r.cluster, Tenant: id, Now: r.now, Range: r.times,
		MemoryBytes: int64(r.memoryMiB) << 20, Checkpoint: importCheckpoint, Again: r.again, DryRun: r.dryRun,
		Report: func(text string) { fmt.Fprintln(r.errOut, printable(text)) }}
	if o.Limits, err = importer.LimitsOf(ctx, r.c.Limits, r.store, id); err != nil {
		return o, err
	}
	if o.Policy, err = r.policy(ctx, id); err != nil {
		return o, err
	}
	if o.Format, err = r.blockFormat(ctx, id); err != nil || r.includeRecent {
		return o, err
	}
	rules, err := stored.Load(ctx, r.store, id)
	if err != nil {
		return o, err
	}
	w := importer.Watchers{RemoteWrite: r.c.RemoteWrite.File != "", MaxLateness: r.c.RemoteWrite.MaxLateness,
		Alerts: r.c.Ruler.Path != "" || len(r.c.Ruler.Alertmanager.URLs) > 0 || len(rules.Rules) > 0}
	o.RecentFrom, p.Watched, err = w.RecentFrom(ctx, r.store, id, o.Policy, r.now)
	return o, err
}

// policy returns the configured retention rules, together with those that the compactor has recorded.
func (r *importRun) policy(ctx context.Context, id tenant.ID) (*retention.Policy, error) {
	history, err := retention.Read(ctx, r.store, id)
	if err != nil {
		return nil, err
	}
	file, err := retentionfile.Open(r.c.Compactor.RetentionRulesFile, nil)
	if err != nil {
		return nil, fmt.Errorf("compactor.retention_rules_file: %w", err)
	}
	p := history.Policy(retention.OrForever(r.c.Compactor.RetentionOf(id)))
	p.Lists = append(p.Lists, retention.Rules{List: file.Of(id), Rollups: r.c.Compactor.RollupRetentionOf(id)})
	return p, nil
}

// formatOfEarlierReleases is the newest block format that f494173 and bf2859b0 read.
const formatOfEarlierReleases = 3

// blockFormat returns the format to write. An import does not join the ring, so it judges by the tenant's
// blocks whether the cluster may still have an earlier release. The compactor upgrades the blocks later.
func (r *importRun) blockFormat(ctx context.Context, id tenant.ID) (int, error) {
	if r.c.Storage.BlockFormat != 0 || !r.c.Storage.Shared() {
		return r.c.Storage.BlockFormat, nil
	}
	s, err := r.manifests.Read(ctx, id, 0)
	if err == nil && len(s.Blocks) > 0 && !slices.ContainsFunc(s.Blocks, func(e *manifest.Entry) bool { return e.MinReader > formatOfEarlierReleases }) {
		return formatOfEarlierReleases, nil
	}
	return 0, err
}

// printable keeps the names and contents of foreign files from controlling the terminal.
func printable(text string) string {
	return strings.Map(func(c rune) rune {
		if unicode.IsControl(c) {
			return ' '
		}
		return c
	}, text)
}
