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

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/analysis/genai"
	"github.com/clewtrace/clew/storage/semconv"
)

// Message is what one participant said.
type Message struct {
	// N numbers the messages of a Transcript from 1.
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
	Type string `json:"type"`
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
			if v, ok := attributes.Get(name); ok && (v.Type() != pcommon.ValueTypeStr || v.Str() != "") {
				return v.AsRaw()
			}
		}
		return nil
	}
	v := in(s.Attributes())
	for i := 0; v == nil && i < s.Events().Len(); i++ {
		v = in(s.Events().At(i).Attributes())
	}
	return v
}

// messagesOf returns what a model or an agent was given, and what it answered.
func messagesOf(s ptrace.Span, kind genai.Kind) (input, output []*Message) {
	asker, answerer := "input", "output"
	if kind == genai.Chat || kind == genai.Agent {
		asker, answerer = "user", "assistant"
	}
	input, output = readMessages(valueOf(s, semconv.LLMInputMessages), asker), readMessages(valueOf(s, semconv.LLMOutputMessages), answerer)
	hasInput, hasOutput := len(input) > 0, len(output) > 0
	for _, event := range s.Events().All() {
		role, ok := semconv.MessageEvents[event.Name()]
		if !ok {
			continue
		}
		body := event.Attributes().AsRaw()
		if inner, ok := decoded(body[semconv.EventContent]).(object); ok {
			body = inner
		}
		switch m := readMessage(body, role); {
		case m == nil:
		case event.Name() != semconv.OutputEvent && !hasInput:
			input = append(input, m)
		case event.Name() == semconv.OutputEvent && !hasOutput:
			output = append(output, m)
		}
	}
	system := &Message{Role: "system", Parts: readParts(valueOf(s, semconv.LLMInstructions))}
	if len(system.Parts) > 0 && (len(input) == 0 || input[0].Role != "system" || fingerprintOf(input[0]) != fingerprintOf(system)) {
		input = slices.Insert(input, 0, system)
	}
	return input, output
}

// readMessages reads a list of messages, or a whole request or response of OpenAI's API. Anything else, such as
// JSON that was truncated, is one message with that text and the given role.
func readMessages(v any, role string) (all []*Message) {
	list := decoded(v)
	if inner, ok := first(list, "messages", "choices").([]any); ok {
		list = inner
	}
	for _, element := range listOf(list) {
		element = decoded(element)
		if _, isText := element.(string); !isText && first(element, "role", "message", "parts", "content", "tool_calls", "finish_reason") == nil {
			return []*Message{{Role: role, Parts: []*Part{{Type: textPart, Text: textOf(v)}}}}
		}
		if m := readMessage(element, role); m != nil {
			all = append(all, m)
		}
	}
	return all
}

var roleAliases = map[string]string{"human": "user", "ai": "assistant", "model": "assistant", "function": "tool"}

// readMessage returns nil for a message without content.
func readMessage(v any, role string) *Message {
	if inner, ok := decoded(first(v, "message")).(object); ok {
		v = inner
	}
	role = cmp.Or(strings.ToLower(textOf(first(v, "role"))), role)
	m := &Message{Role: cmp.Or(roleAliases[role], role)}
	content := first(v, "parts", "contents", "content", "message")
	if text, ok := v.(string); ok {
		content = text
	}
	if m.Role == "tool" && first(v, "parts") == nil && content != nil {
		if list := listOf(decoded(content)); len(list) > 0 && first(list[0], "toolResult") != nil {
			m.Parts = readParts(list)
			return m
		}
		m.Parts = []*Part{{Type: toolResult, ID: textOf(first(v, "tool_call_id", "id")), Name: textOf(first(v, "name")), Result: resultOf(content)}}
		return m
	}
	m.Parts = readParts(content)
	for _, call := range listOf(decoded(first(v, "tool_calls", "function_call"))) {
		if _, ok := call.(object); ok {
			m.Parts = append(m.Parts, readToolCall(call))
		}
	}
	if len(m.Parts) == 0 {
		return nil
	}
	return m
}

// readParts reads the content of a message. A text counts as JSON only if it is a list of parts, because a
// model's answer may be JSON too.
func readParts(v any) (parts []*Part) {
	if text, ok := v.(string); ok {
		list, _ := decoded(text).([]any)
		if len(list) == 0 || !isPart(list[0]) {
			list = []any{text}
		}
		v = list
	}
	for _, element := range listOf(v) {
		if p := readPart(element); *p != (Part{Type: p.Type}) {
			parts = append(parts, p)
		}
	}
	return parts
}

