package spans

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/clewtrace/clew/cmd/internal/commands/inspect"
	"github.com/clewtrace/clew/cmd/internal/conf"
	"github.com/clewtrace/clew/cmd/internal/config"
	"github.com/clewtrace/clew/cmd/internal/status"
	"github.com/clewtrace/clew/internal/plural"
	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/internal/transfer/storecopy"
	"github.com/clewtrace/clew/internal/wait"
	"github.com/clewtrace/clew/storage/backend/stores"
)

// NewStoreCommand returns clew store.
func NewStoreCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "store", Short: "Move data between stores", Args: cobra.NoArgs}
	cmd.AddCommand(newStoreCopyCommand())
	return cmd
}

// copyFlags are the flags of clew store copy.
type copyFlags struct {
	to, from    config.Flags
	fromDir     string
	merge       bool
	distinct    bool
	concurrency int
	progress    time.Duration
}

const maxCopyConcurrency = 64

func newStoreCopyCommand() *cobra.Command {
	var o copyFlags
	cmd := &cobra.Command{
		Use: "copy", Short: "Copy all data to another folder, bucket or prefix, and verify it", Args: cobra.NoArgs,
		Long: `Copy all data from one store to another: blocks, manifests, indexes, pins,
limits, saved queries, stored rules, and the state of rules and remote write.
Stop Clew first.

The destination is the store that --config, --set and --data-dir name, so give
the flags with which Clew will run afterwards. The source is the store that the
data directory last used, with the destination's credentials. The --from flags
name another source, or other credentials.

Every object is read back and compared with the source. If the copy is
interrupted, run the same command again: it writes only what is missing or
differs. Clew does not start with an unfinished copy. No data is deleted from the
source. Spans that are only in the WAL reach the destination after the next start.

The command lists what is missing and exits with status 1 if --merge has to
leave data out, a block or a deletion of the source is incomplete, or a process
with another data directory is running on the source.

` + config.Help,
		Example: `  clew store copy --config s3.yaml
  clew store copy --config s3.yaml --set storage.prefix=new
  clew store copy --from-config old.yaml --config new.yaml
  clew store copy --from-data-dir /var/lib/clew --data-dir /mnt/large/clew`,
		RunE: func(cmd *cobra.Command, _ []string) error { return o.run(cmd) },
	}
	f := cmd.Flags()
	o.to.RegisterOffline(f)
	f.StringVar(&o.from.File, "from-config", "", "YAML file with the configuration of the source")
	f.StringArrayVar(&o.from.Sets, "from-set", nil, "set one key for the source: path.to.key=value; repeatable")
	f.StringVar(&o.fromDir, "from-data-dir", "", "data directory of the source, if it is not that of the destination")
	f.BoolVar(&o.merge, "merge", false, "allow a destination that holds other data, and keep the data of both")
	f.BoolVar(&o.distinct, "distinct", false, "with --merge: the stores never held the same spans, so add up their counts and keep their deletions apart")
	f.IntVar(&o.concurrency, "concurrency", 4, fmt.Sprintf("objects to copy at a time, 1 to %d; each takes up to 40 MiB of memory", maxCopyConcurrency))
	o.progress = 5 * time.Second
	f.Var(setting.Duration{To: &o.progress}, "progress", "time between progress lines on standard error; 0 prints none")
	return cmd
}

func (o *copyFlags) check(f *pflag.FlagSet) error {
	for _, name := range []string{"config", "data-dir", "from-config", "from-data-dir"} {
		// An unset shell variable must not select the default store.
		if flag := f.Lookup(name); flag.Changed && strings.TrimSpace(flag.Value.String()) == "" {
			return fmt.Errorf("--%s is empty: give a path, or omit the flag", name)
		}
	}
	switch {
	case o.concurrency < 1 || o.concurrency > maxCopyConcurrency:
		return fmt.Errorf("--concurrency %d: want 1 to %d", o.concurrency, maxCopyConcurrency)
	case o.distinct && !o.merge:
		return errors.New("--distinct needs --merge")
	}
	return nil
}

