package requests

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/clewtrace/clew/cmd/internal/commands/help"
	"github.com/clewtrace/clew/cmd/internal/commands/sharedflags"
	"github.com/clewtrace/clew/cmd/internal/commands/strictflags"
	"github.com/clewtrace/clew/frontend/analysis/releasecheck"
	"github.com/clewtrace/clew/internal/plural"
	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/internal/terminal"
	"github.com/clewtrace/clew/internal/wait"
)

// ErrNoVerdict marks every error of clew check but a failed release, so that a script which rolls back on status 1
// does not do so because Clew is unreachable.
var ErrNoVerdict = errors.New("no verdict")

var errWorse = errors.New("the version is worse than its baseline")

const (
	defaultWait  = "10m"
	pollInterval = 20 * time.Second
)

// checkParameters are the flags that become parameters of the request.
var checkParameters = []struct{ flag, name, help string }{
	{"service", "service", "the service to check"},
	{"version", "version", "its new version"},
	{"baseline", "baseline", "the version to compare with (default: the one that runs beside it, or that it replaced)"},
	{"by", "by", "resource or span attribute that has the versions (default: service.version)"},
	{"environment", "environment", "the environment, if the version runs in several"},
	{"service-namespace", "serviceNamespace", "the service.namespace, if several have this service"},
	{"k8s-namespace", "k8sNamespace", "leave out the spans that name another Kubernetes namespace"},
	{"warmup", "warmup", "how long a version may be slow after its first call (default: 1m)"},
}

type checkAnswer struct {
	Incomplete string `json:"incomplete,omitempty"`
	releasecheck.Answer
}

type checkFlags struct {
	api    apiFlags
	within sharedflags.Range
	wait   time.Duration
	output string
}

// NewCheckCommand returns clew check.
func NewCheckCommand() *cobra.Command {
	var o checkFlags
	cmd := &cobra.Command{
		Use: "check", Short: "Say whether a version of a service is worse than the one that it replaces",
		Long: `Ask a running Clew to compare a version of a service with its baseline, in errors,
latency, new exceptions and calls for each request. Too few calls never pass.

The exit status is 0 if the version passes, 1 if it fails, and 2 if there is no
verdict: the calls do not tell yet, or Clew could not be asked.`,
		Example: `  clew check --service checkout --version 1.5.0 --wait 15m
  clew check --service checkout --by k8s.replicaset.name --version checkout-7d4b9c --output json`,
		Args: cobra.ArbitraryArgs,
	}
	f := cmd.Flags()
	o.api.register(f)
	o.within.Register(f, "look for the versions from then on", "answer as at that time, by default now")
	sharedflags.Since(f, "now")
	watched := []string{"tenant", "start", "end"}
	for _, p := range checkParameters {
		f.String(p.flag, "", p.help)
		watched = append(watched, p.flag)
	}
	f.Var(setting.Duration{To: &o.wait}, "wait", "ask again until the version passes or fails, for at most this long")
	f.Lookup("wait").NoOptDefVal = defaultWait
	sharedflags.Output(f, &o.output)
	checkFlags := strictflags.Watch(f, watched...)
	cmd.SetFlagErrorFunc(func(c *cobra.Command, err error) error {
		return fmt.Errorf("%w: %w", ErrNoVerdict, help.ExplainFlagError(c, err))
	})
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		err := checkFlags()
		if err == nil {
			err = o.run(cmd, args)
		}
		if err == nil || errors.Is(err, errWorse) {
			return err
		}
		return fmt.Errorf("%w: %w", ErrNoVerdict, err)
	}
	return cmd
}

func (o *checkFlags) run(cmd *cobra.Command, args []string) error {
	f := cmd.Flags()
	// A flag whose value is optional takes it only after an equals sign.
	if len(args) == 1 && f.Changed("wait") && f.Set("wait", args[0]) == nil {
		args = nil
	}
	switch {
	case len(args) > 0:
		return fmt.Errorf("%.80q is not a flag: see clew check --help", args[0])
	case !f.Changed("service") || !f.Changed("version"):
		return errors.New("give --service and --version: see clew check --help")
	}
	v, err := o.parameters(f)
	if err != nil {
		return err
	}
	a, err := o.await(cmd.Context(), "/api/clew/check?"+v.Encode(), cmd.ErrOrStderr())
	if err != nil {
		return err
	}
	if o.output == "json" {
		err = json.NewEncoder(terminal.JSON(cmd.OutOrStdout())).Encode(a)
	} else {
		err = printCheck(cmd.OutOrStdout(), a)
	}
	switch {
	case a.Verdict == releasecheck.Fail:
		return errWorse
	case a.Verdict != releasecheck.Pass:
		return errors.New("the version neither passes nor fails")
	}
	return err
}

func (o *checkFlags) parameters(f *pflag.FlagSet) (url.Values, error) {
	// Clew answers before the request times out.
	v := url.Values{"timeout": {fmt.Sprint(o.api.Timeout.Milliseconds()*4/5, "ms")}}
	for _, p := range checkParameters {
		if f.Changed(p.flag) {
			v.Set(p.name, f.Lookup(p.flag).Value.String())
		}
	}
	within, err := o.within.Parse(time.Now())
	if err != nil {
		return nil, err
	}
	if o.within.Start != "" {
		v.Set("start", fmt.Sprint(within.Start))
	}
	if o.within.End != "" {
		v.Set("end", fmt.Sprint(within.End))
	}
	return v, nil
}

// await asks until there is a verdict or the time is up. Only the first error ends it: later ones are not due to
// the flags, and may pass.
func (o *checkFlags) await(ctx context.Context, path string, progress io.Writer) (*checkAnswer, error) {
	deadline, said := time.Now().Add(o.wait), ""
	for first := true; ; first = false {
		a := new(checkAnswer)
		err := o.api.call(ctx, http.MethodGet, path, nil, a)
		if err == nil && len(a.Reasons) == 0 {
			err = errors.New("the answer is not that of a check: check --url")
		}
		left := time.Until(deadline)
		if left <= 0 || err != nil && first || err == nil && a.Verdict != releasecheck.Unknown {
			return a, err
		}
		why := fmt.Sprint(err)
		if err == nil {
			why = a.Reasons[0].Text
		}
		if why != said {
			said = why
			fmt.Fprintln(progress, "waiting:", terminal.Safe(why))
		}
		if !wait.Sleep(ctx, min(pollInterval, o.wait/4, left)) {
			return nil, ctx.Err()
		}
	}
}

func printCheck(out io.Writer, a *checkAnswer) error {
	lines := []string{string(a.Verdict)}
	if a.Baseline != nil {
		when := "at another time"
		if a.SameTime {
			when = "at the same time"
		}
		lines[0] += fmt.Sprintf(": %s (%s) against %s (%s %s)", a.Version.Name, plural.Of(a.Version.Calls, "call"), a.Baseline.Name, plural.Of(a.Baseline.Calls, "call"), when)
	}
	for _, r := range a.Reasons {
		lines = append(lines, fmt.Sprintf("  %-8s %-11s %s", r.Verdict, r.Of, r.Text))
		if len(r.Examples) > 0 {
			lines = append(lines, fmt.Sprintf("%23straces: %s", "", strings.Join(r.Examples, " ")))
		}
	}
	if a.Incomplete != "" {
		lines = append(lines, "incomplete: "+a.Incomplete)
	}
	for _, line := range lines {
		if _, err := fmt.Fprintln(out, terminal.Safe(line)); err != nil {
			return err
		}
	}
	return nil
}