// partTypes maps the types of parts in the conventions, and in the providers' APIs whose content
// instrumentations copy.
var partTypes = map[string]string{
	"text": textPart, "input_text": textPart, "output_text": textPart, "refusal": textPart,
	"reasoning": reasoningPart, "thinking": reasoningPart,
	"tool_call": toolCall, "tool_use": toolCall, "function_call": toolCall,
	"tool_call_response": toolResult, "tool_result": toolResult, "function_call_output": toolResult,
	"blob": mediaPart, "uri": mediaPart, "file": mediaPart, "image": mediaPart, "image_url": mediaPart, "input_image": mediaPart, "audio": mediaPart, "input_audio": mediaPart,
}

// keyedTypes maps the parts of Amazon Bedrock and Gemini. Those have no type, but one key that names it.
var keyedTypes = map[string]string{
	"text": textPart, "toolUse": toolCall, "functionCall": toolCall, "function_call": toolCall,
	"toolResult": toolResult, "functionResponse": toolResult, "function_response": toolResult,
}

// keyedPart returns the type and the content of such a part, or "".
func keyedPart(v any) (typ string, content any) {
	if o, _ := v.(object); len(o) == 1 {
		for key, content := range o {
			return keyedTypes[key], content
		}
	}
	return "", nil
}

func isPart(v any) bool {
	typ, _ := keyedPart(v)
	return typ != "" || partTypes[textOf(first(v, "type"))] != ""
}

func readPart(v any) *Part {
	if inner := first(v, "message_content"); inner != nil {
		v = inner
	}
	if _, ok := v.(object); !ok {
		return &Part{Type: textPart, Text: textOf(v)}
	}
	name := textOf(first(v, "type"))
	if name == "" && first(v, "text") != nil {
		name = textPart
	}
	typ := partTypes[name]
	if keyed, content := keyedPart(v); keyed == toolCall || keyed == toolResult {
		typ, v = keyed, content
	}
	switch typ {
	case textPart, reasoningPart:
		return &Part{Type: typ, Text: textOf(first(v, "content", "text", "thinking", "refusal"))}
	case toolCall:
		return readToolCall(v)
	case toolResult:
		return &Part{Type: typ, ID: textOf(first(v, "call_id", "tool_use_id", "toolUseId", "id")), Name: textOf(first(v, "name")), Result: resultOf(first(v, "response", "result", "content", "output"))}
	case mediaPart:
		return &Part{Type: typ, Name: cmp.Or(textOf(first(v, "modality")), name), Text: describeMedia(v)}
	}
	return &Part{Type: otherPart, Name: name, Text: textOf(v)}
}

func readToolCall(v any) *Part {
	if inner := first(v, "tool_call"); inner != nil {
		v = inner
	}
	function := first(v, "function")
	if function == nil {
		function = v
	}
	return &Part{Type: toolCall, ID: textOf(first(v, "call_id", "toolUseId", "id")), Name: textOf(first(function, "name")), Arguments: textOf(first(function, "arguments", "input", "args"))}
}

// resultOf returns a tool's result as text, without the wrapper that makes it a list of one part.
func resultOf(v any) string {
	if list := listOf(v); len(list) == 1 {
		if p := readPart(list[0]); p.Type == textPart && first(list[0], "type", "message_content") != nil {
			return p.Text
		}
	}
	return textOf(v)
}

// describeMedia returns the URL of an image, a sound or a file, or its media type if the data is embedded.
func describeMedia(v any) string {
	for {
		inner := first(v, "uri", "url", "image_url", "image", "audio", "source", "file", "file_id", "mime_type", "media_type")
		if _, ok := inner.(object); ok {
			v = inner
			continue
		}
		text := textOf(inner)
		if rest, ok := strings.CutPrefix(text, "data:"); ok {
			return rest[:max(0, strings.IndexAny(rest, ";,"))]
		}
		return text
	}
}

// toolOf returns the call that a tool's span has run.
func toolOf(s ptrace.Span) *Part {
	text := func(f semconv.Fact) string { return textOf(valueOf(s, f)) }
	return &Part{Type: toolCall, ID: text(semconv.ToolCallID), Name: cmp.Or(text(semconv.ToolName), s.Name()), Arguments: text(semconv.ToolArguments), Result: text(semconv.ToolResult)}
}
