package requests

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/clewtrace/clew/cmd/internal/status"
	"github.com/clewtrace/clew/frontend/incidents"
	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/frontend/notify"
	"github.com/clewtrace/clew/internal/cmpbool"
	"github.com/clewtrace/clew/internal/plural"
	"github.com/clewtrace/clew/internal/terminal"
)

// NewIncidentsCommand returns clew incidents.
func NewIncidentsCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "incidents", Short: "List the open incidents, and those that have ended", SuggestFor: []string{"findings", "problems"},
		Long: `List the incidents of a running Clew: first the open ones by urgency, and then those
that ended in the time range. The default is the last hour. A stored incident that is
open is listed however old it is. Others, as in imported spans, are detected only in
the time range. Times are in UTC. A wide terminal also shows an example for clew trace.
Each title has its cause below it. Footnotes say why the minor incidents did not page.
Below the table, each open incident has three lines: impact, cause and evidence. The
JSON has all details.

` + exactnessHelp,
		Example: `  clew incidents
  clew incidents --service checkout --start now-7d --output json`,
	}
	service := cmd.Flags().String("service", "", "only the incidents of this service, and those that affect it")
	var o lister
	o.register(cmd, func(cmd *cobra.Command) error { return o.listIncidents(cmd, *service) }, "service")
	return cmd
}

func (o *lister) listIncidents(cmd *cobra.Command, service string) error {
	list, err := o.incidents(cmd.Context(), service)
	if err == nil && len(list) == 0 {
		err = o.checkNames(cmd.Context(), service)
	}
	if err != nil {
		return err
	}
	shown := o.withMutes(cmd.Context(), list)
	data := struct {
		listed
		Incidents []listedIncident `json:"incidents"`
	}{o.listed, shown}
	var reasons whyMinor
	table := incidentTable(shown, terminal.Of(cmd.OutOrStdout()).Columns, &reasons)
	return o.print(cmd, data, table, "incidents", append(reasons.footnotes(), o.linesOfOpen(list)...)...)
}

// linesOfOpen returns a paragraph for each open incident.
func (o *lister) linesOfOpen(list []incidents.Incident) (paragraphs []string) {
	for _, i := range list {
		f := i.Finding
		if !o.isOpen(&i) || f.Lines == nil {
			continue
		}
		heading := strings.TrimSuffix(string(f.Severity)+" in "+f.Environment, " in ")
		paragraphs = append(paragraphs, fmt.Sprintf("\n%s (%s)\n  Impact    %s\n  Cause     %s\n  Evidence  %s\n",
			terminal.Safe(f.Title), terminal.Safe(heading),
			terminal.Safe(f.Lines.Impact), terminal.Safe(f.Lines.Cause), terminal.Safe(f.Lines.Evidence)))
	}
	return paragraphs
}

// listedIncident is an incident in the JSON of clew incidents.
type listedIncident struct {
	incidents.Incident
	// MutedUntil is when the last mute of an open incident ends, in Unix milliseconds.
	MutedUntil int64 `json:"mutedUntil,omitempty"`
}

func (o *lister) withMutes(ctx context.Context, list []incidents.Incident) []listedIncident {
	var got struct{ Mutes []notify.Mute }
	// Not every user may see mutes, and a request over several tenants has none.
	_ = o.api.call(ctx, http.MethodGet, "/api/clew/notifications", nil, &got)
	shown := make([]listedIncident, len(list))
	for at, i := range list {
		shown[at].Incident = i
		if untilOf(&i) == 0 {
			shown[at].MutedUntil = i.EndOfMutes(got.Mutes)
		}
	}
	return shown
}

