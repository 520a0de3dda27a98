package errorgroups

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/internal/engine/errorkind"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/dialect/errortext"
	"github.com/clewtrace/clew/storage/record"
	"github.com/clewtrace/clew/storage/semconv"
	"github.com/clewtrace/clew/storage/trace"
)

// errorLines is the search for the log records of severity ERROR and above.
var errorLines = fmt.Sprintf("{ event.%s >= 17 } | select(span:parentID, event.%s)", semconv.LogSeverity, semconv.LogBody)

// maxErrorLines limits the records that are read of an example's trace.
const maxErrorLines = 50

// quoteLoggedLines gives each example without words the last error that its span has logged. To group by such lines would
// take a join of nearly all failed traces. The counts do not depend on them, so a search that fails only leaves them out.
func (f *finder) quoteLoggedLines(parent context.Context) {
	wordless := map[trace.ID][]*Group{} // by the trace of the example
	var ids []trace.ID
	for _, g := range f.out.Groups {
		id, err := trace.ParseID(g.Example.Trace)
		if err == nil && !g.Exception && g.Example.Message == "" {
			wordless[id] = append(wordless[id], g)
			ids = append(ids, id)
		}
	}
	if ids == nil {
		return
	}
	ctx, cancel := memory.WithHalfTheTime(parent)
	defer cancel()
	ctx, done := memory.Step(ctx)
	defer done()
	reader := spans.Reader{Source: f.q, Tenant: f.tenant.Logs(), MaxTraces: f.MaxTraces}
	found, err := reader.First(ctx, spans.Selection{Query: errorLines, Within: record.AnyTime, Sample: spans.ByID(ids), SpansOfTrace: maxErrorLines, Page: len(ids)})
	if err != nil {
		return
	}
	for id, records := range recordsByTrace(found.Traces) {
		for _, g := range wordless[id] {
			g.Example.Message = lastLineOf(g.Example.Span, records.Spans)
		}
	}
}

// lastLineOf chooses among the records of a span as among its events.
func lastLineOf(spanID string, records []traceql.SpanMatch) string {
	var lines []string
	for i := range records {
		logged := spans.Of(&records[i])
		if body := logged.Value(semconv.LogBody).S; body != "" && body != record.Removed && logged.AsText("span:parentID") == spanID {
			lines = append(lines, record.MessageIn(body))
		}
	}
	var said errortext.Span
	said.SetEvents(lines, slices.Repeat([]string{"error"}, len(lines)), nil)
	return strings.Clone(errorkind.Clip(said.Message("").Text, errorkind.MaxText))
}
