// Package traffic has the commands that send generated spans: clew load and clew verify.
package traffic

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/clewtrace/clew/cmd/internal/commands/sharedflags"
	"github.com/clewtrace/clew/internal/loadgen"
	"github.com/clewtrace/clew/internal/loadgen/drive"
	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/internal/vfs"
)

// loadFlags is the command line of clew load.
type loadFlags struct {
	targetFlags
	fleet           string
	seed            uint64
	at              string
	rate            float64
	spans, traces   int64
	duration        time.Duration
	window          time.Duration
	spansPerRequest int
	lateTraces      float64
	pausedTraces    float64
	retried         float64
	faults          []string
	regions, daily  bool
	assistant, logs bool

	sample                      loadSampleFlags
	idsInNames, idsWithoutRoute float64
	podRestarts                 time.Duration
	given                       func(flag string) bool // whether the command line has a flag

	replay      bool
	connections int
	aheadMiB    int64
	out         string
	output      string
	quiet       bool
}

// NewLoadCommand returns clew load.
func NewLoadCommand() *cobra.Command {
	var o loadFlags
	cmd := &cobra.Command{
		Use:   "load",
		Short: "Send realistic traffic: the traces of a simulated fleet of services",
		Long: `Send realistic traffic to an OTLP endpoint and report the result.

The traffic simulates a shop with twenty services in eight languages: HTTP and
gRPC calls, databases, caches, queues, failures with stack traces, links, traces
of two to more than a thousand spans, and a few spans that arrive late. A trace
has about 20 spans, and a span about 435 bytes. With --paused-traces some traces
resume hours or days later, and with --retried some requests are sent twice, as
in real fleets.

--fleet large-shop adds an API with short traces to the shop. It has over 600
operations, and two million spans have over 100,000 users and more distinct
statements.

--fleet mesh simulates a service for signing documents instead. Its calls pass
through Envoy sidecars, and it has queue workers, cron jobs, a service without
span kinds, and operations that are rarely called.

Spans are sent by the exporter of the OpenTelemetry Go SDK, as in an application.
With --replay they are encoded in advance, so that the load generator uses little
CPU. The same --seed, --at and counts produce the same spans, and with --replay
or --out the same bytes.

With --rate N, spans carry the time at which they are sent. At full speed
(--rate 0, the default with --replay), 20,000 spans cover one second of simulated
time, or all spans cover --window. The simulated time ends at --at. Without a
limit on spans or traces, it starts one hour before --at.

--fault injects a fault. Callers wait for a slow service, and usually fail when
it fails. A fault is a kind, followed by options. These are the kinds, with the
defaults of their own options:

  slow factor=4             calls take longer
  creep factor=4 over=30m   calls take longer and longer
  errors share=0.3          calls fail, with exception=TYPE message=TEXT
  status code=401 share=0.5 calls are rejected, which is no error of the server
  delay delay=200ms         the network before a service is slow; caller=NAME
                            selects one edge
  down                      calls fail without a span of the service, and its
                            consumers and jobs stop; caller=NAME cuts one edge
  silent                    calls, messages or cron runs stop without an error
  traffic factor=5          traffic surges, or falls with a factor below 1
  lag delay=3m              messages wait in their queue
  n+1 factor=10             each request makes more calls to callee=NAME or to
                            the dependency
  retries share=0.7 attempts=10   calls fail at once, and callers try again
  deploy                    a harmless new version
  node number=1             the pods of all services on one of the 10 nodes fail
                            (share=1), or have effect=slow (factor=10) or
                            effect=down. Besides, it takes only from and until
  zone number=1             the same for one of the 5 zones

These options say where and when. An unknown name prints the valid ones.

  service=checkout      the calls to this service; operation=NAME narrows them
  dependency=pg-orders  a database, cache or outside service
  version=5.2.0         only in this version. A new one arrives when the fault
                        begins, on pods=5 of the 10
  region=us-east-1      only there; pod=3 only on that pod
  customer=c-002        mesh: only for this customer.id; min-pages=100 only for
                        documents of that size
  from=-10m until=-2m   relative to --at, or absolute times; default: always

With --output json, the report says where each fault was and how many calls it
affected. The spans of cron jobs, and those that a fault adds, come on top of
--rate and --spans. Those that a fault removes are not made up for.

--sample sends only a share of the traces, chosen by the last 56 bits of the trace
ID as OpenTelemetry's consistent samplers do. They are a subset of the traffic
without --sample: --rate, --spans and --traces count before sampling. The report
shows what was sent, and the true totals. --sample-as chooses how each span
records its probability. With --sample 0.25:

  tracestate    the trace state is ot=th:c
  probability   the attribute sampling.probability is 0.25
  one-in-n      the attribute SampleRate is 4

--ids-in-names puts numbers, UUIDs, hashes and SQL literals into span names, as
badly instrumented services do. --pod-restarts replaces each pod from time to
time by one with a new name, k8s.pod.uid and service.instance.id.

--assistant adds a service that answers customers with a language model and tools.
Its spans come on top of --rate, about 1 %, and the shop's spans stay the same. It
is on by default, except with --replay, --out, --spans, --traces or --sample.

--logs also sends log records: warnings, exceptions and the assistant's messages.
The spans stay the same. If the server refuses records, they are dropped and
counted. The default is that of --assistant, but off with --rate 0.

Progress goes to standard error once a second, and the report to standard output.`,
		Example: `  clew load                                     # 1,000 spans a second until ctrl-C
  clew load --rate 200 --duration 10m --tenant acme
  clew load --replay --spans 1000000            # as fast as possible
  clew load --fault 'errors service=payment region=us-east-1 from=5m'
  clew load --replay --spans 400000 --window 1h --fault 'slow service=checkout version=5.2.0 from=-10m'
  clew load --fleet mesh --fault 'delay service=auth delay=300ms from=10m'
  clew load --sample 0.01 --sample-errors 1     # all traces with errors, 1 % of the rest
  clew load --replay --spans 1000000 --window 24h --ids-in-names 0.2 --pod-restarts 6h
  clew load --protocol http/protobuf --url https://otlp.example.com --ca ca.pem
  clew load --replay --spans 100000 --at 2026-01-02T03:04:05Z --out spans.bin`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if o.replay && !cmd.Flags().Changed("rate") {
				o.rate = 0
			}
			if !cmd.Flags().Changed("seed") {
				o.seed = uint64(rand.Uint32())
			}
			isDemo := !slices.ContainsFunc([]string{"replay", "out", "spans", "traces", "sample"}, cmd.Flags().Changed)
			if !cmd.Flags().Changed("assistant") {
				o.assistant = isDemo
			}
			if !cmd.Flags().Changed("logs") {
				o.logs = isDemo && o.rate > 0
			}
			o.given = cmd.Flags().Changed
			return o.run(cmd.Context(), cmd.OutOrStdout(), cmd.ErrOrStderr())
		},
	}
	f := cmd.Flags()
	f.SortFlags = false
	o.register(f, otlpHelp)
	f.StringVar(&o.fleet, "fleet", string(loadgen.Shop), "the simulated system: shop, large-shop or mesh")
	f.Float64Var(&o.rate, "rate", 1000, "spans per second; 0 means full speed")
	f.Int64Var(&o.spans, "spans", 0, "stop after the trace that reaches this many spans; 0 means no limit")
	f.Int64Var(&o.traces, "traces", 0, "stop after this many traces; 0 means no limit")
	f.Var(setting.Duration{To: &o.duration}, "duration", "stop after this time; 0 means no limit")
	f.IntVar(&o.connections, "connections", 4, "number of connections, each with one request in flight")
	f.IntVar(&o.spansPerRequest, "spans-per-request", 500, "spans in a full request")
	f.Uint64Var(&o.seed, "seed", 0, "seed of the traffic generator (default random)")
	f.StringVar(&o.at, "at", "now", "reference `time` of the spans, "+sharedflags.TimeForms)
	f.Var(setting.Duration{To: &o.window}, "window", "with --rate 0, spread the timestamps over this duration")
	f.Float64Var(&o.lateTraces, "late-traces", 0.01, "share of traces with spans that arrive seconds to minutes late")
	f.Float64Var(&o.pausedTraces, "paused-traces", 0, "share of traces that pause and resume hours or days later, but within --window; real fleets have about 0.001")
	f.Float64Var(&o.retried, "retried", 0, "share of requests that are sent again some seconds later, as if the response was lost; 0.01 simulates a bad network")
	f.StringArrayVar(&o.faults, "fault", nil, "fault to inject, as in 'slow service=checkout factor=4 from=-10m'; may be repeated")
	f.BoolVar(&o.regions, "regions", false, "put the pods into four regions, as any --fault does")
	f.BoolVar(&o.daily, "daily", false, "follow a daily curve: 60 % more than the mean at 15:00 UTC, 60 % less at 03:00")
	f.BoolVar(&o.assistant, "assistant", false, "add a service that calls a language model (default true, but see above)")
	f.BoolVar(&o.logs, "logs", false, "also send log records (default true, but see above)")
	o.sample.register(f)
	f.Float64Var(&o.idsInNames, "ids-in-names", 0, "share of spans with a unique ID in their name, from 0 to 1")
	f.Float64Var(&o.idsWithoutRoute, "ids-without-route", 0.5, "with --ids-in-names, the share of the renamed HTTP server spans that lack http.route, from 0 to 1")
	f.Var(setting.Duration{To: &o.podRestarts}, "pod-restarts", "mean time between two restarts of each pod, in span time, from 1m to 365d; 0 means never")
	f.BoolVar(&o.replay, "replay", false, "encode requests beforehand and send them without an SDK")
	f.Int64Var(&o.aheadMiB, "ahead-mib", 256, "memory for requests that are generated in advance, in MiB")
	f.StringVar(&o.out, "out", "", "write the requests to this file, each prefixed with its length as a varint, instead of sending them")
	sharedflags.Output(f, &o.output)
	f.BoolVar(&o.quiet, "quiet", false, "do not print progress")
	return cmd
}

