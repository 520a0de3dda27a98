package main

import (
	"context"
	"io"
	"time"

	"github.com/spf13/cobra"
	oteltrace "go.opentelemetry.io/otel/trace"

	"github.com/clewtrace/clew/cmd/internal/config"
	"github.com/clewtrace/clew/internal/cluster/ring"
)

func newRunCommand() *cobra.Command {
	var o config.Flags
	var verify bool
	cmd := &cobra.Command{
		Use: "run", Short: "Run all components in this process, or some as part of a cluster (default command)", Args: cobra.NoArgs,
		SuggestFor: []string{"start", "serve", "server"},
		Long: `Run all of Clew's components in this process until it gets Ctrl-C or SIGTERM.
At startup, Clew prints its ports, the address to open and where to send spans.
http://localhost:3200/status shows the ports while it runs.

With --target, it runs some components of a cluster: distributor (receives spans),
ingester (stores them and builds blocks), frontend (UI and query APIs), querier,
compactor and gateway (authentication). The processes find each other through the
ring and share a bucket: see docs/cluster.md.

` + config.Help,
		Example: `  clew run --data-dir /var/lib/clew
  clew run --config clew.yaml --set ingester.max_live_bytes=2GiB
  clew run --config clew.yaml --verify-config
  clew run --config cluster.yaml --target ingester --set ring.zone=a`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			c, err := o.Load(cmd.Flags())
			if err != nil {
				return err
			}
			if err := c.ValidateFiles(); err != nil {
				return err
			}
			if verify {
				return c.Report(cmd.OutOrStdout(), config.ProcessMemoryLimit(c))
			}
			return run(cmd.Context(), c, cmd.ErrOrStderr(), nil)
		},
	}
	o.Register(cmd.Flags())
	cmd.Flags().BoolVar(&verify, "verify-config", false, "validate the configuration, print the source of each value and exit; the status is 0 if it is valid, else 1")
	return cmd
}

// run builds the parts of the target, serves until ctx ends, and stops them:
//
//	OTLP gRPC ┐
//	OTLP HTTP ┴► distributor ─► ingester ─► log, live columns ─► blocks
//	UI, Jaeger ┐                               │                   │
//	Tempo API  ┴► querier ◄────────────────────┴───────────────────┘
//
// ready, if not nil, is called when the ports are open.
func run(ctx context.Context, c *config.Config, out io.Writer, ready func(*process)) error {
	return runWith(ctx, c, out, out, ready)
}

// runForDemo is run without the list of ports and the directions, in whose place the demo prints its own.
func runForDemo(ctx context.Context, c *config.Config, log io.Writer, ready func(config.OpenPorts)) error {
	return runWith(ctx, c, log, io.Discard, func(p *process) { ready(p.portNumbers()) })
}

func runWith(ctx context.Context, c *config.Config, log, out io.Writer, ready func(*process)) error {
	p, err := newProcess(c, log)
	if err != nil {
		return err
	}
	defer p.close() // cleans up after an error; does nothing after a normal stop
	if err := p.openCerts(); err != nil {
		return err
	}
	began := time.Now()
	if err := p.build(ctx); err != nil {
		return err
	}
	if p.hasRole(config.BlockRoles) {
		if err := p.claimStores(ctx); err != nil {
			return err
		}
	}
	_, span := p.tracing.Tracer("clew").Start(context.WithoutCancel(ctx), "start", oteltrace.WithTimestamp(began))
	span.End()
	return p.serve(ctx, out, ready)
}

// build creates the components of the target and registers their background tasks.
func (p *process) build(ctx context.Context) error {
	for _, part := range []struct {
		of    ring.Roles
		build func(context.Context) error
	}{
		{ring.Ingester, p.resolveIngesterName},
		{config.BlockRoles, p.openBlocks},
		{config.LimitedRoles | ring.Compactor, p.openLimits},
		{ring.Compactor | ring.Querier | ring.Frontend, p.openArchive},
		{ring.Compactor, p.buildCompactor},
		{ring.Ingester, p.buildIngester},
		{ring.Distributor | ring.Frontend, p.refuseHiddenTenants},
		{config.AllRoles, p.joinCluster},
		{config.AllRoles, p.watchHealth},
		{config.BlockRoles, p.buildCommitter},
		{config.AllRoles, p.setUpSelfTracing},
		{ring.Distributor, p.buildDistributor},
		{ring.Querier, p.buildQuerier},
		{ring.Querier, p.buildDeleter},
		{ring.Frontend, p.buildDuties},
		{ring.Frontend, p.buildRemoteWrite},
		{ring.Frontend, p.buildNotifier},
		{ring.Frontend, p.buildIncidents},
		{ring.Frontend, p.buildRuler},
		{ring.Frontend, p.watchRoles},
		{ring.Frontend, p.addOutboxToPlaces},
		{ring.Frontend, p.buildFrontend},
		{ring.Gateway, p.buildGateway},
		{config.AllRoles, p.buildPurge},
		{config.AllRoles, p.openOps},
		{config.AllRoles, p.openMetrics},
	} {
		if !p.hasRole(part.of) {
			continue
		}
		if err := part.build(ctx); err != nil {
			return err
		}
	}
	p.background(p.reg.ExpireIdleSeries)
	return nil
}
