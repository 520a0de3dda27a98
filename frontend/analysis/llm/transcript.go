package llm

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend/analysis/genai"
	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/internal/figure"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/semconv"
	"github.com/clewtrace/clew/storage/trace"
)

// Limits bound a Transcript.
type Limits struct {
	// Traces limits the traces of a conversation.
	Traces int
	// TextBytes limits each text, and Bytes all steps together.
	TextBytes, Bytes int
}

// Transcript is what happened in a trace or a conversation. It counts stored spans, without weights.
type Transcript struct {
	Total    genai.Usage `json:"total"`
	Currency string      `json:"currency"`
	// UnknownAttributes has the calls for each attribute about usage that Clew does not know.
	UnknownAttributes genai.UnknownAttributes `json:"unknownAttributes,omitempty"`
	// Conversations and Users list those of the steps, up to maxListed.
	Conversations []string `json:"conversations,omitempty"`
	Users         []string `json:"users,omitempty"`
	// Steps are in the order of their traces, and then of their starts.
	Steps []*Step `json:"steps"`
	// Cut has one sentence for each limit that was reached.
	Cut []string `json:"cut,omitempty"`
}

const maxListed = 10

// Step is one span.
type Step struct {
	Trace   string     `json:"trace"`
	Span    string     `json:"span"`
	Kind    genai.Kind `json:"kind"`
	Name    string     `json:"name"`
	Service string     `json:"service"`
	// Model is the name under which the step is counted. ResponseModel is the model's full name, if that differs.
	Model         string `json:"model,omitempty"`
	ResponseModel string `json:"responseModel,omitempty"`
	Provider      string `json:"provider,omitempty"`
	// Start is in Unix milliseconds, and Duration in seconds.
	Start    int64   `json:"start"`
	Duration float64 `json:"duration"`
	// Error is the status message of a failed or refused span, or else its outcome.
	Error string `json:"error,omitempty"`
	// Usage is what the step adds to the total. Repeats says that it has reported tokens of other steps too.
	Usage   *genai.Usage `json:"usage,omitempty"`
	Repeats bool         `json:"repeats,omitempty"`
	// History has the numbers of the input messages that earlier steps show. Input has the others.
	History []int      `json:"history,omitempty"`
	Input   []*Message `json:"input,omitempty"`
	Output  []*Message `json:"output,omitempty"`
	// RequestedIn is the number of the message that shows a tool's call and result. Without one, Tool has them.
	RequestedIn int   `json:"requestedIn,omitempty"`
	Tool        *Part `json:"tool,omitempty"`
}

// stepBytes estimates the size of a step without its messages.
const stepBytes = 400

// transcriber is the state of a running request.
type transcriber struct {
	Source
	prices *genai.Prices
	history
	limits       Limits
	conversation string // if not empty, the steps of other conversations are left out
	out          Transcript
	skipped      int // steps
}

func (s Source) newTranscriber(l Limits) *transcriber {
	t := &transcriber{Source: s, limits: l, out: Transcript{Currency: s.Prices.Currency(), UnknownAttributes: genai.UnknownAttributes{}, Steps: []*Step{}}}
	t.prices = genai.NewPrices(s.Prices)
	t.history = history{partBytes: l.TextBytes, left: l.Bytes, shown: map[fingerprint][]shownMessage{}}
	return t
}

// Trace returns the transcript of one trace.
func (s Source) Trace(ctx context.Context, whole *trace.Trace, l Limits) (*Transcript, error) {
	t := s.newTranscriber(l)
	if err := t.addTrace(ctx, whole); err != nil {
		return nil, err
	}
	return t.finish(), nil
}

// Conversation returns the transcript of the traces in which a span that starts in [start, end) names a
// conversation.
func (s Source) Conversation(ctx context.Context, id string, start, end time.Time, l Limits) (*Transcript, error) {
	ids, more, err := s.FindConversation(ctx, id, timeRange(start, end), l.Traces)
	if err != nil {
		return nil, err
	}
	t := s.newTranscriber(l)
	if t.conversation = id; more {
		t.out.Cut = append(t.out.Cut, figure.Sprintf("Only the newest %d traces of the conversation are shown and counted (frontend.llm.max_traces).", len(ids)))
	}
	slices.Reverse(ids)
	if err := s.EachTrace(ctx, ids, func(whole *trace.Trace) error { return t.addTrace(ctx, whole) }); err != nil {
		return nil, err
	}
	return t.finish(), nil
}

