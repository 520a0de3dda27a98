package requests

import (
	"cmp"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/clewtrace/clew/cmd/internal/status"
	"github.com/clewtrace/clew/frontend/deletions"
	"github.com/clewtrace/clew/internal/plural"
	"github.com/clewtrace/clew/internal/terminal"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/redaction"
)

// sampledTrace is a trace in the response of /api/clew/find.
type sampledTrace struct {
	TraceID                    string
	RootService, RootOperation string
	Start                      float64
	Spans                      int
}

func receiptTime(millis int64) string { return status.Time(time.UnixMilli(millis)).Text }

// matchedTraces returns the number of traces that a deletion has found, with its noun.
func matchedTraces(r *deletions.Receipt) string {
	switch {
	case !r.Matched.Estimated:
		return plural.Of(r.Matched.Traces, "trace")
	case r.Kind == deletion.All:
		return "about " + plural.Of(r.Matched.Traces, "trace")
	}
	return "at least " + plural.Of(r.Matched.Traces, "trace")
}

func timeRangeOf(r *deletions.Receipt) string {
	switch {
	case r.Start != 0 && r.End != 0:
		return "from " + receiptTime(r.Start) + " to " + receiptTime(r.End)
	case r.Start != 0:
		return "since " + receiptTime(r.Start)
	case r.End != 0:
		return "before " + receiptTime(r.End)
	}
	return "at any time"
}

// foundOf describes the result of matching.
func foundOf(r *deletions.Receipt) string {
	switch m := &r.Matched; r.Kind {
	case deletion.ByIDs:
		return fmt.Sprintf("%s of %s requested", matchedTraces(r), status.Count(r.Requested).Text)
	case deletion.All:
		return fmt.Sprintf("%s with %s; %s with %s", matchedTraces(r), plural.Of(m.Spans, "span"), plural.Of(m.Blocks, "block"), status.Bytes(m.Bytes).Text)
	}
	return matchedTraces(r) + rollupsOf(r)
}

// rollupsOf describes what a query has matched in the rollups of removed spans, or returns "".
func rollupsOf(r *deletions.Receipt) string {
	switch m := &r.Matched; {
	case m.RollupSpans > 0:
		return " and the rollups of " + plural.Of(m.RollupSpans, "removed span")
	case m.Rollups:
		return " and some rollups of removed spans"
	}
	return ""
}

func printPreview(w io.Writer, r *deletions.Receipt, sample []sampledTrace) {
	if r.Kind == deletion.ByQuery {
		fmt.Fprintf(w, "The query matches %s of tenant %s, %s.\n", foundOf(r), r.Tenant, timeRangeOf(r))
	} else {
		fmt.Fprintf(w, "Tenant %s has %s.\n", r.Tenant, foundOf(r))
	}
	if len(sample) > 0 {
		t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
		fmt.Fprintln(t, "\nTRACE\tSTART\tSPANS\tROOT")
		for _, s := range sample {
			if s.Spans == 0 {
				fmt.Fprintf(t, "%s\t\t\t\n", s.TraceID)
				continue
			}
			root := cmp.Or(strings.Trim(s.RootService+": "+s.RootOperation, ": "), "(no root span)")
			fmt.Fprintf(t, "%s\t%s\t%d\t%.80s\n", s.TraceID, receiptTime(int64(s.Start)), s.Spans, terminal.Safe(root))
		}
		_ = t.Flush() // as with every other line, a closed output is not reported
		if more := r.Matched.Traces - len(sample); more > 0 {
			fmt.Fprintf(w, "and %s more\n", status.Count(more).Text)
		}
		fmt.Fprintln(w)
	}
	for _, missing := range r.WaitingFor {
		fmt.Fprintln(w, "Not searched:", terminal.Safe(missing))
	}
	for _, note := range r.Notes {
		fmt.Fprintln(w, "Note:", terminal.Safe(note))
	}
	for _, place := range r.Unreachable {
		fmt.Fprintln(w, "Out of reach:", terminal.Safe(place))
	}
}

func questionOf(preview *deletions.Receipt) string {
	what := "all traces of tenant " + preview.Tenant
	switch preview.Kind {
	case deletion.ByIDs:
		what = plural.Of(preview.Requested, "trace")
	case deletion.ByQuery:
		what = matchedTraces(preview) + rollupsOf(preview) + ", and any that match by then"
	}
	if a, err := redaction.ParseAttribute(preview.Attribute); err == nil { // the description shows how its scope was read
		return fmt.Sprintf("Remove %s from %s?", terminal.Safe(a.Describe()), what)
	} else if preview.Attribute != "" {
		return fmt.Sprintf("Remove the attribute %s from %s?", terminal.Safe(preview.Attribute), what)
	}
	return "Delete " + what + "?"
}

