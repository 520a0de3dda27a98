package dialect

// This file has the libraries whose spans of language models depart from the conventions. Package genai applies it when it
// reads whole traces, so it is no part of Table.ID.

// OperationOfSpan maps the names of spans that have no operation of a model to one.
var OperationOfSpan = map[string]string{"claude_code.interaction": "invoke_agent", "claude_code.tool": "execute_tool"}

// OtherOperation stands for the steps that are known to be no model's, tool's or agent's.
const OtherOperation = "other step"

// ModelOperations maps the libraries' values of LLMOperation, in lower case, to those of the conventions.
var ModelOperations = map[string]string{
	"llm": "chat", "completion": "chat",
	"embedding": "embeddings", "ai.embed": "embeddings", "ai.embed.doembed": "embeddings", "ai.embedmany": "embeddings", "ai.embedmany.doembed": "embeddings",
	"tool": "execute_tool", "tool_call": "execute_tool", "ai.toolcall": "execute_tool",
	"retriever": "retrieval", "reranker": "retrieval", "rerank": "retrieval", "vector_store": "retrieval", "vector_db_retrieve": "retrieval",
	"agent": "invoke_agent", "workflow": "invoke_workflow",
	"ai.generatetext": "invoke_agent", "ai.streamtext": "invoke_agent", "ai.generateobject": "invoke_agent", "ai.streamobject": "invoke_agent",
	"chain": OtherOperation, "guardrail": OtherOperation, "evaluator": OtherOperation, "prompt": OtherOperation, "parser": OtherOperation,
}

// OutermostCall names the spans of Google's ADK that stay open while another agent takes over. One of them inside
// another is a call of its own.
const OutermostCall = "call_llm"

// MergedTools names the span of Google's ADK that repeats the results of parallel tool calls. It has run no tool.
const MergedTools = "execute_tool (merged)"

// AccumulatingAdvisors are those of Spring AI 1 directly below which each call adds the counts of the call before to its own.
var AccumulatingAdvisors = []string{"call", "stream"}

// A Sender is an instrumentation, by the name of its scope and its provider of models. An empty field matches any.
type Sender struct{ Scope, Provider string }

const springScope = "org.springframework.boot"

// Senders whose counts do not mean what the conventions say.
var (
	// SendCacheBeside leave the cached tokens out of both the input and the total.
	SendCacheBeside = []Sender{{springScope, "anthropic"}, {Scope: "openinference.instrumentation.claude_agent_sdk"}}
	// SendZeroForUnknown report 0 tokens if the model has reported nothing.
	SendZeroForUnknown = []Sender{{Scope: springScope}, {Provider: "strands-agents"}}
	// SendForeignTotals have agents or chains that also report calls outside them: Strands those of earlier
	// traces, Pydantic AI those of the agent that has delegated, and LangSmith those whose answer is passed on.
	SendForeignTotals = []Sender{{Provider: "strands-agents"}, {Scope: "pydantic-ai"}, {Provider: "langchain"}}
)
