package requests

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/clewtrace/clew/cmd/internal/status"
	"github.com/clewtrace/clew/internal/plural"
	"github.com/clewtrace/clew/internal/terminal"
	"github.com/clewtrace/clew/querier/traceql"
)

const (
	// roomy is the width of a terminal from which a list of traces has all its columns.
	roomy = 120
	// outcomeRoom is added to roomy if the list has outcomes, which matter more than the counts.
	outcomeRoom = 40
	// maxLabelColumns is exceeded by compare(), which has a label for every attribute. They then share a column.
	maxLabelColumns = 8
)

// print writes the answer to standard output, and what a script would not parse to standard error.
func (o *queryFlags) print(cmd *cobra.Command, q *parsedQuery, a *queryAnswer) (err error) {
	out := cmd.OutOrStdout()
	columns := terminal.Of(out).Columns
	notes := slices.Clone(a.Warnings)
	switch {
	case o.output == "json":
		err = (&status.View{Data: a}).PrintJSON(out)
	case len(a.Series) > 0:
		_, err = io.WriteString(out, seriesTable(a.Series, a.Unit, q.bucketUnit()).Text(columns))
	case len(a.Traces) == 0:
		notes = append(notes, o.nothingFound(a))
	case listsSpans(q.traceQL):
		table, omitted := spanTable(a.Traces)
		_, err = io.WriteString(out, table.Text(columns))
		if omitted > 0 {
			notes = append(notes, fmt.Sprintf("Not listed: %s of these traces. Narrow the query, or use clew export.", plural.Of(omitted, "more matching span")))
		}
	default:
		_, err = io.WriteString(out, traceTable(a.Traces, columns).Text(columns))
	}
	if a.More && a.Incomplete == "" {
		notes = append(notes, o.moreResults(a))
	}
	for _, note := range notes {
		fmt.Fprintln(cmd.ErrOrStderr(), terminal.Safe(note))
	}
	return err
}

func (o *queryFlags) nothingFound(a *queryAnswer) string {
	where := ""
	if o.environment != "" {
		where = " in environment " + o.environment
	}
	if a.Start.IsZero() {
		return fmt.Sprintf("Nothing matches%s at %s.", where, status.Time(a.End).Text)
	}
	return fmt.Sprintf("Nothing matches%s from %s to %s. --start looks further back.", where, a.Start.Format(time.DateTime), status.Time(a.End).Text)
}

func (o *queryFlags) moreResults(a *queryAnswer) string {
	if len(a.Traces) < cmp.Or(o.limit, defaultTraces) {
		return fmt.Sprintf("Clew lists at most %s (frontend.max_traceql_results): narrow the query or the time range.", plural.Of(len(a.Traces), "trace"))
	}
	return "There may be more traces: raise --limit. clew trace ID shows one."
}

func traceTable(traces []foundTrace, columns int) *status.Table {
	t := &status.Table{Columns: []string{"TRACE", "START", "DURATION", "REQUEST"}}
	layout := time.DateTime
	hasOutcomes := slices.ContainsFunc(traces, func(found foundTrace) bool { return found.Outcome != nil })
	if columns >= roomy+outcomeRoom || columns >= roomy && !hasOutcomes {
		t.Columns = append(t.Columns, "SPANS", "ERRORS", "MATCHING SPAN")
	} else if !slices.ContainsFunc(traces, func(found foundTrace) bool { return time.Since(found.Start) > 24*time.Hour }) {
		layout = time.TimeOnly
	}
	for _, found := range traces {
		duration := status.Duration(cmp.Or(time.Duration(found.DurationNanos), time.Duration(found.DurationMs)*time.Millisecond))
		if found.DurationMs == 0 && found.DurationNanos == 0 {
			duration.Text = "<1ms"
		}
		match := ""
		if len(found.Matches) > 0 {
			match = found.Matches[0].Name
		}
		if found.Matched > 1 {
			match += fmt.Sprintf(" (+%d)", found.Matched-1)
		}
		row := []status.Cell{
			status.Code(found.TraceID), status.Code(found.Start.Format(layout)), duration, status.Text(found.title()),
			status.Count(found.Spans), status.Count(found.Errors), status.Text(match),
		}
		t.Rows = append(t.Rows, row[:len(t.Columns)])
	}
	if hasOutcomes {
		t.Columns = append(t.Columns, "OUTCOME")
		for i, found := range traces {
			t.Rows[i] = append(t.Rows[i], status.Text(outcomeText(found.Outcome)))
		}
	}
	return t
}

// spanTable has a row for each matching span. omitted counts those that the answer lacks.
func spanTable(traces []foundTrace) (t *status.Table, omitted int) {
	named := map[string]any{}
	for _, found := range traces {
		omitted += found.Matched - len(found.Matches)
		for _, s := range found.Matches {
			maps.Copy(named, s.Attributes)
		}
	}
	keys := slices.Sorted(maps.Keys(named))
	t = &status.Table{Columns: append([]string{"TRACE", "DURATION", "SPAN"}, keys...)}
	for _, found := range traces {
		for _, s := range found.Matches {
			row := []status.Cell{status.Code(found.TraceID), status.Duration(time.Duration(s.DurationMs * 1e6)), status.Text(s.Name)}
			t.Rows = append(t.Rows, append(row, cellsOf(s.Attributes, keys)...))
		}
	}
	return t, omitted
}

// seriesTable has a column for each label, and a row for each value.
func seriesTable(all []series, unit, bucketUnit string) *status.Table {
	named := map[string]any{}
	for _, s := range all {
		maps.Copy(named, s.Labels)
	}
	keys := slices.Sorted(maps.Keys(named))
	shared := len(keys) > maxLabelColumns
	if shared {
		keys = []string{"LABELS"}
	}
	t := &status.Table{Columns: slices.Concat(keys, []string{"TIME", "VALUE"})}
	if all[0].Value != nil {
		t.Columns = slices.Concat(keys, []string{"VALUE"})
	}
	for _, s := range all {
		labels := cellsOf(s.Labels, keys)
		if shared {
			labels[0] = status.Text(terminal.Cut(pairsOf(s.Labels), roomy))
		} else if bound, ok := s.Labels[traceql.LabelBucket].(number); ok && bucketUnit != "" {
			labels[slices.Index(keys, traceql.LabelBucket)] = bound.cell(bucketUnit)
		}
		if s.Value != nil {
			t.Rows = append(t.Rows, slices.Concat(labels, []status.Cell{s.Value.cell(unit)}))
		}
		for _, p := range s.Points {
			t.Rows = append(t.Rows, slices.Concat(labels, []status.Cell{status.Code(p.Time.Format(time.DateTime)), p.Value.cell(unit)}))
		}
	}
	return t
}

func pairsOf(labels map[string]any) string {
	var pairs []string
	for _, key := range slices.Sorted(maps.Keys(labels)) {
		pairs = append(pairs, fmt.Sprint(key, "=", labels[key]))
	}
	return strings.Join(pairs, " ")
}

func cellsOf(values map[string]any, keys []string) []status.Cell {
	cells := make([]status.Cell, len(keys))
	for i, key := range keys {
		cells[i] = status.Text("-")
		if values[key] != nil {
			cells[i] = status.Text(cmp.Or(fmt.Sprint(values[key]), `""`))
		}
	}
	return cells
}