// complete validates the flags and their combinations.
func (o *loadFlags) complete() error {
	if o.rate < 0 || o.connections < 1 || o.aheadMiB < 1 {
		return errors.New("--rate must not be negative, --connections and --ahead-mib must be positive")
	}
	if o.window != 0 && (o.rate > 0 || o.spans <= 0 || o.window < 0) {
		return errors.New("--window must be positive, and requires --spans and --rate 0")
	}
	switch {
	case !isShare(o.idsInNames, 0):
		return fmt.Errorf("--ids-in-names %v: want a share from 0 to 1, such as 0.1 for 10 %%", o.idsInNames)
	case !isShare(o.idsWithoutRoute, 0):
		return fmt.Errorf("--ids-without-route %v: want a share from 0 to 1, such as 0.1 for 10 %%", o.idsWithoutRoute)
	case o.given("ids-without-route") && !o.given("ids-in-names"):
		return errors.New("--ids-without-route requires --ids-in-names")
	case o.assistant && o.given("sample"):
		return errors.New("--assistant cannot be combined with --sample")
	case o.logs && o.out != "":
		return errors.New("--logs cannot be combined with --out, whose file has only spans")
	case o.podRestarts != 0 && (o.podRestarts < loadgen.MinPodLifetime || o.podRestarts > loadgen.MaxPodLifetime):
		return fmt.Errorf("--pod-restarts %v: want a duration from 1m to 365d, or 0 for no restarts", o.podRestarts)
	}
	return o.targetFlags.complete(o.server.URL)
}

