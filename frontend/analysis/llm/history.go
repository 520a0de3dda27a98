package llm

import (
	"crypto/sha256"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/clewtrace/clew/internal/shorten"
)

// fingerprint identifies a message, whether it is a call's output or the input of a later one.
type fingerprint [sha256.Size]byte

// fingerprintOf ignores what clients drop or rewrite when they send a message again: reasoning, and the
// arguments of a tool call that has an ID.
func fingerprintOf(m *Message) (f fingerprint) {
	h := sha256.New()
	write := func(texts ...string) {
		for _, text := range texts {
			_, _ = fmt.Fprintf(h, "%d:", len(text)) // a hash never fails
			_, _ = io.WriteString(h, text)
		}
	}
	write(m.Role)
	for _, p := range m.Parts {
		switch {
		case p.Type == reasoningPart:
		case p.Type == toolCall && p.ID != "":
			write(p.Type, p.ID, p.Name)
		default:
			write(p.Type, strings.TrimSpace(p.Text), p.ID, p.Arguments, p.Result)
		}
	}
	h.Sum(f[:0])
	return f
}

// canonical returns JSON text without its formatting.
func canonical(text string) string { return textOf(decoded(text)) }

// shownMessage is a message that the transcript has.
type shownMessage struct {
	n     int
	trace string
}

// requestedCall is a tool call that a model has asked for.
type requestedCall struct {
	*Part
	message   int
	arguments fingerprint // of the canonical text, before it was cut
	answered  bool        // a later message has had its result
}

// history decides which messages of each step are new.
type history struct {
	// partBytes limits each text, and left is the room for all further ones.
	partBytes, left int

	count int
	shown map[fingerprint][]shownMessage
	// calls holds the newest maxOpenCalls tool calls.
	calls []*requestedCall
}

// maxOpenCalls is how far back the span or the result of a tool call is matched.
const maxOpenCalls = 256

// partOverhead is what a part costs beyond its texts.
const partOverhead = 64

// cut shortens the texts of a part to the limits. It copies them, so that they do not keep the span in memory.
func (h *history) cut(p *Part, texts ...*string) {
	for _, text := range texts {
		n := min(len(*text), h.partBytes, max(0, h.left))
		for n > 0 && n < len(*text) && !utf8.RuneStart((*text)[n]) {
			n--
		}
		p.Omitted += len(*text) - n
		*text, h.left = strings.Clone((*text)[:n]), h.left-n
	}
}

// maxLabel limits names and IDs, in bytes.
const maxLabel = 256

func label(text string) string {
	return strings.Clone(shorten.Prefix(text, maxLabel))
}

func (h *history) keep(p *Part) {
	p.ID, p.Name = label(p.ID), label(p.Name)
	h.left -= partOverhead + len(p.ID) + len(p.Name)
	h.cut(p, &p.Text, &p.Arguments, &p.Result)
}

// show numbers a new message.
func (h *history) show(m *Message, f fingerprint, trace string) *Message {
	h.count++
	m.N, m.Role, h.shown[f] = h.count, label(m.Role), append(h.shown[f], shownMessage{h.count, trace})
	for _, p := range m.Parts {
		if p.Type == toolCall {
			h.calls = append(h.calls[max(0, len(h.calls)-maxOpenCalls+1):], &requestedCall{Part: p, message: m.N, arguments: sha256.Sum256([]byte(canonical(p.Arguments)))})
		}
		h.keep(p)
	}
	return m
}

// add divides the messages of a step into those that earlier steps have, and new ones.
func (h *history) add(step *Step, input, output []*Message) {
	// The messages after the last answer are the question. A user may ask the same again in a later trace.
	question := len(input)
	for question > 0 && input[question-1].Role == "user" {
		question--
	}
	occurrences, listed := map[fingerprint]int{}, map[int]bool{}
	for i, m := range input {
		f := fingerprintOf(m)
		shown, nth := h.shown[f], occurrences[f]
		occurrences[f]++
		n := 0
		switch {
		case nth < len(shown) && i < question:
			n = shown[nth].n
		case nth < len(shown) && shown[len(shown)-1].trace == step.Trace:
			n = shown[len(shown)-1].n
		default:
			if n = h.joinWithCalls(m); n == 0 {
				step.Input = append(step.Input, h.show(m, f, step.Trace))
				continue
			}
			h.shown[f] = append(shown, shownMessage{n, step.Trace})
		}
		if !listed[n] {
			listed[n], step.History, h.left = true, append(step.History, n), h.left-8
		}
	}
	for _, m := range output {
		step.Output = append(step.Output, h.show(m, fingerprintOf(m), step.Trace))
	}
}

// joinWithCalls handles a message that has only tool calls that were already shown, or their results. It gives
// the results to the calls, and returns the number of the message with the calls. For other messages it returns 0.
func (h *history) joinWithCalls(m *Message) (n int) {
	calls := make([]*requestedCall, len(m.Parts))
	for i, p := range m.Parts {
		for _, c := range slices.Backward(h.calls) {
			if p.ID != "" && label(p.ID) == c.ID && (p.Type == toolCall || p.Type == toolResult && !c.answered) {
				calls[i] = c
				break
			}
		}
		if calls[i] == nil {
			return 0
		}
	}
	for i, c := range calls {
		if p := m.Parts[i]; p.Type == toolResult {
			c.answered = true
			h.setResult(c.Part, p.Result)
		}
		n = c.message
	}
	return n
}

func (h *history) setResult(call *Part, result string) {
	if call.Result == "" {
		call.Result = result
		h.cut(call, &call.Result)
	}
}

// addTool gives a tool's span to the call that asked for it. If there is none, the step shows the call itself.
func (h *history) addTool(step *Step, run *Part) {
	arguments := fingerprint(sha256.Sum256([]byte(canonical(run.Arguments))))
	run.ID, run.Name, run.Trace, run.Span = label(run.ID), label(run.Name), step.Trace, step.Span
	sameTool := func(c *requestedCall) bool { return c.Name == run.Name && (c.ID == "" || run.ID == "") && !c.answered }
	for _, matches := range []func(*requestedCall) bool{
		func(c *requestedCall) bool { return run.ID != "" && c.ID == run.ID && !c.answered },
		func(c *requestedCall) bool { return sameTool(c) && c.arguments == arguments },
		sameTool,
	} {
		if i := slices.IndexFunc(h.calls, func(c *requestedCall) bool { return c.Span == "" && matches(c) }); i >= 0 {
			c := h.calls[i]
			c.Trace, c.Span, step.RequestedIn = run.Trace, run.Span, c.message
			h.setResult(c.Part, run.Result)
			return
		}
	}
	h.keep(run)
	step.Tool = run
}
