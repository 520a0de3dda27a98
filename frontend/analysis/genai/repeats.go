package genai

import (
	"cmp"
	"slices"

	"github.com/clewtrace/clew/storage/derived"
)

// nestRepeats makes each of derived.Repeats the parent of the span that it repeats. So the two count as they would if one
// library had seen the span of the other. It may reorder the spans.
func nestRepeats(spans []Span) {
	var clients []derived.ClientSpan
	var indexes []int
	for i := range spans {
		s := &spans[i]
		if s.isModel() && s.Provider != "" {
			system := s.Provider + " " + string(s.Kind)
			clients = append(clients, derived.ClientSpan{Parent: s.parentID, Service: s.Service, System: system, Scope: s.scope, Start: s.Start, End: s.End})
			indexes = append(indexes, i)
		}
	}
	isNested := false
	for repeat, child := range derived.NestedRepeats(clients) {
		spans[indexes[child]].Parent = indexes[repeat]
		isNested = true
		call := &spans[indexes[child]]
		if other := &spans[indexes[repeat]]; other.GotError() && !call.GotError() {
			call.Outcome = other.Outcome
		}
	}
	if isNested {
		putAncestorsFirst(spans)
	}
}

func putAncestorsFirst(spans []Span) {
	order := make([]int, len(spans))
	depths := make([]int, len(spans))
	var depthOf func(int) int
	depthOf = func(i int) int {
		if depths[i] == 0 && spans[i].Parent >= 0 {
			depths[i] = 1 + depthOf(spans[i].Parent)
		}
		return depths[i]
	}
	for i := range spans {
		order[i] = i
		depthOf(i)
	}
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(depths[a], depths[b]) })
	places := make([]int, len(spans))
	for place, i := range order {
		places[i] = place
	}
	for i, s := range slices.Clone(spans) {
		if s.Parent >= 0 {
			s.Parent = places[s.Parent]
		}
		spans[places[i]] = s
	}
}
