// Package genai reads the spans of language models, and counts their calls, tokens and cost. Clew stores
// these spans like any others, and maps their attribute names only when it reads them.
//
//	conventions  the kinds of spans, and which facts of package semconv mark them
//	span         what one span says
//	count        what a span adds to the totals, given the other spans of its trace
//	scan         reads all such spans in a time range, with TraceQL searches
//	series       sums them by the minute, for PromQL
//
// Package llm builds the pages on it.
package genai

import (
	"slices"

	"github.com/clewtrace/clew/storage/semconv"
)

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

// kinds maps the values of semconv.LLMOperation, in lower case. Other values go by what else the span has.
var kinds = map[string]Kind{
	"chat": Chat, "generate_content": Chat, "text_completion": Chat, "llm": Chat,
	"embeddings": Embedding, "embedding": Embedding,
	"execute_tool": Tool, "tool": Tool,
	"retrieval": Retrieval, "retriever": Retrieval, "reranker": Retrieval,
	"invoke_agent": Agent, "invoke_workflow": Agent, "agent": Agent,
	"create_agent": Other, "chain": Other, "guardrail": Other, "evaluator": Other, "prompt": Other,
}

var (
	// markers are the attributes that make a span one of a language model.
	markers = slices.Concat(semconv.LLMOperation, semconv.LLMRequestModel, semconv.LLMResponseModel, semconv.LLMInputTokens, semconv.LLMOutputTokens)
	// identities are the attributes that a span inherits from its ancestors, which may be any spans.
	identities = slices.Concat(semconv.Conversation, semconv.User)
	// scanned are the attributes that Scan reads. It leaves out the content, which is large.
	scanned = slices.Concat(markers, semconv.LLMCacheReadTokens, semconv.LLMCacheWriteTokens, semconv.LLMReasoningTokens,
		semconv.LLMReportedCost, semconv.LLMProvider, identities)
)
