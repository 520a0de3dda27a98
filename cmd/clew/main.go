// Command clew is a distributed tracing backend and its tools. It runs all components in one process on a
// local disk, or as separate processes in a cluster.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/spf13/cobra"
	"google.golang.org/grpc/grpclog"

	"github.com/clewtrace/clew/cmd/internal/buildinfo"
	"github.com/clewtrace/clew/cmd/internal/commands/checkrollback"
	"github.com/clewtrace/clew/cmd/internal/commands/configure"
	"github.com/clewtrace/clew/cmd/internal/commands/demo"
	"github.com/clewtrace/clew/cmd/internal/commands/hash"
	"github.com/clewtrace/clew/cmd/internal/commands/help"
	"github.com/clewtrace/clew/cmd/internal/commands/inspect"
	"github.com/clewtrace/clew/cmd/internal/commands/leave"
	"github.com/clewtrace/clew/cmd/internal/commands/requests"
	"github.com/clewtrace/clew/cmd/internal/commands/rollout"
	"github.com/clewtrace/clew/cmd/internal/commands/spans"
	"github.com/clewtrace/clew/cmd/internal/commands/traffic"
	"github.com/clewtrace/clew/cmd/internal/commands/trial"
	"github.com/clewtrace/clew/internal/setting"
)

//go:generate go test -count=1 -run "^(TestReference|TestReasons|TestMetrics)$" . -update

func main() {
	if os.Getenv("GRPC_GO_LOG_SEVERITY_LEVEL") == "" { // otherwise the user wants gRPC's own log
		grpclog.SetLoggerV2(grpclog.NewLoggerV2(io.Discard, io.Discard, libraryLog{}))
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := newRootCommand().ExecuteContext(ctx)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "clew:", strings.ReplaceAll(setting.HideURLs(err.Error()), "\n", "\nclew: "))
		os.Exit(exitStatus(err))
	}
}

// exitStatus is 1 for an error, unless a command documents another status.
func exitStatus(err error) int {
	switch {
	case err == nil:
		return 0
	case errors.Is(err, checkrollback.ErrObstacle), errors.Is(err, requests.ErrNoVerdict):
		return 2
	}
	return 1
}

// libraryLog forwards a library's log lines to the default logger as errors.
type libraryLog struct{}

func (libraryLog) Write(line []byte) (int, error) {
	slog.Error(strings.TrimSpace(string(line)))
	return len(line), nil
}

func newRootCommand() *cobra.Command {
	run := newRunCommand()
	root := &cobra.Command{
		Use:   "clew",
		Short: "Distributed tracing backend that stores and queries every span",
		Long: `Clew receives spans over OTLP and makes them durable before it acknowledges them.
Queries find them immediately. Without arguments, it runs all components in this
process, stores its data in ./clew-data and listens on localhost only.`,
		SilenceUsage: true, SilenceErrors: true,
		Args: cobra.NoArgs, RunE: run.RunE,
	}
	build := buildinfo.Read(version)
	root.Version = build.String()
	root.SetVersionTemplate("{{.Version}}\n")
	root.Flags().AddFlagSet(run.Flags())
	root.AddCommand(
		demo.NewCommand(runForDemo),
		run, configure.NewCommand(), hash.NewCommand(), leave.NewCommand(), rollout.NewCommand(),
		traffic.NewLoadCommand(), traffic.NewVerifyCommand(), requests.NewArchiveCommand(), requests.NewDeleteCommand(),
		requests.NewCheckCommand(), inspect.NewCommand(), checkrollback.NewCommand(), trial.NewCommand(),
		spans.NewImportCommand(), spans.NewExportCommand(), spans.NewSQLCommand(), spans.NewStoreCommand(),
		newVersionCommand(), help.NewManCommand(build),
	)
	help.CompleteValues(root)
	return root
}