// traffic converts the flags to the configurations of the generator and the sender.
func (o *loadFlags) traffic(now time.Time) (gen loadgen.Config, run drive.Config, err error) {
	nanos, err := sharedflags.ParseTime("at", o.at, now)
	if err != nil {
		return gen, run, err
	}
	at := now.Add(time.Unix(0, int64(nanos)).Sub(now)) // keeps the monotonic clock, which paces the requests
	o.at = at.UTC().Format(time.RFC3339Nano)
	gen = loadgen.DefaultConfig()
	if gen.Fleet = loadgen.Fleet(strings.ToLower(strings.TrimSpace(o.fleet))); !slices.Contains(loadgen.Fleets, gen.Fleet) {
		return gen, run, fmt.Errorf("--fleet %q: want shop, large-shop or mesh", o.fleet)
	}
	gen.Seed, gen.Spans, gen.Traces = o.seed, o.spans, o.traces
	gen.SpansPerRequest, gen.LateTraces = o.spansPerRequest, o.lateTraces
	gen.PausedTraces, gen.Retried = o.pausedTraces, o.retried
	gen.Regions, gen.Daily, gen.Assistant = o.regions, o.daily, o.assistant
	gen.IDsInNames, gen.IDsWithoutRoute, gen.PodLifetime = o.idsInNames, o.idsWithoutRoute, o.podRestarts
	if gen.Sampling, err = o.sample.sampling(o.given); err != nil {
		return gen, run, err
	}
	if gen.Faults, err = o.parseFaults(at); err != nil {
		return gen, run, err
	}
	run = drive.Config{Duration: o.duration, AheadBytes: o.aheadMiB << 20, Grace: 3 * time.Second}
	if o.rate > 0 {
		gen.SpansPerSecond, gen.BatchTimeout, gen.Origin = o.rate, time.Second, at
		run.Paced, run.Origin, run.AheadBytes = true, at, sampledAhead(min(run.AheadBytes, 8<<20), gen.Sampling)
		return gen, run, nil
	}
	if o.window > 0 {
		gen.SpansPerSecond = float64(o.spans) / o.window.Seconds()
	}
	length := time.Hour
	switch {
	case o.spans > 0:
		length = time.Duration(float64(o.spans) / gen.SpansPerSecond * 1e9)
	case o.traces > 0:
		length = time.Duration(float64(o.traces) * gen.Fleet.MeanTrace() / gen.SpansPerSecond * 1e9)
	}
	gen.Origin = at.Add(-length)
	if o.daily {
		gen.SpansPerSecond /= loadgen.MeanBusy(gen.Origin, at) // so that it still ends at --at
	}
	if !o.replay && o.out == "" {
		run.AheadBytes = min(run.AheadBytes, 32<<20)
	}
	if o.spans == 0 && o.traces == 0 {
		run.AheadBytes = sampledAhead(run.AheadBytes, gen.Sampling)
	}
	return gen, run, nil
}

