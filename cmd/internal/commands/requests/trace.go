package requests

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/cmd/internal/commands/sharedflags"
	"github.com/clewtrace/clew/cmd/internal/waterfall"
	"github.com/clewtrace/clew/frontend/pasted"
	"github.com/clewtrace/clew/internal/terminal"
	"github.com/clewtrace/clew/internal/validtext"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/trace"
)

const typeProtobuf = "application/protobuf"

// tracePage matches the address of a trace in the web app, and captures that of the app.
var tracePage = regexp.MustCompile(`^\s*(https?://[^\s?#]+)/trace/[0-9a-fA-F]+/?(?:[?#]|\s*$)`)

// traceFlags is the command line of clew trace.
type traceFlags struct {
	api    apiFlags
	output string
	span   string
	draw   waterfall.Options
}

// NewTraceCommand returns clew trace.
func NewTraceCommand() *cobra.Command {
	var o traceFlags
	cmd := &cobra.Command{
		Use: "trace ID", Short: "Draw a trace as a waterfall, or print it as JSON", SuggestFor: []string{"show", "get", "waterfall"},
		Long: `Draw a trace of a running Clew as a waterfall. Below it are the failed spans with
their errors and log records, first those in which a failure began.

ID is a trace ID in any common form, a traceparent header, a log line that has one,
or the address of the trace in the web app. An address also names the server, unless
you give --url, and may name a span. With -, the first such line of standard input
is read, and names no server.

The summary says where the time went on the critical path. Repeated siblings share a
row with the sum of their durations, except those that fail differently or are slow.
Of a large trace, the failed and the longest spans are drawn. The spans of a process
with a wrong clock are moved, and say by how much. The JSON is OTLP, has
all spans as they were sent, and can be read by clew import files.

Lines are cut to the width of the terminal, or to COLUMNS. A pipe gets whole lines
without colours. NO_COLOR turns the colours off.

` + exactnessHelp,
		Example: `  clew trace 4bf92f3577b34da6a3ce929d0e0e4736
  clew trace 'http://localhost:16686/trace/4bf92f3577b34da6a3ce929d0e0e4736' --logs
  clew trace 4bf92f3577b34da6a3ce929d0e0e4736 --span 00f067aa0ba902b7
  clew trace 4bf92f3577b34da6a3ce929d0e0e4736 --output json > trace.json
  clew query '{ status = error }' | clew trace -`,
		RunE: o.run,
	}
	f := cmd.Flags()
	f.SortFlags = false
	f.StringVar(&o.span, "span", "", "show the attributes, events and stack traces of the span with this `ID`")
	f.BoolVar(&o.draw.Logs, "logs", false, "show the errors and log records of all spans")
	f.IntVar(&o.draw.Limit, "limit", 200, "largest number of spans to draw; 0 draws all, and folds none")
	sharedflags.Output(f, &o.output)
	o.api.register(f)
	return cmd
}

func (o *traceFlags) run(cmd *cobra.Command, args []string) error {
	switch {
	case len(args) != 1:
		return errors.New("name one trace: clew query finds their IDs")
	case o.draw.Limit < 0:
		return errors.New("--limit must not be negative")
	}
	text, err := traceArgument(args[0], cmd.InOrStdin())
	if err != nil {
		return err
	}
	named := pasted.Read(text)
	if len(named.Traces) == 0 {
		return fmt.Errorf("%.80q has no trace ID: clew query finds traces by other values", text)
	}
	page := tracePage.FindStringSubmatch(args[0]) // a line of a piped log must not choose who gets the credentials
	if page != nil && !cmd.Flags().Changed("url") {
		o.api.URL = page[1]
	}
	t, exact, err := o.fetch(cmd.Context(), named.Traces)
	if err != nil {
		return err
	}
	o.draw.Focus, err = o.focus(t, named.Spans)
	if err != nil {
		return err
	}
	out := cmd.OutOrStdout()
	if o.output == "json" {
		return cmp.Or(o.printOTLP(out, t, exact), exact.err())
	}
	o.draw.Screen = terminal.Of(out)
	o.draw.Outcomes = o.outcomes(cmd.Context(), t.ID)
	return cmp.Or(waterfall.Draw(out, t, o.draw), exact.err())
}

