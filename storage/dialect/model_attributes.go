package dialect

// A Fact lists the attributes that may hold one fact, in order of preference. Callers must not modify it.
type Fact []string

// Facts of the spans of language models. Each has its names in OpenTelemetry's conventions and in OpenInference's,
// and then those of frameworks. The manual has the same table.
var (
	// LLMOperation begins with LangSmith's name, because LangSmith calls a prompt template "chat" in the next one.
	LLMOperation     = Fact{"langsmith.span.kind", "gen_ai.operation.name", "openinference.span.kind", "ai.operationId", "spring.ai.kind", "traceloop.span.kind", "llm.request.type"}
	LLMRequestModel  = Fact{"gen_ai.request.model", "llm.model_name", "embedding.model_name", "ai.model.id"}
	LLMResponseModel = Fact{"gen_ai.response.model", "llm.response.model_name", "ai.response.model"}
	LLMProvider      = Fact{"gen_ai.provider.name", "gen_ai.system", "llm.provider", "llm.system", "ai.model.provider"}
	LLMReportedCost  = Fact{"gen_ai.usage.cost", "llm.cost.total", "operation.cost"}
	AgentName        = Fact{"gen_ai.agent.name", "agent_name"}
	Conversation     = Fact{
		"gen_ai.conversation.id", "session.id", "ai.telemetry.metadata.sessionId", "gcp.vertex.agent.session_id",
		"langsmith.metadata.thread_id", "spring.ai.chat.client.conversation.id", "traceloop.association.properties.session_id",
	}
	User = Fact{"user.id", "enduser.id", "ai.telemetry.metadata.userId", "langsmith.metadata.user_id", "traceloop.association.properties.user_id"}
)

// Counts of tokens. The name a#b means the member b, at any depth, of the JSON text in the attribute a.
var (
	LLMInputTokens = Fact{
		"gen_ai.usage.input_tokens", "gen_ai.usage.prompt_tokens", "llm.token_count.prompt",
		"ai.usage.inputTokens", "ai.usage.promptTokens", "ai.usage.tokens", "input_tokens",
		"langsmith.metadata.usage_metadata#input_tokens", "gcp.vertex.agent.llm_response#prompt_token_count",
	}
	LLMOutputTokens = Fact{
		"gen_ai.usage.output_tokens", "gen_ai.usage.completion_tokens", "llm.token_count.completion",
		"ai.usage.outputTokens", "ai.usage.completionTokens", "output_tokens",
		"langsmith.metadata.usage_metadata#output_tokens", "gcp.vertex.agent.llm_response#candidates_token_count",
	}
	LLMTotalTokens = Fact{
		"gen_ai.usage.total_tokens", "llm.token_count.total", "llm.usage.total_tokens", "ai.usage.totalTokens", "total_tokens",
		"ai.response.providerMetadata#totalTokenCount", "gcp.vertex.agent.llm_response#total_token_count", "gcp.vertex.agent.llm_response#totalTokenCount",
	}
	LLMCacheReadTokens = Fact{
		"gen_ai.usage.cache_read.input_tokens", "gen_ai.usage.cache_read_input_tokens", "llm.token_count.prompt_details.cache_read",
		"gen_ai.usage.details.cache_read_tokens", "gen_ai.usage.details.cache_read_input_tokens", "gen_ai.usage.details.cached_tokens", "gen_ai.usage.details.cached_content_tokens",
		"ai.usage.inputTokenDetails.cacheReadTokens", "ai.usage.cachedInputTokens", "cache_read_tokens",
		"ai.response.providerMetadata#cache_read_input_tokens", "ai.response.providerMetadata#cachedContentTokenCount",
		"gcp.vertex.agent.llm_response#cached_content_token_count", "gcp.vertex.agent.llm_response#cachedContentTokenCount",
		"langsmith.metadata.usage_metadata#cache_read", "gen_ai.usage.input_token_details#cache_read", "gen_ai.usage.raw#cached_tokens", "usage#cached_tokens",
	}
	LLMCacheWriteTokens = Fact{
		"gen_ai.usage.cache_creation.input_tokens", "gen_ai.usage.cache_write.input_tokens", "gen_ai.usage.cache_creation_input_tokens", "llm.token_count.prompt_details.cache_write",
		"gen_ai.usage.cache_write_input_tokens", "gen_ai.usage.details.cache_write_tokens", "gen_ai.usage.details.cache_creation_input_tokens",
		"ai.usage.inputTokenDetails.cacheWriteTokens", "cache_creation_tokens",
		"ai.response.providerMetadata#cacheCreationInputTokens", "ai.response.providerMetadata#cacheWriteInputTokens",
		"langsmith.metadata.usage_metadata#cache_creation", "gen_ai.usage.input_token_details#cache_creation",
	}
	LLMReasoningTokens = Fact{
		"gen_ai.usage.reasoning.output_tokens", "gen_ai.usage.reasoning_tokens", "llm.token_count.completion_details.reasoning", "llm.usage.reasoning_tokens",
		"gen_ai.usage.details.reasoning_tokens", "gen_ai.usage.details.thoughts_tokens", "gen_ai.usage.details.thinking_tokens",
		"ai.usage.outputTokenDetails.reasoningTokens", "ai.usage.reasoningTokens", "gen_ai.usage.experimental.reasoning_tokens",
		"ai.response.providerMetadata#thoughtsTokenCount", "gcp.vertex.agent.llm_response#thoughts_token_count", "gcp.vertex.agent.llm_response#thoughtsTokenCount",
		"langsmith.metadata.usage_metadata#reasoning", "gen_ai.usage.output_token_details#reasoning", "gen_ai.usage.raw#reasoning_tokens", "usage#reasoning_tokens",
	}
	// LLMUncachedTokens is the input without the cached tokens, as Anthropic's API counts it.
	LLMUncachedTokens = Fact{"input_tokens", "ai.response.providerMetadata#input_tokens"}
	// LLMReasoningBeside has those of LLMReasoningTokens that the output tokens leave out.
	LLMReasoningBeside = Fact{"gen_ai.usage.experimental.reasoning_tokens"}
)

