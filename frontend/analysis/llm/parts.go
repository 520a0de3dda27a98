package llm

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
)

// readParts reads the content of a message. A text counts as JSON only if it is a list of parts, because a
// model's answer may be JSON too.
func readParts(v any) (parts []*Part) {
	if text, ok := v.(string); ok {
		list, _ := decoded(text).([]any)
		if len(list) == 0 || typeOf(list[0]) == "" {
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
	"tool_call": toolCall, "tool_use": toolCall, "function_call": toolCall, "tool-call": toolCall, "toolUse": toolCall,
	"tool_call_response": toolResult, "tool_result": toolResult, "function_call_output": toolResult, "tool-result": toolResult,
	"blob": mediaPart, "uri": mediaPart, "file": mediaPart, "image": mediaPart, "image_url": mediaPart, "input_image": mediaPart, "audio": mediaPart, "input_audio": mediaPart,
}

// keyedTypes maps the parts of Amazon Bedrock and Gemini. Those have no type, but one key that names it.
var keyedTypes = map[string]string{
	"text": textPart, "toolUse": toolCall, "functionCall": toolCall, "function_call": toolCall,
	"toolResult": toolResult, "functionResponse": toolResult, "function_response": toolResult,
	"image": mediaPart, "inlineData": mediaPart, "inline_data": mediaPart, "fileData": mediaPart, "file_data": mediaPart,
}

// signatures are the keys that such a part may have too.
var signatures = []string{"thoughtSignature", "thought_signature"}

// keyedPart returns the type and the content of such a part, or "".
func keyedPart(v any) (typ string, content any) {
	if o, _ := v.(object); len(o) == 1 || len(o) == 2 && first(v, signatures...) != nil {
		for key, content := range o {
			if keyedTypes[key] != "" {
				return keyedTypes[key], content
			}
		}
	}
	return "", nil
}

// typeOf returns the type of a part, or "" for other values.
func typeOf(v any) string {
	typ, _ := keyedPart(v)
	return cmp.Or(typ, partTypes[textOf(first(v, "type"))])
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
	if keyed, content := keyedPart(v); keyed != "" && keyed != textPart {
		typ, v = keyed, content
	}
	if typ == textPart && first(v, "thought") == true {
		typ = reasoningPart
	}
	switch typ {
	case textPart, reasoningPart:
		return &Part{Type: typ, Text: textOf(first(v, "content", "text", "thinking", "refusal"))}
	case toolCall:
		return readToolCall(v)
	case toolResult:
		return &Part{Type: typ, ID: textOf(first(v, "call_id", "tool_use_id", "toolUseId", "toolCallId", "id")), Name: textOf(first(v, "name", "toolName")), Result: resultOf(first(v, "response", "result", "content", "output"))}
	case mediaPart:
		return &Part{Type: typ, Name: cmp.Or(textOf(first(v, "modality")), name), Text: describeMedia(v)}
	}
	return &Part{Type: otherPart, Name: name, Text: textOf(v)}
}

func readToolCalls(v any) (parts []*Part) {
	for _, call := range listOf(decoded(v)) {
		if _, ok := call.(object); ok {
			parts = append(parts, readToolCall(call))
		}
	}
	return parts
}

func readToolCall(v any) *Part {
	if inner := first(v, "tool_call"); inner != nil {
		v = inner
	}
	function := first(v, "function")
	if function == nil {
		function = v
	}
	return &Part{Type: toolCall, ID: textOf(first(v, "call_id", "toolUseId", "toolCallId", "id")), Name: textOf(first(function, "name", "toolName")), Arguments: textOf(first(function, "arguments", "input", "args"))}
}

// resultOf returns a tool's result as text, without the wrapper that makes it a list of one part.
func resultOf(v any) string {
	list := listOf(v)
	if len(list) != 1 {
		return textOf(v)
	}
	only, _ := list[0].(object)
	_, isList := v.([]any)
	switch typ := textOf(only["type"]); {
	case len(only) == 2 && only["value"] != nil && slices.Contains([]string{"text", "json", "error-text", "error-json"}, typ): // Vercel's
		return textOf(only["value"])
	case isList && len(only) == 1 && first(only, "text", "json") != nil: // Bedrock's
		return textOf(first(only, "text", "json"))
	case first(only, "type", "message_content") != nil:
		if p := readPart(only); p.Type == textPart {
			return p.Text
		}
	}
	return textOf(v)
}

// mediaURL matches the start of a URL. Base64 has no colon.
var mediaURL = regexp.MustCompile(`^[a-zA-Z][a-zA-Z0-9+.-]*:`)

// describeMedia returns the URL of an image, a sound or a file, or its media type if the data is embedded.
func describeMedia(v any) string {
	mediaType := textOf(first(v, "mime_type", "mimeType", "media_type", "mediaType", "format"))
	inner := first(v, "uri", "url", "image_url", "image", "audio", "source", "file", "file_id", "file_uri", "fileUri")
	if _, ok := inner.(object); ok {
		return cmp.Or(describeMedia(inner), mediaType)
	}
	text := textOf(inner)
	if rest, ok := strings.CutPrefix(text, "data:"); ok {
		return rest[:max(0, strings.IndexAny(rest, ";,"))]
	}
	// Vercel's AI SDK has a URL or the data under one key.
	if text == textOf(first(v, "image")) && !mediaURL.MatchString(text) {
		return mediaType
	}
	return cmp.Or(text, mediaType)
}
