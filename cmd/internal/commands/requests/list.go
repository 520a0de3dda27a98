package requests

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/clewtrace/clew/cmd/internal/commands/sharedflags"
	"github.com/clewtrace/clew/cmd/internal/commands/strictflags"
	"github.com/clewtrace/clew/cmd/internal/status"
	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/frontend/misspelt"
	"github.com/clewtrace/clew/internal/terminal"
)

// lister is what clew incidents and clew services share: their flags, and what they say about their lists.
type lister struct {
	api                 apiFlags
	within              sharedflags.Range
	output, environment string
	listed
}

// listed is in the JSON of both commands.
type listed struct {
	Start time.Time `json:"start"`
	End   time.Time `json:"end"`
	exactness
	Warnings []string `json:"warnings,omitempty"`
}

// register adds the flags, and lets the command call run. own names its other flags that must not be empty.
func (o *lister) register(cmd *cobra.Command, run func(*cobra.Command) error, own ...string) {
	f := cmd.Flags()
	f.SortFlags = false
	registerLastHour(f, &o.within)
	f.StringVar(&o.environment, "environment", "", "only this environment; <none> selects the spans without one")
	sharedflags.Output(f, &o.output)
	o.api.register(f)
	checkFlags := strictflags.Watch(f, append(own, "start", "end", "environment", "tenant")...)
	cmd.Args = cobra.NoArgs
	cmd.RunE = func(cmd *cobra.Command, _ []string) (err error) {
		o.Start, o.End, err = parseLastHour(o.within, time.Now())
		if err := cmp.Or(checkFlags(), err); err != nil {
			return err
		}
		return run(cmd)
	}
}

// ask gets a route of Clew's API for the time range and the environment.
func (o *lister) ask(ctx context.Context, route string, v url.Values, answer any) error {
	v.Set("start", o.Start.Format(time.RFC3339Nano))
	if o.within.End != "" { // otherwise the server's clock says what is open now
		v.Set("end", o.End.Format(time.RFC3339Nano))
	}
	v.Set(frontend.EnvironmentParam, o.environment)
	return o.api.call(ctx, http.MethodGet, "/api/clew/"+route+"?"+v.Encode(), nil, answer)
}

// addLacks notes what an answer lacks.
func (o *lister) addLacks(lacks findings.Lacks) {
	for _, lack := range lacks {
		text := findings.Lacks{lack}.String()
		switch lack.Kind {
		case findings.LackEstimated:
			o.Estimated = true
		case findings.LackScreened, findings.LackCoarse, findings.LackDetails, findings.LackOnlyStored: // some users always get these
			o.Warnings = append(o.Warnings, text)
		default:
			o.addIncomplete(text)
		}
	}
}

func (o *lister) addIncomplete(text string) {
	if !strings.Contains(o.Incomplete, text) {
		o.Incomplete = strings.TrimPrefix(o.Incomplete+"; "+text, "; ")
	}
}

// checkNames looks for a misspelt name as the reason for an empty list. service may be empty.
func (o *lister) checkNames(ctx context.Context, service string) error {
	names := misspelt.Checker{Start: o.Start.Format(time.RFC3339Nano), End: o.End.Format(time.RFC3339Nano), Get: func(path string, v url.Values, answer any) error {
		if path == misspelt.ServicesPath && o.api.TempoPrefix(ctx) != "" { // the web app has that list in Jaeger's API
			path = "/api/services"
			answer = &struct{ Data any }{answer}
		}
		r, err := o.api.Send(ctx, http.MethodGet, path+"?"+v.Encode(), typeJSON, nil)
		if err != nil {
			return err
		}
		return cmp.Or(decode(r, answer), misspelt.Incomplete(r.Header))
	}}
	if warning := names.Environment(o.environment); warning != "" {
		o.Warnings = append(o.Warnings, warning)
	}
	return names.Service(service)
}

// print writes data as JSON, or the table and its footnotes. Warnings go to standard error. things is what the rows are.
func (o *lister) print(cmd *cobra.Command, data any, table *status.Table, things string, footnotes ...string) (err error) {
	out := cmd.OutOrStdout()
	switch {
	case o.output == "json":
		err = (&status.View{Data: data}).PrintJSON(out)
	case len(table.Rows) == 0:
		fmt.Fprintf(cmd.ErrOrStderr(), "No %s from %s to %s. --start looks further back.\n", things, o.Start.Format(time.DateTime), status.Time(o.End).Text)
	default:
		_, err = io.WriteString(out, table.Text(terminal.Of(out).Columns)+strings.Join(footnotes, ""))
	}
	for _, warning := range o.Warnings {
		fmt.Fprintln(cmd.ErrOrStderr(), terminal.Safe(warning))
	}
	return cmp.Or(err, o.err())
}