// UsageMembers begin the counts in JSON that has a model's answer before them.
var UsageMembers = []string{`"usage_metadata":`, `"usageMetadata":`}

// An attribute is about usage if its name, in lower case, contains one of UsageWords and none of HarmlessUsageWords.
// Those mark settings, timings, and copies or parts of known counts that have no price of their own.
var (
	UsageWords         = []string{"usage.", "tokens", "token_count", "tokencount"}
	HarmlessUsageWords = []string{
		"max", "limit", "budget", "request.", ".time", "_time", "latency", "duration", "per_sec", "persec",
		"aggregated_usage.", "usage.partial.", "details.input_tokens", "details.output_tokens", "details.text_", "texttokens", "nocachetokens",
		"prediction_tokens", "system_instruction_tokens", "tool_use_prompt_tokens", "_iterations",
	}
)

// Facts of tools and messages. A list of messages may also be flattened into numbered keys below its name, such as
// gen_ai.prompt.0.role.
var (
	ToolName      = Fact{"gen_ai.tool.name", "tool.name", "ai.toolCall.name", "spring.ai.tool.definition.name", "traceloop.entity.name", "tool_name"}
	ToolCallID    = Fact{"gen_ai.tool.call.id", "tool.id", "tool_call.id", "ai.toolCall.id", "spring.ai.tool.call.id", "tool_use_id"}
	ToolArguments = Fact{
		"gen_ai.tool.call.arguments", "tool_call.function.arguments", "input.value", "ai.toolCall.args", "gcp.vertex.agent.tool_call_args",
		"spring.ai.tool.call.arguments", "traceloop.entity.input", "gen_ai.prompt", "tool_arguments", "tool_input", "full_command", "file_path",
	}
	ToolResult = Fact{
		"gen_ai.tool.call.result", "output.value", "ai.toolCall.result", "gcp.vertex.agent.tool_response",
		"spring.ai.tool.call.result", "traceloop.entity.output", "gen_ai.completion", "tool_response", "output",
	}
	LLMInstructions  = Fact{"gen_ai.system_instructions"}
	LLMInputMessages = Fact{
		"gen_ai.input.messages", "gen_ai.prompt", "llm.input_messages", "input.value",
		"ai.prompt.messages", "ai.prompt", "gcp.vertex.agent.llm_request", "traceloop.entity.input", "user_prompt", "new_context",
	}
	LLMOutputMessages = Fact{"gen_ai.output.messages", "gen_ai.completion", "llm.output_messages", "output.value", "gcp.vertex.agent.llm_response", "traceloop.entity.output", "response_data"}
	// LLMExchange is one list of the input messages and then the answer.
	LLMExchange = Fact{"events", "request_data"}
	// The parts of an answer that is not recorded as a message.
	LLMAnswerReasoning = Fact{"ai.response.reasoning"}
	LLMAnswerText      = Fact{"ai.response.text", "ai.response.object", "response.model_output"}
	LLMAnswerToolCalls = Fact{"ai.response.toolCalls"}
)

// Advisor names a step around the call of a model. See AccumulatingAdvisors.
var Advisor = Fact{"spring.ai.advisor.name"}

// MessageEvents maps the span events that are one message each, in the earlier conventions, to the role of
// that message. OutputEvent is the model's answer, and the others are its input.
var MessageEvents = map[string]string{
	"gen_ai.system.message": "system", "gen_ai.user.message": "user", "gen_ai.assistant.message": "assistant", "gen_ai.tool.message": "tool", OutputEvent: "assistant",
}

// OutputEvent is the name of the event with a model's answer.
const OutputEvent = "gen_ai.choice"

// EventContent is the attribute of such an event that may hold its whole body, as JSON.
const EventContent = "gen_ai.event.content"

// ModelFacts has all attributes of this file.
var ModelFacts = []Fact{
	LLMOperation, LLMRequestModel, LLMResponseModel, LLMProvider, LLMReportedCost, AgentName, Conversation, User, Advisor,
	LLMInputTokens, LLMOutputTokens, LLMTotalTokens, LLMCacheReadTokens, LLMCacheWriteTokens, LLMReasoningTokens,
	ToolName, ToolCallID, ToolArguments, ToolResult, LLMInstructions, LLMInputMessages, LLMOutputMessages, LLMExchange,
	LLMAnswerReasoning, LLMAnswerText, LLMAnswerToolCalls, {EventContent},
}
