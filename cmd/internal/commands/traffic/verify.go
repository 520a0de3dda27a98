package traffic

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"github.com/spf13/cobra"

	"github.com/clewtrace/clew/cmd/internal/commands/sharedflags"
	"github.com/clewtrace/clew/cmd/internal/verify"
	"github.com/clewtrace/clew/internal/loadgen/drive"
	"github.com/clewtrace/clew/internal/setting"
)

// verifyFlags is the command line of clew verify.
type verifyFlags struct {
	targetFlags
	otlpURL     string
	traces      int
	wait        time.Duration
	every, keep time.Duration
	listen      string
	output      string
	retried     bool
	mayBeWebApp bool // false for the default URL, which is that of Tempo's API
}

// NewVerifyCommand returns clew verify.
func NewVerifyCommand() *cobra.Command {
	var o verifyFlags
	cmd := &cobra.Command{
		Use:   "verify",
		Short: "Write traces, read them back in every way, and compare",
		Long: `Write a few traces over OTLP, read them back by ID, by search, with TraceQL, with
metrics queries and by the values of tags, and compare all of it with what was
written: every attribute, event and link.

By default it runs once, prints a report, and exits with status 1 if any check
fails. With --every it repeats until it is stopped. Each round also rereads older
traces, which have moved from memory to blocks by then. Failures are logged, and
counted in /metrics on --listen.

A result is wrong if it lacks data or has data that was never written, and does
not say so. It is incomplete if it does say so. With --wait 0, acknowledged spans
must be visible immediately.

Each round makes two pushes (four with --retried) and eight queries, and eight more
with --every. The queries use Tempo's API, so any server that has it can be
verified. The traces have the services clew-verify-edge, clew-verify-orders and
clew-verify-payment.`,
		Example: `  clew verify
  clew verify --otlp-url otlp.example.com:4317 --url https://tempo.example.com --tenant acme
  clew verify --every 30s --wait 0`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			o.mayBeWebApp = cmd.Flags().Changed("url")
			return o.run(cmd.Context(), cmd.OutOrStdout(), cmd.ErrOrStderr())
		},
	}
	f := cmd.Flags()
	f.SortFlags = false
	o.server.URL = "http://localhost:3200"
	o.register(f, "URL to read from: that of the web app, of a tenant at the gateway, or of Tempo's API")
	f.Lookup("protocol").Usage = "grpc or http/protobuf"
	f.StringVar(&o.otlpURL, "otlp-url", "", otlpHelp)
	f.IntVar(&o.traces, "traces", 3, "traces to write in each round")
	o.wait = 5 * time.Second
	f.Var(setting.Duration{To: &o.wait}, "wait", "how long a result may be wrong before the check fails")
	f.Var(setting.Duration{To: &o.every}, "every", "repeat at this interval until stopped")
	o.keep = 24 * time.Hour
	f.Var(setting.Duration{To: &o.keep}, "keep", "with --every: maximum age of the traces that are reread; must be below the retention")
	f.StringVar(&o.listen, "listen", "127.0.0.1:3290", "with --every: address of /metrics; empty: none")
	f.BoolVar(&o.retried, "retried", false, "send each push twice, like a client that missed the response; its spans must count once")
	sharedflags.Output(f, &o.output)
	return cmd
}

func (o *verifyFlags) run(ctx context.Context, stdout, stderr io.Writer) error {
	switch {
	case o.traces < 1 || o.traces > 100:
		return fmt.Errorf("--traces %d: want 1 to 100", o.traces)
	case o.wait < 0 || o.every < 0:
		return errors.New("--wait and --every must not be negative")
	case o.target.Protocol == drive.HTTPJSON:
		return errors.New("--protocol http/json: clew verify sends protobuf, so use grpc or http/protobuf")
	}
	o.server.PreferTenant(stderr)
	if err := o.complete(o.otlpURL); err != nil {
		return err
	}
	client, err := o.server.Client()
	if err != nil {
		return err
	}
	client.CheckRedirect = nil // it only reads
	base, err := o.server.Base()
	if err != nil {
		return err
	}
	senders, err := drive.Open(ctx, &o.target, drive.NewMeter(), 1, true)
	if err != nil {
		return err
	}
	defer senders[0].Close()
	cfg := verify.Config{Query: base.String(), Headers: o.target.Headers, Traces: o.traces, Wait: o.wait, Retried: o.retried, Client: client}
	if o.mayBeWebApp {
		cfg.Prefix = o.server.TempoPrefix
	}
	v := verify.New(cfg, senders[0])
	if o.every > 0 {
		return o.verifyRepeatedly(ctx, v, cfg.Query, slog.New(slog.NewTextHandler(stderr, nil)))
	}
	r := verify.NewRound()
	write := v.Write(ctx, r)
	if !write.Result.Good() {
		return fmt.Errorf("write traces to %s: %s", o.target.Endpoint, write.Differs[0])
	}
	report := v.Read(ctx, r)
	if ctx.Err() != nil {
		return errors.New("stopped before all traces were read")
	}
	if o.output == "json" {
		enc := json.NewEncoder(stdout)
		enc.SetIndent("", "  ")
		err = enc.Encode(report)
	} else {
		_, err = io.WriteString(stdout, report.Text())
	}
	if err == nil && !report.Good() {
		err = fmt.Errorf("%s returned wrong results", cfg.Query)
	}
	return err
}

// verifyRepeatedly verifies repeatedly until ctx ends, and serves metrics on --listen.
func (o *verifyFlags) verifyRepeatedly(ctx context.Context, v *verify.Verifier, base string, log *slog.Logger) error {
	reg := prometheus.NewRegistry()
	m := verify.NewMetrics(reg)
	at := ""
	if o.listen != "" {
		mux := http.NewServeMux()
		mux.Handle("GET /metrics", promhttp.HandlerFor(reg, promhttp.HandlerOpts{}))
		l, err := new(net.ListenConfig).Listen(ctx, "tcp", o.listen)
		if err != nil {
			return fmt.Errorf("--listen %s: %w", o.listen, err)
		}
		at = l.Addr().String() // the system may have chosen the port
		s := &http.Server{Handler: mux, ReadHeaderTimeout: 10 * time.Second}
		failed := make(chan error, 1)
		go func() { failed <- s.Serve(l) }()
		defer s.Close()
		var cancel context.CancelCauseFunc
		ctx, cancel = context.WithCancelCause(ctx)
		defer cancel(nil)
		go func() {
			if err := <-failed; !errors.Is(err, http.ErrServerClosed) {
				cancel(fmt.Errorf("--listen %s: %w", o.listen, err))
			}
		}()
	}
	log.Info("verifying until stopped", "query", setting.HideURL(base), "every", o.every, "metrics", at)
	v.Run(ctx, o.every, o.keep, m, log)
	if err := context.Cause(ctx); !errors.Is(err, context.Canceled) {
		return err
	}
	return nil
}