// parseFaults parses --fault. It refuses a fault whose time range is outside the traffic.
func (o *loadFlags) parseFaults(at time.Time) (faults []loadgen.Fault, err error) {
	for _, text := range o.faults {
		f, err := loadgen.ParseFault(text, at)
		switch {
		case err != nil:
		case o.rate == 0 && (o.spans > 0 || o.traces > 0) && !f.From.Before(at):
			err = errors.New("begins when the traffic has ended, which is at --at: write a time before it, as in from=-10m")
		case o.rate > 0 && !f.Until.IsZero() && !f.Until.After(at):
			err = errors.New("is over when the traffic begins, which is at --at: write a time after it, as in until=10m")
		}
		if err != nil {
			return nil, fmt.Errorf("--fault '%s': %w", text, err)
		}
		faults = append(faults, f)
	}
	return faults, nil
}

func (o *loadFlags) run(ctx context.Context, stdout, stderr io.Writer) (err error) {
	o.server.PreferTenant(stderr)
	if err := o.complete(); err != nil {
		return err
	}
	genConfig, runConfig, err := o.traffic(time.Now())
	if err != nil {
		return err
	}
	gen, err := loadgen.New(genConfig)
	if bad := (*loadgen.FaultError)(nil); errors.As(err, &bad) {
		return fmt.Errorf("--fault '%s': %w", o.faults[bad.Index], bad.Err)
	}
	if err != nil {
		return err
	}
	meter, logMeter := drive.NewMeter(), drive.NewMeter()
	senders, err := o.open(ctx, meter, logMeter)
	if err != nil {
		return err
	}
	if !o.quiet {
		runConfig.Progress = func(p drive.Progress) { printProgress(stderr, p) }
	}
	rep, err := drive.Run(ctx, gen, senders, meter, runConfig)
	for _, s := range senders {
		err = errors.Join(err, s.Close())
	}
	if rep == nil {
		return err
	}
	full := loadReport{Seed: o.seed, At: o.at, Mode: o.mode(), Protocol: o.target.Protocol, Endpoint: o.target.Endpoint, Report: rep, Faults: gen.Truth()}
	if o.logs {
		full.Logs = logMeter.LogCounts()
	}
	if made := gen.Stats(); made.Spans+made.RetriedSpans == rep.Spans.Sent {
		full.Made = &madeReport{
			Traces: made.Traces, Spans: made.Spans, Errors: made.Errors, Late: made.Late, Resumed: made.Resumed, Exceptions: made.Exceptions,
			Links: made.Links, WithUser: made.WithUser, LargestTrace: made.LargestTrace, Services: gen.Services(), IDsInNames: made.IDsInNames,
		}
	}
	if genConfig.Sampling.Share > 0 {
		tally := rep.Sampled
		if full.Made != nil {
			tally = gen.Sampled() // also has the spans that a node dropped after its last request
		}
		full.Sampling = newSamplingReport(tally)
	}
	return errors.Join(err, full.print(stdout, o.output))
}

