package llm

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend/analysis/genai"
	"github.com/clewtrace/clew/storage/dialect"
	"github.com/clewtrace/clew/storage/semconv"
)

// Message is what one participant said.
type Message struct {
	// N numbers the messages of a transcript from 1.
	N int `json:"n"`
	// Role is system, user, assistant or tool, or whatever else the span says. Steps that are no
	// dialogue, such as embeddings, have input and output.
	Role  string  `json:"role"`
	Parts []*Part `json:"parts"`
}

// The types of parts.
const (
	textPart      = "text"
	reasoningPart = "reasoning"
	toolCall      = "tool_call"
	toolResult    = "tool_result"
	mediaPart     = "media" // Text is its URL or its media type, never its data
	otherPart     = "other" // Text is its JSON
)

// Part is a piece of a message.
type Part struct {
	Type string `json:"type" enum:"text,reasoning,tool_call,tool_result,media,other"`
	Text string `json:"text,omitempty"`
	// ID and Name identify a tool call and its tool.
	ID        string `json:"id,omitempty"`
	Name      string `json:"name,omitempty"`
	Arguments string `json:"arguments,omitempty"`
	Result    string `json:"result,omitempty"`
	// Trace and Span are the span that ran the tool, if there is one.
	Trace string `json:"trace,omitempty"`
	Span  string `json:"span,omitempty"`
	// Omitted counts the bytes that were cut from the ends of the texts.
	Omitted int `json:"omitted,omitempty"`
}

// object is a decoded JSON object, a structured attribute, or the attributes below a common prefix.
type object = map[string]any

// first returns the value of the first of some keys that v has, if v is an object.
func first(v any, keys ...string) any {
	o, _ := v.(object)
	for _, key := range keys {
		if found := o[key]; found != nil && found != "" {
			return found
		}
	}
	return nil
}

// decoded returns the list or object that v is the JSON text of, and otherwise v.
func decoded(v any) any {
	text, _ := v.(string)
	if text = strings.TrimSpace(text); text == "" || text[0] != '[' && text[0] != '{' {
		return v
	}
	d := json.NewDecoder(strings.NewReader(text))
	d.UseNumber()
	var out any
	if d.Decode(&out) != nil || d.InputOffset() != int64(len(text)) {
		return v
	}
	return out
}

// textOf returns a string as it is, and other values as JSON.
func textOf(v any) string {
	if text, ok := v.(string); ok || v == nil {
		return text
	}
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	if e.Encode(v) != nil { // NaN
		return fmt.Sprint(v)
	}
	return strings.TrimSuffix(b.String(), "\n")
}

// listOf returns the elements of a list or of an object with numbered keys. Any other value is one element.
func listOf(v any) []any {
	switch v := v.(type) {
	case nil:
		return nil
	case []any:
		return v
	case object:
		byNumber := map[int]any{}
		for key, element := range v {
			n, err := strconv.Atoi(key)
			if err != nil {
				return []any{v}
			}
			byNumber[n] = element
		}
		var list []any
		for _, n := range slices.Sorted(maps.Keys(byNumber)) {
			list = append(list, byNumber[n])
		}
		return list
	}
	return []any{v}
}

// maxKeyDepth bounds the nesting that the dots of a key give. The conventions need 7.
const maxKeyDepth = 12

// numbered returns the attributes whose keys are a prefix, a dot and a number, as nested objects, or nil.
func numbered(attributes pcommon.Map, prefix string) any {
	root, prefix := object{}, prefix+"."
	for key, v := range attributes.All() {
		rest, ok := strings.CutPrefix(key, prefix)
		if !ok || rest == "" || rest[0] < '0' || rest[0] > '9' {
			continue
		}
		at, path := root, strings.SplitN(rest, ".", maxKeyDepth)
		for _, name := range path[:len(path)-1] {
			next, ok := at[name].(object)
			if !ok {
				next = object{}
				at[name] = next
			}
			at = next
		}
		at[path[len(path)-1]] = v.AsRaw()
	}
	if len(root) == 0 {
		return nil
	}
	return root
}

// valueOf returns a fact from the attributes of a span or else of its events, or nil.
func valueOf(s ptrace.Span, f semconv.Fact) any {
	in := func(attributes pcommon.Map) any {
		for _, name := range f {
			if v := numbered(attributes, name); v != nil {
				return v
			}
			v, ok := attributes.Get(name)
			if !ok || v.Type() == pcommon.ValueTypeStr && v.Str() == "" {
				continue
			}
			raw := v.AsRaw()
			if b, ok := raw.([]byte); ok && utf8.Valid(b) { // LangSmith's JSON
				return string(b)
			}
			return raw
		}
		return nil
	}
	v := in(s.Attributes())
	if v != nil {
		return v
	}
	for _, event := range s.Events().All() {
		for _, facts := range factsOf(event) {
			if v := in(facts); v != nil {
				return v
			}
		}
	}
	return nil
}

// messagesOf returns what a model or an agent was given, and what it answered.
func messagesOf(s ptrace.Span, kind genai.Kind) (input, output []*Message) {
	asker, answerer := "input", "output"
	if kind == genai.Chat || kind == genai.Agent {
		asker, answerer = "user", "assistant"
	}
	input = readMessages(valueOf(s, dialect.LLMInputMessages), asker)
	output = readMessages(valueOf(s, dialect.LLMOutputMessages), answerer)
	if len(output) == 0 {
		output = readAnswer(s)
	}
	if len(input) == 0 {
		input = readMessages(valueOf(s, dialect.LLMExchange), asker)
		answer := len(input)
		for len(output) == 0 && answer > 0 && input[answer-1].Role == "assistant" {
			answer--
		}
		input, output = input[:answer:answer], append(output, input[answer:]...)
	}
	if len(input) == 0 || len(output) == 0 {
		asked, answered := eventMessages(s)
		input, output = orElse(input, asked), orElse(output, answered)
	}
	system := &Message{Role: "system", Parts: readParts(valueOf(s, dialect.LLMInstructions))}
	if len(system.Parts) > 0 && (len(input) == 0 || input[0].Role != "system" || fingerprintOf(input[0]) != fingerprintOf(system)) {
		input = slices.Insert(input, 0, system)
	}
	return input, output
}

