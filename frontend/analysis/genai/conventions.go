// Package genai reads the spans of language models, and counts their calls, tokens and cost. Clew stores
// these spans like any others, and maps their attribute names only when it reads them.
//
//	conventions  the kinds of spans, and which facts of package dialect mark them
//	span         what one span says
//	usage        its counts of tokens, in one meaning for all senders
//	count        what a span adds to the totals, given the other spans of its trace
//	pricing      which price applies to a span
//	attributes   which attributes a scan selects
//	scan         reads all such spans in a time range, with TraceQL searches
//	series       sums them by the minute, for PromQL
//
// Package llm builds the pages on it.
package genai

import (
	"cmp"
	"slices"
	"strings"

	"github.com/clewtrace/clew/storage/dialect"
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

// kinds maps the operations of the conventions.
var kinds = map[string]Kind{
	"chat": Chat, "generate_content": Chat, "text_completion": Chat, "embeddings": Embedding, "execute_tool": Tool, "retrieval": Retrieval,
	"invoke_agent": Agent, "invoke_workflow": Agent, "create_agent": Other, dialect.OtherOperation: Other,
}

// kindOf takes a value of dialect.LLMOperation. It returns "" for one that is unknown, whose span goes by what else it has.
func kindOf(operation string) Kind {
	operation = strings.ToLower(strings.TrimSpace(operation))
	return kinds[cmp.Or(dialect.ModelOperations[operation], operation)]
}

var (
	// markers are the attributes that make a span one of a language model. A name without a namespace, such as
	// input_tokens, could mean anything.
	markers = slices.DeleteFunc(
		slices.Concat(dialect.LLMOperation, dialect.LLMRequestModel, dialect.LLMResponseModel, dialect.LLMInputTokens, dialect.LLMOutputTokens, toolMarker),
		func(name string) bool { return !strings.Contains(name, ".") || strings.Contains(name, "#") })
	// toolMarker is the only name of a tool that no other span has.
	toolMarker = dialect.ToolName[:1]
	// identities are the attributes that a span inherits from its ancestors, which may be any spans.
	identities = slices.Concat(dialect.Conversation, dialect.User)
	// scanned are the attributes that Scan reads, sorted. It leaves out the input messages, which are large.
	scanned = attributesOf(markers, identities, dialect.LLMProvider, dialect.LLMReportedCost, dialect.AgentName, dialect.Advisor,
		dialect.LLMInputTokens, dialect.LLMOutputTokens, dialect.LLMTotalTokens,
		dialect.LLMCacheReadTokens, dialect.LLMCacheWriteTokens, dialect.LLMReasoningTokens, dialect.LLMUncachedTokens)
)

// attributesOf returns the attributes that hold some facts, sorted and each once.
func attributesOf(facts ...semconv.Fact) []string {
	names := slices.Concat(facts...)
	for i := range names {
		names[i], _, _ = strings.Cut(names[i], "#")
	}
	slices.Sort(names)
	return slices.Compact(names)
}