// open returns the senders: one for each connection, or one that writes to --out.
func (o *loadFlags) open(ctx context.Context, m, logMeter *drive.Meter) ([]drive.Sender, error) {
	if o.out == "" {
		senders, err := drive.Open(ctx, &o.target, m, o.connections, o.replay)
		if err == nil && o.logs {
			err = o.addLogs(senders, logMeter)
		}
		return senders, err
	}
	f, err := vfs.CreatePrivate(o.out)
	if err != nil {
		return nil, fmt.Errorf("--out: %w", err)
	}
	return []drive.Sender{drive.NewFileSender(f, m)}, nil
}

// addLogs has each sender send log records too. Unless --logs is given, it turns them off if their URL is not known.
func (o *loadFlags) addLogs(senders []drive.Sender, m *drive.Meter) error {
	for i := range senders {
		both, err := drive.WithLogs(senders[i], o.target, m)
		if errors.Is(err, drive.ErrNoLogsURL) && !o.given("logs") {
			o.logs = false
			return nil
		}
		if err != nil {
			return fmt.Errorf("--logs: %w", err)
		}
		senders[i] = both
	}
	return nil
}

func (o *loadFlags) mode() string {
	switch {
	case o.out != "":
		return "file"
	case o.replay:
		return "replay"
	}
	return "sdk"
}

// loadReport is the JSON form of the final report.
type loadReport struct {
	Seed     uint64 `json:"seed"`
	At       string `json:"at"`
	Mode     string `json:"mode"`
	Protocol string `json:"protocol"`
	Endpoint string `json:"endpoint"`
	*drive.Report
	// Made describes the generated traffic, after sampling. It is omitted unless all of it was sent.
	Made *madeReport `json:"made,omitempty"`
	// Faults has the ground truth for each --fault. Its counts include spans that were generated but not sent.
	Faults []loadgen.Truth `json:"faults,omitempty"`
	// Sampling is omitted without --sample.
	Sampling *samplingReport `json:"sampling,omitempty"`
	// Logs is omitted without --logs.
	Logs *drive.LogCounts `json:"logs,omitempty"`
}

