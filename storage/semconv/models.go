package semconv

// Facts of the spans of language models. Each has its names in OpenTelemetry's current conventions, then those in
// the earlier ones, and then those of OpenInference. A list of messages may also be flattened into numbered keys
// below its name, such as gen_ai.prompt.0.role. The manual has the same table.
var (
	LLMOperation        = Fact{"gen_ai.operation.name", "openinference.span.kind"}
	LLMRequestModel     = Fact{"gen_ai.request.model", "llm.model_name", "embedding.model_name"}
	LLMResponseModel    = Fact{"gen_ai.response.model"}
	LLMInputTokens      = Fact{"gen_ai.usage.input_tokens", "gen_ai.usage.prompt_tokens", "llm.token_count.prompt"}
	LLMOutputTokens     = Fact{"gen_ai.usage.output_tokens", "gen_ai.usage.completion_tokens", "llm.token_count.completion"}
	LLMCacheReadTokens  = Fact{"gen_ai.usage.cache_read.input_tokens", "gen_ai.usage.cache_read_input_tokens", "llm.token_count.prompt_details.cache_read"}
	LLMCacheWriteTokens = Fact{"gen_ai.usage.cache_creation.input_tokens", "gen_ai.usage.cache_write.input_tokens", "gen_ai.usage.cache_creation_input_tokens", "llm.token_count.prompt_details.cache_write"}
	LLMReasoningTokens  = Fact{"gen_ai.usage.reasoning.output_tokens", "gen_ai.usage.reasoning_tokens", "llm.token_count.completion_details.reasoning"}
	LLMReportedCost     = Fact{"gen_ai.usage.cost", "llm.cost.total"}
	LLMProvider         = Fact{"gen_ai.provider.name", "gen_ai.system", "llm.provider", "llm.system"}
	Conversation        = Fact{"gen_ai.conversation.id", "session.id"}
	User                = Fact{"user.id", "enduser.id"}

	ToolName          = Fact{"gen_ai.tool.name", "tool.name"}
	ToolCallID        = Fact{"gen_ai.tool.call.id", "tool.id", "tool_call.id"}
	ToolArguments     = Fact{"gen_ai.tool.call.arguments", "tool_call.function.arguments", "input.value"}
	ToolResult        = Fact{"gen_ai.tool.call.result", "output.value"}
	LLMInstructions   = Fact{"gen_ai.system_instructions"}
	LLMInputMessages  = Fact{"gen_ai.input.messages", "gen_ai.prompt", "llm.input_messages", "input.value"}
	LLMOutputMessages = Fact{"gen_ai.output.messages", "gen_ai.completion", "llm.output_messages", "output.value"}
)

// MessageEvents maps the span events that are one message each, in the earlier conventions, to the role of
// that message. OutputEvent is the model's answer, and the others are its input.
var MessageEvents = map[string]string{
	"gen_ai.system.message": "system", "gen_ai.user.message": "user", "gen_ai.assistant.message": "assistant", "gen_ai.tool.message": "tool", OutputEvent: "assistant",
}

// OutputEvent is the name of the event with a model's answer.
const OutputEvent = "gen_ai.choice"

// EventContent is the attribute of such an event that may hold its whole body, as JSON.
const EventContent = "gen_ai.event.content"
