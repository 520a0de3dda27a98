package spans

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/clewtrace/clew/cmd/internal/commands/sharedflags"
	"github.com/clewtrace/clew/cmd/internal/config"
	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/internal/transfer/importer/jaeger"
	"github.com/clewtrace/clew/internal/transfer/importer/runner"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/stores"
)

// tempoImport holds the flags of clew import tempo.
type tempoImport struct {
	importFlags
	from    config.Flags
	tenants []string
}

func newImportTempoCommand() *cobra.Command {
	var o tempoImport
	cmd := &cobra.Command{
		Use: "tempo SOURCE", Short: "Import Tempo's blocks from a folder or a bucket", Args: cobra.ExactArgs(1),
		Long: `Import the blocks of Grafana Tempo, newest first. They must have the encoding
vParquet4 or vParquet5. Nothing in the source is changed, and Tempo may keep running.

SOURCE holds a folder for each of Tempo's tenants. It is a folder, or
s3://BUCKET/PREFIX, gs://BUCKET/PREFIX or azure://CONTAINER/PREFIX. A bucket is read
with the endpoint and the credentials in Clew's own storage settings, unless the
--from flags give others.

` + importHelp,
		Example: `  clew import tempo /var/tempo/blocks --end now
  clew import tempo s3://tempo-traces --config clew.yaml --end 2026-01-02T15:00:00Z
  clew import tempo s3://tempo-traces --config clew.yaml --end now --from-set storage.s3.region=eu-west-1 --from-tenant acme`,
		RunE: func(cmd *cobra.Command, args []string) error { return o.run(cmd, args[0]) },
	}
	f := cmd.Flags()
	o.register(f)
	f.StringSliceVar(&o.tenants, "from-tenant", nil, "read only this tenant of Tempo; repeatable. Each tenant keeps its name unless --tenant is set")
	f.StringVar(&o.from.File, "from-config", "", "YAML file in Clew's format with the storage settings for Tempo's bucket")
	f.StringArrayVar(&o.from.Sets, "from-set", nil, "set one key for Tempo's bucket: storage.path.to.key=value; repeatable")
	return cmd
}

func (o *tempoImport) run(cmd *cobra.Command, where string) error {
	r, c, err := o.prepare(cmd)
	if err != nil {
		return err
	}
	source, err := o.openSource(c, where)
	if err != nil {
		return err
	}
	defer source.Close()
	return r.Tempo(cmd.Context(), source, o.tenants)
}

// openSource opens Tempo's folder or bucket read-only.
func (o *tempoImport) openSource(own *config.Config, where string) (backend.Store, error) {
	if where == "" {
		return nil, errors.New("SOURCE is empty: name Tempo's folder or bucket")
	}
	scheme, rest, isBucket := strings.Cut(where, "://")
	if !isBucket {
		return runner.ReadFolder(where)
	}
	c := new(*own)
	if o.from.File != "" {
		var err error
		if c, err = (&config.Flags{File: o.from.File}).Load(pflag.NewFlagSet("", pflag.ContinueOnError)); err != nil {
			return nil, fmt.Errorf("--from-config: %w", err)
		}
	}
	if err := applyFromSets(c, o.from.Sets); err != nil {
		return nil, err
	}
	s := &c.Storage
	if !s.UseBucket(scheme, rest) {
		return nil, errors.New("the source must be a folder, s3://BUCKET/PREFIX, gs://BUCKET/PREFIX or azure://CONTAINER/PREFIX")
	}
	var errs []error
	for _, v := range append(setting.CheckAll(s), s.Check()...) {
		errs = append(errs, fmt.Errorf("source: storage.%w (set it with --from-set)", v))
	}
	if len(errs) > 0 {
		return nil, errors.Join(errs...)
	}
	return stores.OpenReadOnly(s, "")
}

// jaegerImport holds the flags of clew import jaeger.
type jaegerImport struct {
	importFlags
	server   sharedflags.Server
	services []string
	rate     float64
	depth    int
}

const maxJaegerRate, maxJaegerDepth = 1000, 10_000