// progressOf describes an open deletion in one line.
func progressOf(r *deletions.Receipt) string {
	line := fmt.Sprintf("Matching: %.0f %% searched, %s found", 100*r.Matched.Progress, plural.Of(r.Matched.Traces, "trace"))
	if r.State == deletion.Purging {
		line = "Removing the bytes"
	} else if r.Matched.Progress == 1 && len(r.WaitingFor) == 0 && !r.DryRun {
		line += "; hiding them in every process"
	}
	if r.Step != "" {
		line += "; " + r.Step
	}
	if len(r.WaitingFor) > 0 {
		line += "; waiting for " + strings.Join(r.WaitingFor, "; ")
	}
	return terminal.Safe(line)
}

func stateOf(r *deletions.Receipt) string {
	switch {
	case r.DryRun && r.State == deletion.Finished:
		return "finished: a dry run, which has deleted nothing"
	case r.State == deletion.Matching:
		return fmt.Sprintf("matching: %.0f %% searched", 100*r.Matched.Progress)
	case r.State == deletion.Purging:
		return "purging: the data is in no answer, and its bytes are being removed"
	case r.State == deletion.Finished:
		return "finished: the bytes are removed"
	}
	return string(r.State) + ": nothing was deleted"
}

// selectionOf describes what a deletion was asked to delete.
func selectionOf(r *deletions.Receipt) string {
	what := "all traces"
	switch r.Kind {
	case deletion.ByIDs:
		what = plural.Of(r.Requested, "trace") + " by ID"
	case deletion.ByQuery:
		what = "traces by query, " + timeRangeOf(r)
	case "": // the record is damaged
		return ""
	}
	if r.Attribute != "" {
		return "attribute " + r.Attribute + " of " + what
	}
	return what
}

// removedOf describes what the compactor has removed from blocks, or returns "".
func removedOf(r *deletions.Receipt) string {
	m := &r.Removed
	what := plural.Of(m.Spans, "span")
	switch {
	case m.Blocks == 0:
		return ""
	case r.Attribute != "":
		what = "the attribute"
	case m.Spans == 0:
		what = "names"
	case m.LateSpans > 0:
		what += fmt.Sprintf(" (%s of them late)", status.Count(m.LateSpans).Text)
	}
	return what + " from " + plural.Of(m.Blocks, "rewritten block")
}

// removedRecordsOf is removedOf for log records.
func removedRecordsOf(r *deletions.Receipt) string {
	switch m := &r.Removed; {
	case m.LogRecords > 0:
		return plural.Of(m.LogRecords, "log record")
	case m.LogBlocks > 0 && r.Attribute != "":
		return "the attribute from " + plural.Of(m.LogBlocks, "block") + " of log records"
	}
	return ""
}

func printReceipt(w io.Writer, r *deletions.Receipt) {
	row := func(name string, lines ...string) {
		for _, line := range lines {
			if line != "" {
				fmt.Fprintf(w, "%-13s %s\n", name, terminal.Safe(line))
				name = ""
			}
		}
	}
	at := func(name string, millis int64, more string) {
		if millis != 0 {
			row(name, receiptTime(millis)+more)
		}
	}
	row("Deletion", r.ID)
	row("Tenant", r.Tenant)
	row("State", stateOf(r), r.Step)
	row("Error", r.Error)
	row("Selection", selectionOf(r))
	if len(r.TraceIDs) <= 10 {
		row("Trace IDs", r.TraceIDs...)
	}
	row("Query hash", r.QueryHash)
	row("Found", foundOf(r))
	row("Removed", removedOf(r), removedRecordsOf(r))
	row("Requested by", r.User)
	row("Reason", r.Reason)
	at("Requested", r.Created, "")
	at("Hidden", r.Hidden, "")
	switch {
	case r.Overdue:
		at("Deadline", r.Deadline, " (overdue)")
	case r.Now && r.State.Open():
		at("Deadline", r.Deadline, " (as fast as possible)")
	default:
		at("Deadline", r.Deadline, "")
	}
	at("Finished", r.Finished, "")
	if r.DryRun {
		row("Not searched", r.WaitingFor...)
	} else {
		row("Waiting for", r.WaitingFor...)
	}
	row("Notes", r.Notes...)
	row("Out of reach", r.Unreachable...)
}

func printDeletions(w io.Writer, list *deletions.List) {
	if len(list.Deletions) == 0 {
		fmt.Fprintln(w, "This tenant has no deletions.")
		return
	}
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, "ID\tREQUESTED\tSTATE\tTRACES\tSELECTION\tBY")
	for _, r := range list.Deletions {
		state := string(r.State)
		if r.Overdue {
			state += " (overdue)"
		}
		fmt.Fprintf(t, "%s\t%s\t%s\t%s\t%s\t%s\n", r.ID, receiptTime(r.Created), state, status.Count(r.Matched.Traces).Text, terminal.Safe(selectionOf(r)), terminal.Safe(r.User))
	}
	_ = t.Flush() // as with every other line, a closed output is not reported
	if list.Next != "" {
		fmt.Fprintln(w, "There are older ones: add --before", list.Next)
	}
}