// incidents returns those of the time range: the open ones by urgency, and then the others, the latest first.
func (o *lister) incidents(ctx context.Context, service string) ([]incidents.Incident, error) {
	var h incidents.History
	// Without examine, the list would lack the last minutes, and the time of imported spans.
	err := o.ask(ctx, "incidents", url.Values{"service": {service}, "examine": {"true"}, "limit": {"1000"}}, &h)
	if err != nil {
		return nil, err
	}
	o.addLacks(h.Lacks)
	if h.More > 0 {
		o.addIncomplete("it lacks " + plural.Of(h.More, "earlier incident") + ": shorten the time range")
	}
	slices.SortStableFunc(h.Incidents, func(a, b incidents.Incident) int {
		if o.isOpen(&a) && o.isOpen(&b) {
			return findings.ByUrgency(a.Finding, b.Finding)
		}
		return cmpbool.FalseFirst(!o.isOpen(&a), !o.isOpen(&b))
	})
	return h.Incidents, nil
}

// isOpen reports whether an incident goes on at the end of the time range, and nobody has dismissed it.
func (o *lister) isOpen(i *incidents.Incident) bool {
	until := untilOf(i)
	return (until == 0 || until > o.End.UnixMilli()) && (i.Review == nil || i.Review.Status != incidents.Dismissed)
}

// untilOf returns the end of an incident, or 0. The record resolves an incident only some time after that.
func untilOf(i *incidents.Incident) int64 { return cmp.Or(i.Until, i.Finding.Until) }

// whyMinor has the reasons why the incidents of a table did not page. Many incidents share a few.
type whyMinor []string

// mark adds the reason of an incident, and returns the number of its footnote, or "" if it has none.
func (w *whyMinor) mark(f *findings.Finding) string {
	if f.WhyMinor == nil {
		return ""
	}
	if !slices.Contains(*w, f.WhyMinor.Text) {
		*w = append(*w, f.WhyMinor.Text)
	}
	return fmt.Sprintf("[%d]", slices.Index(*w, f.WhyMinor.Text)+1)
}

func (w *whyMinor) footnotes() (lines []string) {
	for at, text := range *w {
		lines = append(lines, fmt.Sprintf("[%d] Not paged: %s\n", at+1, terminal.Safe(text)))
	}
	return lines
}

// incidentTable leaves the room of a narrow terminal to the titles.
func incidentTable(list []listedIncident, columns int, reasons *whyMinor) *status.Table {
	t := &status.Table{Columns: []string{"STATE", "SEVERITY", "SINCE", "INCIDENT", "LASTED", "ENVIRONMENT", "ID", "EXAMPLE TRACE"}}
	layout := "2006-01-02 15:04"
	if columns < roomy {
		t.Columns = t.Columns[:4]
		layout = "01-02 15:04"
	} else if columns < roomy*3/2 {
		t.Columns = t.Columns[:6]
	}
	for _, i := range list {
		f := i.Finding
		since := time.UnixMilli(i.Since).UTC()
		state := "open"
		lasted := time.Since(since)
		if until := untilOf(&i.Incident); until != 0 {
			state = "ended"
			lasted = time.UnixMilli(until).Sub(since)
		}
		if i.Review != nil && (state == "open" || i.Review.Status == incidents.Dismissed) {
			state = string(i.Review.Status)
		}
		if i.MutedUntil != 0 {
			state += ",muted"
		}
		example := "-"
		if f.Example != nil {
			example = fmt.Sprint(f.Example.TraceID)
		}
		row := []status.Cell{
			status.Code(state), status.Code(string(f.Severity) + reasons.mark(f)), status.Code(since.Format(layout)), status.Text(f.Title),
			{Text: strings.TrimSuffix(max(lasted, time.Minute).Round(time.Minute).String(), "0s"), Number: true},
			status.Text(cmp.Or(f.Environment, "-")), status.Code(i.ID), status.Code(example),
		}
		t.Rows = append(t.Rows, row[:len(t.Columns)])
		if f.Lines != nil {
			cause := make([]status.Cell, len(t.Columns))
			cause[slices.Index(t.Columns, "INCIDENT")] = status.Text(terminal.Cut(terminal.Safe(f.Lines.Cause), roomy)) // a longer one would widen all rows
			t.Rows = append(t.Rows, cause)
		}
	}
	return t
}
