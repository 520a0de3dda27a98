// Package genai reads the spans of language models, and counts their calls, tokens and cost. Clew stores
// these spans like any others, and maps their attribute names only when it reads them.
//
//	conventions  the attribute names of OpenTelemetry's gen_ai conventions and of OpenInference
//	span         what one span says
//	count        what a span adds to the totals, given the other spans of its trace
//	scan         reads all such spans in a time range, with TraceQL searches
//	series       sums them by the minute, for PromQL
//
// Package llm builds the pages on it.
package genai

import (
	"slices"
	"strings"
)

// Field is a fact about a span, whichever attribute holds it.
type Field uint8

// The fields. Those before ToolName are small, and Scan reads them. The others are content.
const (
	Operation Field = iota
	RequestModel
	ResponseModel
	InputTokens
	OutputTokens
	CacheReadTokens
	CacheWriteTokens
	ReasoningTokens
	ReportedCost
	Provider
	Conversation
	User

	ToolName
	ToolCallID
	ToolArguments
	ToolResult
	Instructions
	InputMessages
	OutputMessages

	fields
)

// conventions maps each field to its attributes, in order of preference. A list of messages may also be
// flattened into numbered keys below its name, such as gen_ai.prompt.0.role. docs/analyses.md has
// the same table.
var conventions = [fields]struct{ current, earlier, openInference string }{
	Operation:        {"gen_ai.operation.name", "", "openinference.span.kind"},
	RequestModel:     {"gen_ai.request.model", "", "llm.model_name embedding.model_name"},
	ResponseModel:    {"gen_ai.response.model", "", ""},
	InputTokens:      {"gen_ai.usage.input_tokens", "gen_ai.usage.prompt_tokens", "llm.token_count.prompt"},
	OutputTokens:     {"gen_ai.usage.output_tokens", "gen_ai.usage.completion_tokens", "llm.token_count.completion"},
	CacheReadTokens:  {"gen_ai.usage.cache_read.input_tokens", "gen_ai.usage.cache_read_input_tokens", "llm.token_count.prompt_details.cache_read"},
	CacheWriteTokens: {"gen_ai.usage.cache_creation.input_tokens gen_ai.usage.cache_write.input_tokens", "gen_ai.usage.cache_creation_input_tokens", "llm.token_count.prompt_details.cache_write"},
	ReasoningTokens:  {"gen_ai.usage.reasoning.output_tokens", "gen_ai.usage.reasoning_tokens", "llm.token_count.completion_details.reasoning"},
	ReportedCost:     {"", "gen_ai.usage.cost", "llm.cost.total"},
	Provider:         {"gen_ai.provider.name", "gen_ai.system", "llm.provider llm.system"},
	Conversation:     {"gen_ai.conversation.id", "", "session.id"},
	User:             {"user.id", "enduser.id", ""},
	ToolName:         {"gen_ai.tool.name", "", "tool.name"},
	ToolCallID:       {"gen_ai.tool.call.id", "", "tool.id tool_call.id"},
	ToolArguments:    {"gen_ai.tool.call.arguments", "", "tool_call.function.arguments input.value"},
	ToolResult:       {"gen_ai.tool.call.result", "", "output.value"},
	Instructions:     {"gen_ai.system_instructions", "", ""},
	InputMessages:    {"gen_ai.input.messages", "gen_ai.prompt", "llm.input_messages input.value"},
	OutputMessages:   {"gen_ai.output.messages", "gen_ai.completion", "llm.output_messages output.value"},
}

// MessageEvents maps the span events that are one message each, in the earlier conventions, to the role of
// that message. OutputEvent is the model's answer, and the others are its input.
var MessageEvents = map[string]string{
	"gen_ai.system.message": "system", "gen_ai.user.message": "user", "gen_ai.assistant.message": "assistant", "gen_ai.tool.message": "tool", OutputEvent: "assistant",
}

// OutputEvent is the name of the event with a model's answer.
const OutputEvent = "gen_ai.choice"

// Kind is what a span does.
type Kind string

// The kinds. Chat and Embedding are calls of a model.
const (
	Chat      Kind = "chat"
	Embedding Kind = "embedding"
	Tool      Kind = "tool"
	Retrieval Kind = "retrieval"
	Agent     Kind = "agent"
	Other     Kind = "other"
)

// kinds maps the values of Operation, in lower case. Other values go by what else the span has.
var kinds = map[string]Kind{
	"chat": Chat, "generate_content": Chat, "text_completion": Chat, "llm": Chat,
	"embeddings": Embedding, "embedding": Embedding,
	"execute_tool": Tool, "tool": Tool,
	"retrieval": Retrieval, "retriever": Retrieval, "reranker": Retrieval,
	"invoke_agent": Agent, "invoke_workflow": Agent, "agent": Agent,
	"create_agent": Other, "chain": Other, "guardrail": Other, "evaluator": Other, "prompt": Other,
}

var attributes = func() (all [fields][]string) {
	for f, c := range conventions {
		all[f] = strings.Fields(c.current + " " + c.earlier + " " + c.openInference)
	}
	return all
}()

// Attributes returns the names of the attributes that hold a field, in order of preference. The caller must
// not modify the result.
func (f Field) Attributes() []string { return attributes[f] }

// markers are the attributes that make a span one of a language model.
var markers = slices.Concat(attributes[:OutputTokens+1]...)

// identities are the attributes that a span inherits from its ancestors, which may be any spans.
var identities = slices.Concat(attributes[Conversation], attributes[User])
