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
	"runtime"
	"strings"
	"syscall"

	"github.com/spf13/cobra"
	"google.golang.org/grpc/grpclog"

	"github.com/clewtrace/clew/cmd/internal/buildinfo"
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
	"github.com/clewtrace/clew/internal/terminal"
)

//go:generate go test -count=1 -run "^(TestReference|TestReasons|TestMetrics)$" . -update

func main() {
	// The default of 512 KiB costs a few percent of the CPU of queries. A heap that is worth a profile has enough samples.
	runtime.MemProfileRate = 2 << 20
	if os.Getenv("GRPC_GO_LOG_SEVERITY_LEVEL") == "" { // otherwise the user wants gRPC's own log
		grpclog.SetLoggerV2(grpclog.NewLoggerV2(io.Discard, io.Discard, libraryLog{}))
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := newRootCommand().ExecuteContext(ctx)
	stop()
	if err != nil {
		for line := range strings.SplitSeq(setting.HideURLs(err.Error()), "\n") {
			fmt.Fprintln(os.Stderr, "clew:", terminal.Safe(line)) // an error may quote a span or a server
		}
		os.Exit(exitStatus(err))
	}
}

// exitStatus is 1 for an error, unless a command documents another status.
func exitStatus(err error) int {
	switch {
	case err == nil:
		return 0
	case errors.Is(err, requests.ErrNoVerdict), errors.Is(err, requests.ErrNotExact):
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
	help.AddGroup(root, "Start", demo.NewCommand(runForDemo), traffic.NewLoadCommand(), run)
	help.AddGroup(root, "Ask a running Clew", requests.NewIncidentsCommand(), requests.NewServicesCommand(),
		requests.NewQueryCommand(), requests.NewTraceCommand(), requests.NewCheckCommand())
	help.AddGroup(root, "Keep and delete traces", requests.NewArchiveCommand(), requests.NewDeleteCommand(), trial.NewCommand())
	help.AddGroup(root, "Move data in and out", spans.NewImportCommand(), spans.NewExportCommand(), spans.NewSQLCommand(), spans.NewStoreCommand())
	help.AddGroup(root, "Operate", configure.NewCommand(), hash.NewCommand(), traffic.NewVerifyCommand(), inspect.NewCommand(),
		leave.NewCommand(), rollout.NewCommand())
	help.AddGroup(root, "About this program", newVersionCommand(), help.NewManCommand(build))
	help.AddOwnCommands(root)
	help.SuggestForMistakes(root)
	help.CompleteValues(root)
	return root
}