func (t *transcriber) finish() *Transcript {
	if t.skipped > 0 {
		t.out.Cut = append(t.out.Cut, figure.Sprintf("The last %d steps are counted but not shown, because one answer has at most %d bytes (frontend.llm.max_bytes).", t.skipped, t.limits.Bytes))
	}
	return &t.out
}

func (t *transcriber) addTrace(ctx context.Context, whole *trace.Trace) error {
	overrules, err := t.OverrulesOf(whole)
	if err != nil {
		return err
	}
	spans, err := genai.OfTrace(whole, overrules)
	if err != nil {
		return err
	}
	repeaters, err := findRepeaters(ctx, whole, spans)
	if err != nil {
		return err
	}
	var order []int
	for i := range spans {
		if s := &spans[i]; s.Kind != "" && (t.conversation == "" || s.Conversation == "" || s.Conversation == t.conversation) {
			order = append(order, i)
		}
	}
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(spans[a].Start, spans[b].Start) })
	left := t.left
	for _, i := range order {
		if err := cmp.Or(context.Cause(ctx), t.addStep(whole, &spans[i], repeaters[i])); err != nil {
			return err
		}
	}
	return memory.Of(ctx).Charge(int64(left - t.left))
}

// findRepeaters marks the spans whose messages are those of their descendants, such as an agent whose model
// calls have messages.
func findRepeaters(ctx context.Context, whole *trace.Trace, list []genai.Span) ([]bool, error) {
	repeaters := make([]bool, len(list))
	for i := len(list) - 1; i >= 0; i-- {
		s := &list[i]
		if s.Parent < 0 || repeaters[s.Parent] || s.Kind == genai.Embedding || s.Kind == genai.Retrieval {
			continue
		}
		if list[s.Parent].Kind == genai.Chat && (s.Kind == genai.Tool || s.Kind == genai.Agent) {
			continue // what a call has set off is not in its messages
		}
		if repeaters[i] || s.Kind != genai.Chat {
			repeaters[s.Parent] = repeaters[i]
			continue
		}
		decoded, err := spans.Decode(whole, s.Index)
		if err = cmp.Or(err, context.Cause(ctx)); err != nil {
			return nil, err
		}
		input, output := messagesOf(decoded, s.Kind)
		repeaters[s.Parent] = len(output) > 0 || slices.ContainsFunc(input, func(m *Message) bool { return m.Role != "system" })
	}
	return repeaters, nil
}

func appendListed(list []string, name string) []string {
	if name == "" || len(list) == maxListed || slices.Contains(list, name) {
		return list
	}
	return append(list, name)
}

func (t *transcriber) addStep(whole *trace.Trace, s *genai.Span, repeater bool) error {
	usage := s.Usage(t.prices)
	t.out.Total.Add(&usage, 1)
	t.out.UnknownAttributes.Add(s, 1)
	t.out.Conversations, t.out.Users = appendListed(t.out.Conversations, s.Conversation), appendListed(t.out.Users, s.User)
	if t.left <= 0 {
		t.skipped++
		return nil
	}
	decoded, err := spans.Decode(whole, s.Index)
	if err != nil {
		return err
	}
	step := &Step{Trace: s.Trace.String(), Span: s.ID.String(), Kind: s.Kind, Name: label(decoded.Name()), Service: label(s.Service),
		Model: label(s.Model()), Provider: label(s.Provider), Start: millis(s.Start), Duration: seconds(s), Repeats: s.Repeats}
	if full := label(cmp.Or(s.ResponseModel, s.RequestModel)); full != step.Model {
		step.ResponseModel = full
	}
	if s.Counts() {
		step.Usage = &usage
	}
	if s.GotError() {
		step.Error = errorOf(decoded, s.Outcome)
	}
	t.out.Steps, t.left = append(t.out.Steps, step), t.left-stepBytes
	switch {
	case s.Kind == genai.Tool:
		t.addTool(step, toolOf(decoded))
	case !repeater || s.Call:
		input, output := messagesOf(decoded, s.Kind)
		t.add(step, input, output)
	}
	return nil
}

func errorOf(s ptrace.Span, outcome derived.Outcome) string {
	typ := ""
	if v, ok := s.Attributes().Get(semconv.ErrorType); ok {
		typ = v.AsString()
	}
	return label(cmp.Or(strings.TrimSpace(s.Status().Message()), typ, string(outcome)))
}