func (o *copyFlags) run(cmd *cobra.Command) error {
	ctx := cmd.Context()
	if err := o.check(cmd.Flags()); err != nil {
		return err
	}
	dst, err := o.to.Load(cmd.Flags())
	if err != nil {
		return err
	}
	src, err := o.source(ctx, dst)
	if err != nil {
		return err
	}
	if err := refuseRunningCluster(ctx, src, "source"); err != nil {
		return err
	}
	if err := refuseRunningCluster(ctx, dst, "destination"); err != nil {
		return err
	}
	if err := refuseOwnedDestination(ctx, dst, src); err != nil {
		return err
	}
	from, to := &stores.Place{Config: src.Storage, DataDir: src.DataDir}, &stores.Place{Config: dst.Storage, DataDir: dst.DataDir}
	fmt.Fprintf(cmd.OutOrStdout(), "source:      %s\ndestination: %s\n", from, to)
	progress := new(storecopy.Progress)
	stop := printCopyProgress(cmd.ErrOrStderr(), progress, o.progress)
	res, err := storecopy.CopyPlaces(ctx, from, to, storecopy.Options{Merge: o.merge, Distinct: o.distinct, Concurrency: o.concurrency, Progress: progress, Logger: slog.New(slog.NewTextHandler(cmd.ErrOrStderr(), nil))})
	stop()
	if errors.Is(err, storecopy.ErrRefused) {
		return err
	} else if err != nil {
		return fmt.Errorf("the copy is not finished: %w. Run the same command again to resume it", err)
	}
	printCopied(cmd.OutOrStdout(), res, progress, from, to)
	omitted, stopped := unflushedElsewhere(ctx, src, dst, res.HadRoster)
	for _, process := range stopped {
		fmt.Fprintf(cmd.OutOrStdout(), "Another data directory has used the source (%s): spans that it never flushed reach the destination only if Clew starts there with the destination's settings.\n", process)
	}
	for _, left := range res.Omitted {
		omitted = append(omitted, fmt.Sprintf("tenant %s: %s", left.Tenant, left.Text))
	}
	if res.WALLeft {
		omitted = append(omitted, leftInWAL(ctx, src)...)
	}
	if len(omitted) > 0 {
		return fmt.Errorf("the copy is incomplete, so keep the source. Not copied:\n  %s%s", strings.Join(omitted, "\n  "), o.distinctHint(res.Omitted))
	}
	printComplete(cmd.OutOrStdout(), res, to, len(stopped) > 0)
	return nil
}

// leftInWAL describes the spans that are only in the WAL of a data directory.
func leftInWAL(ctx context.Context, c *config.Config) (left []string) {
	// Clew traces the flush itself, which would leave another span.
	const remedy = "start Clew there with --set self_tracing.enabled=false, send POST /flush, stop it, and merge again"
	r, err := inspect.ReadWAL(ctx, c, false)
	if err != nil {
		return []string{fmt.Sprintf("the WAL in %s, which cannot be read: %v", c.DataDir, err)}
	}
	for _, t := range r.Tenants {
		if spans := t.WaitingSpans + t.RecoverableSpans; spans > 0 {
			left = append(left, fmt.Sprintf("tenant %s: %s in the WAL in %s: %s", t.Tenant, plural.Of(spans, "span"), c.DataDir, remedy))
		}
	}
	return left
}

// distinctHint suggests --distinct if it would copy more.
func (o *copyFlags) distinctHint(omitted []storecopy.Omission) string {
	helps := func(left storecopy.Omission) bool {
		return left.Cause == storecopy.Thinned || left.Cause == storecopy.TenantDeleted
	}
	if o.distinct || !slices.ContainsFunc(omitted, helps) {
		return ""
	}
	return "\nIf the two stores never held the same spans, add --distinct to copy such blocks and traces too."
}

// source returns the configuration of the source. Only its store, data directory and ring count.
func (o *copyFlags) source(ctx context.Context, dst *config.Config) (*config.Config, error) {
	c := new(config.Config)
	*c = *dst
	if o.from.File != "" {
		var err error
		if c, err = (&config.Flags{File: o.from.File, Sets: o.from.Sets}).Load(pflag.NewFlagSet("", pflag.ContinueOnError)); err != nil {
			return nil, fmt.Errorf("--from-config: %w", err)
		}
		if c.Origin("data_dir") == "" || c.Origin("data_dir") == config.DataDirVariable {
			c.DataDir = dst.DataDir
		}
	}
	if o.fromDir != "" {
		c.DataDir = o.fromDir
		if err := setting.LocateAll("", &c.DataDir); err != nil {
			return nil, fmt.Errorf("--from-data-dir: %w", err)
		}
	}
	if o.from.File != "" {
		return c, nil
	}
	previous := stores.Place{Config: c.Storage, DataDir: c.DataDir}
	known, err := previous.UsePrevious(ctx)
	if err != nil {
		return nil, err
	}
	if !known && len(o.from.Sets) == 0 {
		return nil, fmt.Errorf("the data directory %s does not record which store it used: name the source with --from-config, --from-set or --from-data-dir", c.DataDir)
	}
	c.Storage = previous.Config
	if err := applyFromSets(c, o.from.Sets); err != nil {
		return nil, err
	}
	if !c.Storage.Shared() {
		c.Storage.Prefix = "" // that of the destination
	}
	var errs []error
	for _, v := range append(setting.CheckAll(&c.Storage), c.Storage.Check()...) {
		errs = append(errs, fmt.Errorf("source: storage.%w", v))
	}
	return c, errors.Join(errs...)
}

