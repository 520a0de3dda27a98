// Command bench benchmarks the server. It builds clew, starts it as a separate process, sends it traffic
// from package loadgen and runs queries. It prints a Markdown table of targets and measurements. A missed
// target does not make the command fail.
//
//	go run ./integration/bench [-run regexp] [-spans N] [-out FILE]
//
// The generator and the server share the machine, as they did when the targets were set.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/clewtrace/clew/integration/bench/harness"
	"github.com/clewtrace/clew/integration/bench/host"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := bench(ctx, os.Args[1:], os.Stdout, os.Stderr)
	stop()
	if err != nil && !errors.Is(err, flag.ErrHelp) {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

func bench(ctx context.Context, args []string, stdout, stderr io.Writer) (err error) {
	o, err := harness.ParseFlags(args, stderr)
	if err != nil {
		return err
	}
	if o.List {
		for _, f := range figures {
			fmt.Fprintf(stdout, "%-16s %s (%s)\n", f.name, f.what, f.target)
		}
		for _, p := range parts {
			fmt.Fprintf(stdout, "%-16s %s (a table of its own, only with -run %s)\n", p.name, p.what, p.name)
		}
		return nil
	}
	dir, err := os.MkdirTemp(o.Dir, "clew-bench-")
	if err != nil {
		return fmt.Errorf("data folder: %w", err)
	}
	if !o.Keep {
		defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	}
	l := &lab{Rig: &harness.Rig{Options: o, Ctx: ctx, Dir: dir, Began: time.Now(), Log: stderr}}
	defer l.close()
	if l.Binary = o.Binary; l.Binary == "" {
		if l.Binary, err = harness.Build(ctx, dir); err != nil {
			return err
		}
	}
	if some := named(o.Run); len(some) > 0 {
		return l.measureParts(some, stdout)
	}
	t := &table{machine: host.Describe(dir)}
	for _, f := range figures {
		if !o.Run.MatchString(f.name) || ctx.Err() != nil {
			continue
		}
		fmt.Fprintf(stderr, "%s: %s\n", f.name, f.what)
		m, err := f.measure(l)
		if err != nil && ctx.Err() != nil {
			break
		}
		t.add(f, m, err)
		fmt.Fprintf(stderr, "  %s\n", t.rows[len(t.rows)-1].measured)
	}
	text := t.markdown(o)
	if o.Out != "" {
		if err := os.WriteFile(o.Out, []byte(text), 0o644); err != nil {
			return fmt.Errorf("-out: %w", err)
		}
	}
	if _, err := io.WriteString(stdout, text); err != nil {
		return err
	}
	return ctx.Err()
}