func newImportJaegerCommand() *cobra.Command {
	o := jaegerImport{server: sharedflags.Server{Timeout: 2 * time.Minute}}
	cmd := &cobra.Command{
		Use: "jaeger [URL]", Short: "Import the traces of a running Jaeger, through its query API", Args: cobra.MaximumNArgs(1),
		Long: `Import the traces of a running Jaeger, newest first, whatever its database is. URL,
or --url, is that of Jaeger's UI. Clew sends one search at a time, and at most --rate
a second.

` + importHelp,
		Example: `  clew import jaeger http://jaeger:16686 --start now-7d --end now
  clew import jaeger http://jaeger:16686 --config clew.yaml --end 2026-01-02T15:00:00Z --rate 2`,
		RunE: o.run,
	}
	f := cmd.Flags()
	o.register(f)
	f.StringArrayVar(&o.services, "service", nil, "import only the traces that have a span of this service, which Jaeger need not list; repeatable")
	f.Float64Var(&o.rate, "rate", 10, fmt.Sprintf("requests a second to Jaeger, above 0 and up to %d", maxJaegerRate))
	f.IntVar(&o.depth, "search-depth", 200, fmt.Sprintf("traces to ask for in one search, 2 to %d", maxJaegerDepth))
	o.server.RegisterForeign(f, "URL of Jaeger's UI")
	return cmd
}

func (o *jaegerImport) run(cmd *cobra.Command, args []string) error {
	if len(args) > 0 {
		if o.server.URL != "" && o.server.URL != args[0] {
			return errors.New("the argument and --url name different servers: give only one of them")
		}
		o.server.URL = args[0]
	}
	r, _, err := o.prepare(cmd)
	if err != nil {
		return err
	}
	options, err := o.options()
	if err != nil {
		return err
	}
	defer options.Client.CloseIdleConnections()
	return r.Jaeger(cmd.Context(), options)
}

func (o *jaegerImport) options() (out jaeger.Options, err error) {
	out = jaeger.Options{Rate: o.rate, Depth: o.depth, Services: o.services}
	if inRange := o.rate > 0 && o.rate <= maxJaegerRate; !inRange {
		return out, fmt.Errorf("--rate %g: want above 0 and up to %d", o.rate, maxJaegerRate)
	}
	if o.depth < 2 || o.depth > maxJaegerDepth {
		return out, fmt.Errorf("--search-depth %d: want 2 to %d", o.depth, maxJaegerDepth)
	}
	if slices.Contains(o.services, "") {
		return out, errors.New("--service is empty: want the name of a service")
	}
	out.Header, err = o.server.Header()
	if err != nil {
		return out, err
	}
	out.URL, err = o.server.Base()
	if err != nil {
		return out, errors.New("want the URL of Jaeger's UI, such as http://jaeger:16686")
	}
	out.Client, err = o.server.Client()
	if err != nil {
		return out, err
	}
	for _, c := range out.Client.Transport.(*http.Transport).TLSClientConfig.Certificates {
		if c.Leaf != nil {
			out.Subject = fmt.Sprint(c.Leaf.Subject, c.Leaf.DNSNames, c.Leaf.URIs)
		}
	}
	return out, nil
}

func newImportFilesCommand() *cobra.Command {
	var o importFlags
	cmd := &cobra.Command{
		Use: "files PATH...", Short: "Import files of OTLP, or of Jaeger's or Zipkin's JSON", Args: cobra.MinimumNArgs(1),
		Long: `Import files, or all files below folders. The format is recognized by the content:
OTLP in protobuf or JSON, what the Collector's file exporter writes, and the JSON of
Jaeger and Zipkin. A file may be compressed with gzip, zstd or bzip2. A PATH may
be a pipe, and - is standard input.

` + importHelp,
		Example: `  clew import files traces.json
  xz -dc traces.jsonl.xz | clew import files -
  clew import files /var/lib/otelcol/traces --config clew.yaml --tenant acme`,
		RunE: func(cmd *cobra.Command, paths []string) error {
			r, _, err := o.prepare(cmd)
			if err != nil {
				return err
			}
			return r.Files(cmd.Context(), paths, cmd.InOrStdin())
		},
	}
	o.register(cmd.Flags())
	return cmd
}