// traceArgument returns the argument. For -, it returns the first line of stdin that clearly names a trace, or else all.
func traceArgument(argument string, stdin io.Reader) (string, error) {
	if argument != "-" {
		return argument, nil
	}
	text, err := sharedflags.ReadFile(argument, stdin)
	if err != nil {
		return "", fmt.Errorf("read a trace ID from standard input: %w", err)
	}
	isTable := strings.HasPrefix(text, "TRACE ") // of clew query, whose other columns may name other traces
	for line := range strings.Lines(text) {
		firstColumn, _, _ := strings.Cut(line, " ")
		parts := []string{line, firstColumn}
		if isTable {
			parts = []string{firstColumn, line}
		}
		for _, part := range parts {
			if named := pasted.Read(part); len(named.Traces) > 0 && !named.Unsure {
				return part, nil
			}
		}
	}
	return text, nil
}

// fetch returns the first of some traces that is stored.
func (o *traceFlags) fetch(ctx context.Context, ids []trace.ID) (*trace.Trace, exactness, error) {
	prefix := o.api.TempoPrefix(ctx)
	for _, id := range ids {
		r, err := o.api.Send(ctx, http.MethodGet, prefix+"/api/v2/traces/"+id.String(), typeProtobuf, nil)
		if err != nil {
			return nil, exactness{}, err
		}
		if r.Code != http.StatusOK || r.Header.Get("Content-Type") != typeProtobuf {
			return nil, exactness{}, refusal(r)
		}
		const traceField, messageField = 1, 4 // of Tempo's TraceByIDResponse
		var otlp, message []byte
		trace.EachOccurrence(r.Body, traceField, func(b []byte) { otlp = b })
		trace.EachOccurrence(r.Body, messageField, func(b []byte) { message = b })
		t, err := trace.Assemble(otlp)
		if t != nil || err != nil {
			return t, exactnessOf(r.Header, string(message)), err
		}
	}
	return nil, exactness{}, fmt.Errorf("trace %s was not found: it may not have arrived yet, or have been sampled out, deleted, expired or sent to another tenant", ids[0])
}

// outcomes returns waterfall.Options.Outcomes, or nil if the server cannot tell all.
func (o *traceFlags) outcomes(ctx context.Context, id trace.ID) map[string]derived.Outcome {
	var got struct {
		Spans []struct {
			SpanID  string
			Outcome derived.Outcome
		}
	}
	r, err := o.api.Send(ctx, http.MethodGet, "/api/clew/outcomes?trace="+id.String(), typeJSON, nil)
	if err != nil || decode(r, &got) != nil || got.Spans == nil || exactnessOf(r.Header, "").Incomplete != "" {
		return nil
	}
	outcomes := map[string]derived.Outcome{}
	for _, s := range got.Spans {
		outcomes[s.SpanID] = s.Outcome
	}
	return outcomes
}

// focus returns the span of --span, which must exist, or else one that was named together with the trace.
func (o *traceFlags) focus(t *trace.Trace, named []trace.SpanID) (*trace.Span, error) {
	if o.span != "" {
		named = pasted.Read("span=" + strings.TrimSpace(o.span)).Spans
	}
	for i := range t.Spans {
		if slices.Contains(named, t.Spans[i].ID) {
			return &t.Spans[i], nil
		}
	}
	if o.span != "" {
		return nil, fmt.Errorf("--span %.40s: the trace has no span with this ID", o.span)
	}
	return nil, nil
}

// printOTLP prints OTLP JSON. Its readers ignore the fields that say what is missing.
func (o *traceFlags) printOTLP(out io.Writer, t *trace.Trace, exact exactness) error {
	otlp, err := new(ptrace.JSONMarshaler).MarshalTraces(trace.Decode(t))
	if err != nil {
		return err
	}
	var whole struct {
		ResourceSpans json.RawMessage `json:"resourceSpans"`
		exactness
	}
	err = json.Unmarshal(validtext.JSON(otlp), &whole)
	if err != nil {
		return err
	}
	whole.exactness = exact
	return json.NewEncoder(terminal.JSON(out)).Encode(whole) // on one line, as in the Collector's files
}