type madeReport struct {
	Traces       int64            `json:"traces"`
	Spans        int64            `json:"spans"`
	Errors       int64            `json:"errors"`
	Late         int64            `json:"late"`
	Resumed      int64            `json:"resumed_traces,omitempty"`
	Exceptions   int64            `json:"exceptions"`
	Links        int64            `json:"links"`
	WithUser     int64            `json:"with_user_id"`
	IDsInNames   int64            `json:"ids_in_names,omitempty"`
	LargestTrace int              `json:"largest_trace"`
	Services     map[string]int64 `json:"services"`
}

func (r *loadReport) print(w io.Writer, form string) error {
	if form == "json" {
		enc := json.NewEncoder(w)
		enc.SetIndent("", "  ")
		return enc.Encode(r)
	}
	var b strings.Builder
	fmt.Fprintf(&b, "sent       %d spans in %d requests, %.1f MB, %.0f bytes a span", r.Spans.Sent, r.Requests, float64(r.Bytes)/1e6, r.BytesPerSpan)
	if r.Made != nil {
		fmt.Fprintf(&b, "; %d traces, %d spans with errors", r.Made.Traces, r.Made.Errors)
	}
	if r.Made != nil && r.Made.Resumed > 0 {
		fmt.Fprintf(&b, "; %d traces went on after a pause", r.Made.Resumed)
	}
	if r.Made != nil && r.Made.IDsInNames > 0 {
		fmt.Fprintf(&b, "; %d spans with an ID in their name", r.Made.IDsInNames)
	}
	if n := r.SentTwice; n.Requests > 0 {
		fmt.Fprintf(&b, "\nof these   %d spans in %d requests were sent for the second time", n.Spans, n.Requests)
	}
	if s := r.Sampling; s != nil {
		fmt.Fprintf(&b, "\nsampled    %s\nweighted   %s\ntrue total %s", s.Sent, s.Weighted, s.True)
	}
	for _, f := range r.Faults {
		if f.Kind != loadgen.Deploy {
			fmt.Fprintf(&b, "\nfault      %s in %s affected %d calls, messages or runs", f.Kind, cmp.Or(f.Place, f.Service), f.Affected)
		}
	}
	fmt.Fprintf(&b, "\naccepted   %d spans; %d rejected, %d given up; %d attempts refused\n", r.Spans.Acked, r.Spans.Rejected, r.Spans.GivenUp, r.Refused)
	if l := r.Logs; l != nil {
		fmt.Fprintf(&b, "logs       %d records accepted; %d rejected, %d dropped\n", l.Acked, l.Rejected, l.Dropped)
		if l.LastError != "" {
			fmt.Fprintf(&b, "           %s\n", l.LastError)
		}
	}
	fmt.Fprintf(&b, "took       %.2f s: %.0f spans/s\n", r.Seconds, r.SpansPerSecond)
	fmt.Fprintf(&b, "ack ms     p50 %.2f, p90 %.2f, p99 %.2f, max %.2f\n", r.AckMS.P50, r.AckMS.P90, r.AckMS.P99, r.AckMS.Max)
	fmt.Fprintf(&b, "load's CPU %.2f s, of which %.2f s to make the requests\n", r.CPU.Process, r.CPU.Generator)
	if r.LastError != "" {
		fmt.Fprintf(&b, "last error %s\n", r.LastError)
	}
	fmt.Fprintf(&b, "again with --seed %d --at %s\n", r.Seed, r.At)
	_, err := io.WriteString(w, b.String())
	return err
}

func printProgress(w io.Writer, p drive.Progress) {
	fmt.Fprintf(w, "%5.0fs  sent %d  acked %d (%.0f/s)  rejected %d  given up %d  refused %d  ack ms p50 %.2f p99 %.2f",
		p.Elapsed.Seconds(), p.Sent, p.Acked, p.AckedPerSecond, p.Rejected, p.GivenUp, p.Refused,
		float64(p.P50.Microseconds())/1000, float64(p.P99.Microseconds())/1000)
	if p.LastError != "" {
		fmt.Fprintf(w, "  %s", p.LastError)
	}
	fmt.Fprintln(w)
}