// applyFromSets applies each --from-set to c, and reports the errors of all of them.
func applyFromSets(c *config.Config, sets []string) error {
	var errs []error
	for _, s := range sets {
		if _, err := conf.Set(c, s); err != nil {
			errs = append(errs, fmt.Errorf("--from-set: %w", err))
		}
	}
	return errors.Join(errs...)
}

// refuseRunningCluster fails if a member of a store's ring answers. The lock of a data
// directory shows only the processes on this machine.
func refuseRunningCluster(ctx context.Context, c *config.Config, side string) error {
	if !c.Ring.Enabled || !c.Storage.Shared() {
		return nil
	}
	for _, addr := range c.Ring.Join {
		if conn, err := (&net.Dialer{Timeout: 2 * time.Second}).DialContext(ctx, "tcp", addr); err == nil {
			conn.Close()
			return fmt.Errorf("%w: a process answers at %s (ring.join), so the %s is in use: stop the whole cluster first", storecopy.ErrRefused, addr, side)
		}
	}
	return nil
}

// printCopyProgress prints a line at every interval until stop is called.
func printCopyProgress(w io.Writer, p *storecopy.Progress, interval time.Duration) (stop func()) {
	return wait.Repeat(interval, func(elapsed time.Duration) {
		total, bytes := p.TotalBytes.Load(), p.Bytes.Load()
		if total == 0 {
			fmt.Fprintln(w, "listing the stores")
			return
		}
		fmt.Fprintf(w, "%s: %s written; verified %d of %d objects, %s of %s (%d%%)\n", elapsed.Round(time.Second), status.Bytes(p.WrittenBytes.Load()).Text,
			p.Objects.Load(), p.TotalObjects.Load(), status.Bytes(bytes).Text, status.Bytes(total).Text, 100*bytes/total)
	})
}

func printCopied(w io.Writer, res *storecopy.PlacesResult, p *storecopy.Progress, from, to *stores.Place) {
	objects, written := p.Objects.Load(), p.Written.Load()
	fmt.Fprintf(w, "verified %s, %s: %s written, %s already there\n", plural.Of(int(objects), "object"), status.Bytes(p.Bytes.Load()).Text, status.Count(int(written)).Text, status.Count(int(objects-written)).Text)
	if res.Merged {
		fmt.Fprintln(w, "The destination has kept its own data. Spans that both stores had are counted once.")
	}
	if res.Deletions > 0 {
		fmt.Fprintf(w, "The traces that the source has deleted or redacted, in %s, are so in the destination too.\n", plural.Of(res.Deletions, "request"))
	}
	if res.WALCopied {
		fmt.Fprintf(w, "The WAL was copied to %s. Do not start Clew on %s again.\n", to.DataDir, from.DataDir)
	}
}

// printComplete advises deleting the source only if it cannot hold anything else.
func printComplete(w io.Writer, res *storecopy.PlacesResult, to *stores.Place, otherWALs bool) {
	advice := "; you can delete the source afterwards"
	if otherWALs {
		advice = ""
	}
	if s := res.Source; s.Foreign > 0 {
		fmt.Fprintf(w, "Not copied: %s outside this store's layout, such as %q. Keep them when you delete the source.\n", plural.Of(s.Foreign, "object"), s.FirstForeign)
		advice = ""
	}
	if res.HadRoster && (!to.Shared() || res.Merged) {
		fmt.Fprintln(w, "The source belongs to a cluster: spans that its other ingesters never flushed are not in the destination. Keep the source unless you have flushed them all.")
		advice = ""
	}
	fmt.Fprintf(w, "The copy is complete, and belongs to cluster %q. Start Clew with the destination's settings%s.\n", res.Identity.Cluster, advice)
}
