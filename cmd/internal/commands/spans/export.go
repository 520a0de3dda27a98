package spans

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/clewtrace/clew/cmd/internal/commands/sharedflags"
	"github.com/clewtrace/clew/cmd/internal/config"
	"github.com/clewtrace/clew/cmd/internal/status"
	"github.com/clewtrace/clew/internal/plural"
	"github.com/clewtrace/clew/internal/transfer/export"
	"github.com/clewtrace/clew/querier/offline"
)

// exportFlags are the flags of clew export.
type exportFlags struct {
	offlineFlags
	query       sharedflags.Query
	out, format string
	wholeTraces bool
}

// NewExportCommand returns clew export.
func NewExportCommand() *cobra.Command {
	o := exportFlags{query: sharedflags.Query{Text: "{}"}}
	cmd := &cobra.Command{
		Use: "export", Short: "Write the spans that a TraceQL query selects as Parquet or OTLP", Args: cobra.NoArgs,
		Long: `Write the spans that a TraceQL search selects into a folder: as the flat Parquet tables
spans, events and links, partitioned by hour, or as OTLP. Each span is written once.
Deleted spans and redacted attributes are not written.

The command reads the blocks of the configured store, and Clew may be running. Spans that
are not in a block yet are left out. Later deletions do not reach the exported files.`,
		Example: `  clew export --out yesterday --start now-1d
  clew export --config clew.yaml --tenant acme --query '{ status = error }' --whole-traces --format otlp --out errors`,
		RunE: func(cmd *cobra.Command, _ []string) error { return o.run(cmd) },
	}
	f := cmd.Flags()
	o.query.Register(f, "TraceQL search that selects the spans")
	f.BoolVar(&o.wholeTraces, "whole-traces", false, "write all spans of the traces that have a selected span")
	f.StringVar(&o.out, "out", "", "folder to write to; it must be empty or missing")
	f.StringVar(&o.format, "format", string(export.Parquet), "parquet, otlp (protobuf) or otlp-json (JSON lines)")
	o.register(f)
	cmd.MarkFlagsMutuallyExclusive("query", "query-file")
	return cmd
}

func (o *exportFlags) run(cmd *cobra.Command) error {
	format, err := export.ParseFormat(o.format)
	switch {
	case err != nil:
		return fmt.Errorf("--format %w", err)
	case o.out == "" || o.out == "-" || strings.Contains(o.out, "://"):
		return errors.New("--out: name a local folder; to export to a bucket, upload that folder afterwards")
	}
	selection, err := o.selection(cmd.InOrStdin())
	if err != nil {
		return err
	}
	return o.read(cmd, func(_ *config.Config, r *offline.Reader, spare int) error {
		res, err := export.Run(cmd.Context(), r, selection, export.Options{Folder: o.out, Format: format, BufferBytes: spare, Progress: exportProgress(cmd.ErrOrStderr())})
		if err != nil {
			return err
		}
		fmt.Fprintf(cmd.OutOrStdout(), "Exported %s of tenant %s to %s: %s, %s. Spans that are not in a block yet were left out.\n",
			plural.Of(res.Spans, "span"), r.Tenant, o.out, plural.Of(res.Files, "file"), status.Bytes(res.Bytes).Text)
		if res.Thinned > 0 && format != export.Parquet {
			fmt.Fprintf(cmd.ErrOrStderr(), "warning: OTLP cannot hold the weights that retention rules have given %s\n", plural.Of(res.Thinned, "span"))
		}
		if deleted, err := r.DeletedSince(cmd.Context()); err != nil {
			fmt.Fprintf(cmd.ErrOrStderr(), "warning: cannot tell whether data was deleted during the export: %v\n", err)
		} else if deleted {
			fmt.Fprintln(cmd.ErrOrStderr(), "warning: data was deleted during the export, and the files may still have it: delete them and export again")
		}
		return nil
	})
}

func (o *exportFlags) selection(stdin io.Reader) (*offline.Selection, error) {
	within, err := o.within.Parse(time.Now())
	if err != nil {
		return nil, err
	}
	text, err := o.query.Read(stdin)
	if err != nil {
		return nil, err
	}
	flag := "--query"
	if o.query.File != "" {
		flag = "--query-file"
	}
	selection, err := offline.NewSelection(text, within, o.wholeTraces)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", flag, err)
	}
	return selection, nil
}

// exportProgress returns a function that prints a line every ten seconds.
func exportProgress(w io.Writer) func(done, total int64) {
	last := time.Now()
	return func(done, total int64) {
		if time.Since(last) >= 10*time.Second {
			last = time.Now()
			fmt.Fprintf(w, "Searched %s of %s\n", status.Count(int(done)).Text, plural.Of(int(total), "stored span"))
		}
	}
}
