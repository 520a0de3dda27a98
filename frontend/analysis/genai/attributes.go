package genai

import (
	"context"
	"slices"
	"strings"

	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/dialect"
	"github.com/clewtrace/clew/storage/semconv"
)

// attributes are those that a scan selects. A search can select attributes only by name, and each name costs time
// for each span. A tenant's frameworks use few of those that Clew knows.
type attributes struct {
	markers, identities, known []string
	// unknown are about usage, and Clew does not know them.
	unknown []string
	// none is set if no span has a marker.
	none bool
}

// attributesIn returns the attributes that spans may have in a time range.
func (r *Reader) attributesIn(ctx context.Context, within storage.TimeRange) (attributes, error) {
	ctx, done := memory.Step(ctx)
	defer done()
	a, err := r.attributesOf(ctx, within, nil)
	if err == nil && len(a.unknown) > MaxUnknown { // those of other spans must not take the room
		var ofModels attributes
		ofModels, err = r.attributesOf(ctx, within, traceql.Matchers(ModelSpans))
		a.unknown = ofModels.unknown[:min(len(ofModels.unknown), MaxUnknown)]
	}
	return a, err
}

// attributesOf reads only the lists of the blocks if the filter is nil. It returns at most MaxUnknown+1 unknown names.
func (r *Reader) attributesOf(ctx context.Context, within storage.TimeRange, filter *traceql.Filter) (a attributes, err error) {
	found, err := r.Querier.TagNames(ctx, r.Tenant, &traceql.TagNamesRequest{Scope: traceql.ScopeSpan, Start: within.Start, End: within.End, Filter: filter})
	if err != nil {
		return a, err
	}
	if r.OnRead != nil {
		r.OnRead(&found.Completeness.Completeness)
	}
	var names []string // sorted, because there is one scope
	for _, scope := range found.Scopes {
		names = append(names, scope.Names...)
	}
	for _, name := range names {
		if len(a.unknown) <= MaxUnknown && isUnknownUsage(name) {
			a.unknown = append(a.unknown, name)
		}
	}
	// A query needs at least one name of each list.
	present := func(list []string) []string {
		some := slices.DeleteFunc(slices.Clone(list), func(name string) bool {
			_, ok := slices.BinarySearch(names, name)
			return !ok
		})
		if len(some) == 0 || !found.Complete() {
			return list
		}
		return some
	}
	a.markers, a.identities, a.known = present(markers), present(identities), present(scanned)
	a.none = found.Complete() && !slices.ContainsFunc(markers, func(name string) bool { return slices.Contains(names, name) })
	return a, nil
}

// facts has the names under which Span.read looks for each fact.
type facts struct {
	markers, operation, conversation, user, agent, advisor      semconv.Fact
	provider, requestModel, responseModel, cost                 semconv.Fact
	input, output, total                                        semconv.Fact
	cacheRead, cacheWrite, uncached, reasoning, reasoningBeside semconv.Fact
}

var allFacts = factsAmong(scanned)

// factsAmong leaves out the names that are not in a sorted list of attributes.
func factsAmong(attributes []string) *facts {
	only := func(f semconv.Fact) semconv.Fact {
		return slices.DeleteFunc(slices.Clone(f), func(name string) bool {
			attribute, _, _ := strings.Cut(name, "#")
			_, ok := slices.BinarySearch(attributes, attribute)
			return !ok
		})
	}
	return &facts{
		markers:         only(markers),
		operation:       only(dialect.LLMOperation),
		provider:        only(dialect.LLMProvider),
		requestModel:    only(dialect.LLMRequestModel),
		responseModel:   only(dialect.LLMResponseModel),
		conversation:    only(dialect.Conversation),
		user:            only(dialect.User),
		agent:           only(dialect.AgentName),
		advisor:         only(dialect.Advisor),
		input:           only(dialect.LLMInputTokens),
		output:          only(dialect.LLMOutputTokens),
		total:           only(dialect.LLMTotalTokens),
		cacheRead:       only(dialect.LLMCacheReadTokens),
		cacheWrite:      only(dialect.LLMCacheWriteTokens),
		uncached:        only(dialect.LLMUncachedTokens),
		reasoning:       only(dialect.LLMReasoningTokens),
		reasoningBeside: only(dialect.LLMReasoningBeside),
		cost:            only(dialect.LLMReportedCost),
	}
}