// readAnswer returns the answer of a span that has an attribute for each kind of part, or nil.
func readAnswer(s ptrace.Span) []*Message {
	m := &Message{Role: "assistant"}
	add := func(typ string, f semconv.Fact) {
		if text := textOf(valueOf(s, f)); text != "" {
			m.Parts = append(m.Parts, &Part{Type: typ, Text: text})
		}
	}
	add(reasoningPart, dialect.LLMAnswerReasoning)
	add(textPart, dialect.LLMAnswerText)
	m.Parts = append(m.Parts, readToolCalls(valueOf(s, dialect.LLMAnswerToolCalls))...)
	if len(m.Parts) == 0 {
		return nil
	}
	return []*Message{m}
}

// unwrapped returns the messages of a whole request or response of OpenAI, Anthropic, Gemini, LangChain or Vercel's AI
// SDK, and its instructions. Any other value is the messages.
func unwrapped(v any) (messages []any, instructions any) {
	instructions = first(first(v, "config"), "system_instruction", "systemInstruction")
	if instructions == nil {
		instructions = first(v, "system")
	}
	switch inner := first(v, "messages", "choices", "contents", "generations", "prompt").(type) {
	case []any:
		if len(inner) == 1 {
			if batch, ok := inner[0].([]any); ok { // LangChain has a list for each prompt
				return batch, instructions
			}
		}
		return inner, instructions
	case string:
		if len(v.(object)) == 1 || instructions != nil && len(v.(object)) == 2 {
			return []any{inner}, instructions
		}
	}
	return listOf(v), nil
}

// readMessages reads a list of messages, or a whole request or response. Anything else, such as JSON that was
// truncated, is one message with that text and the given role.
func readMessages(v any, role string) (all []*Message) {
	list, instructions := unwrapped(decoded(v))
	if parts := readParts(instructions); len(parts) > 0 {
		all = append(all, &Message{Role: "system", Parts: parts})
	}
	for _, element := range list {
		element = decoded(element)
		if _, isText := element.(string); !isText && !isMessage(element) {
			return []*Message{{Role: role, Parts: []*Part{{Type: textPart, Text: textOf(v)}}}}
		}
		if m := readMessage(element, role); m != nil {
			all = append(all, m)
		}
	}
	return all
}

func isMessage(v any) bool {
	return first(v, "role", "message", "parts", "content", "tool_calls", "finish_reason", "kwargs") != nil
}

var roleAliases = map[string]string{"human": "user", "ai": "assistant", "model": "assistant", "function": "tool"}

// readMessage returns nil for a message without content.
func readMessage(v any, role string) *Message {
	if inner, ok := decoded(first(v, "message")).(object); ok {
		v = inner
	}
	if inner := first(v, "content"); first(inner, "parts") != nil { // Gemini's response
		v = inner
	}
	if class := listOf(first(v, "id")); len(class) > 0 && first(v, "kwargs") != nil { // LangChain's, such as AIMessageChunk
		role, _, _ = strings.Cut(strings.ToLower(textOf(class[len(class)-1])), "message")
		v = first(v, "kwargs")
	}
	if typ := textOf(first(v, "type")); roleAliases[typ] != "" || typ == "system" || typ == "tool" {
		role = typ
	}
	role = cmp.Or(strings.ToLower(textOf(first(v, "role"))), role)
	m := &Message{Role: cmp.Or(roleAliases[role], role)}
	content := first(v, "parts", "contents", "content", "message")
	if text, ok := v.(string); ok {
		content = text
	}
	if m.Role == "tool" && first(v, "parts") == nil && content != nil {
		if list := listOf(decoded(content)); len(list) > 0 && typeOf(list[0]) == toolResult {
			m.Parts = readParts(list)
			return m
		}
		m.Parts = []*Part{{Type: toolResult, ID: textOf(first(v, "tool_call_id", "id")), Name: textOf(first(v, "name")), Result: resultOf(content)}}
		return m
	}
	m.Parts = readParts(content)
	if !slices.ContainsFunc(m.Parts, func(p *Part) bool { return p.Type == toolCall }) { // LangChain may have them twice
		m.Parts = append(m.Parts, readToolCalls(first(v, "tool_calls", "function_call"))...)
	}
	if len(m.Parts) == 0 {
		return nil
	}
	return m
}

// toolOf returns the call that a tool's span has run.
func toolOf(s ptrace.Span) *Part {
	text := func(f semconv.Fact) string { return textOf(valueOf(s, f)) }
	p := &Part{Type: toolCall, ID: text(dialect.ToolCallID), Name: cmp.Or(text(dialect.ToolName), s.Name()), Arguments: text(dialect.ToolArguments), Result: text(dialect.ToolResult)}
	// LangChain's result is a whole message.
	result := decoded(p.Result)
	if inner := first(result, "output"); inner != nil {
		result = inner
	}
	message := first(result, "kwargs")
	if id := first(message, "tool_call_id"); id != nil {
		p.ID, p.Name, p.Result = textOf(id), cmp.Or(textOf(first(message, "name")), p.Name), resultOf(first(message, "content"))
	}
	return p
}
