// Package demo is the command clew demo: Clew on a temporary folder, with the traffic of a simulated shop.
package demo

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/clewtrace/clew/cmd/internal/config"
)

// Serve runs Clew until ctx ends. It calls ready when the ports are open, and ready must not block.
type Serve func(ctx context.Context, c *config.Config, log io.Writer, ready func(config.OpenPorts)) error

// demo is one run of the command.
type demo struct {
	serve    Serve
	out, log io.Writer

	freePorts, still bool
	sets             []string
}

// NewCommand returns clew demo.
func NewCommand(serve Serve) *cobra.Command {
	d := &demo{serve: serve}
	cmd := &cobra.Command{
		Use: "demo", Short: "Try Clew on a simulated shop, with incidents to explore", Args: cobra.NoArgs,
		Long: `Run Clew with the last three hours of a simulated shop, and keep its traffic
flowing until Ctrl-C. The shop has an incident that has ended, one that goes on,
a bad release, an agent, log records, and the environments production and staging.
Its alerts go to a receiver inside the demo, which discards them.

The demo never touches real data. It reads no configuration file, and ignores
CLEW_DATA_DIR. It keeps a day of spans in a temporary folder of its own, and
deletes that when it stops, including any spans that you have sent to it. The
folder of a demo that was killed is deleted by the next one.

It uses Clew's usual ports for the UI, OTLP and Tempo's API, and a free port in
place of each that is in use.`,
		Example: `  clew demo
  clew demo --free-ports --no-traffic
  clew demo --set ports.jaeger=8000`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			d.out, d.log = cmd.OutOrStdout(), cmd.ErrOrStderr()
			return d.run(cmd.Context())
		},
	}
	f := cmd.Flags()
	f.BoolVar(&d.freePorts, "free-ports", false, "leave the usual ports to others, and take free ones")
	f.BoolVar(&d.still, "no-traffic", false, "send nothing after the three hours, so that counts hold still")
	f.StringArrayVar(&d.sets, "set", nil, "set a key of the configuration, such as ports.jaeger=8000 for the UI; repeatable. Only these: "+settableText)
	return cmd
}

func (d *demo) run(ctx context.Context) (err error) {
	c, err := d.config()
	if err != nil {
		return err
	}
	dir, err := newFolder()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, dir.remove()) }()
	c.DataDir = dir.data()

	s := story{now: time.Now()}
	fmt.Fprintf(d.out, "Loading three hours of a simulated shop into %s …\n", dir.path)
	err = d.with(ctx, loaderConfig(*c), s.sendHistory)
	if err != nil || ctx.Err() != nil {
		return err
	}
	c.Ruler.ReceiversFile = dir.receivers()
	c.Limits.Findings.Notify = true
	receiver, err := startReceiver(c.Ruler.ReceiversFile)
	if err != nil {
		return err
	}
	defer receiver.Close()
	return d.show(ctx, *c, s)
}

// show serves the loaded shop until ctx ends.
func (d *demo) show(ctx context.Context, c config.Config, s story) error {
	c.Findings.SetBacklog(history)
	wanted, started := c.Ports, false
	present := func(ctx context.Context, at config.Directions) error {
		started = true
		group, ctx := errgroup.WithContext(ctx)
		group.Go(func() error {
			err := prepare(ctx, at)
			if err != nil {
				return err
			}
			fmt.Fprintf(d.out, "%s%s\nTempo API     %s\n%s", s.guide(at.UI), notes(wanted, c.Ports), at.Ops, at)
			<-ctx.Done()
			return nil
		})
		if !d.still {
			group.Go(func() error { return s.flow(ctx, at) })
		}
		return group.Wait()
	}
	c.Ports = available(c.ListenHost, wanted)
	err := d.with(ctx, c, present)
	if err == nil || started || ctx.Err() != nil {
		return err
	}
	// Another program, such as a second demo, may have taken a port since it was found free.
	c.Ports = freePorts()
	return d.with(ctx, c, present)
}

// with runs Clew for as long as use runs. The end of ctx ends both, and is no error.
func (d *demo) with(ctx context.Context, c config.Config, use func(context.Context, config.Directions) error) error {
	// Clew outlives use, which therefore never sees a closed port.
	serveCtx, stopServing := context.WithCancel(context.WithoutCancel(ctx))
	defer stopServing()
	useCtx, stopUsing := context.WithCancel(ctx)
	defer stopUsing()
	ready, ended := make(chan config.OpenPorts, 1), make(chan error, 1)
	go func() {
		ended <- d.serve(serveCtx, &c, d.log, func(open config.OpenPorts) { ready <- open })
		stopUsing()
	}()
	var err error
	select {
	case open := <-ready:
		err = use(useCtx, c.Directions(open))
	case <-useCtx.Done():
	}
	if useCtx.Err() != nil {
		err = nil
	}
	stopServing()
	return errors.Join(err, <-ended)
}
