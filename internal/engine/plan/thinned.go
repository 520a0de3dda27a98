package plan

import "github.com/clewtrace/clew/storage/rollups"

// Counts describes a query to CountsThinned. The zero value is a query that needs the spans themselves, such as
// a search.
type Counts struct {
	// ByRollupFields is true if the query only counts spans, by fields that rollups have.
	ByRollupFields bool
	Subject        rollups.Subject
	View           rollups.View
}

// CountsThinned reports whether a query counts the spans that retention rules have removed from their rollups,
// which is exact. Otherwise it estimates them from the weights of the traces that were kept. Unlike a Rule, this
// decision changes the answer.
//
// A namespace-restricted user may not see the rollups of operations that depend on attributes.
func CountsThinned(q Counts, restricted bool) bool {
	if !q.ByRollupFields {
		return false
	}
	return !restricted || q.Subject == rollups.Edges || !q.View.UsesAttributes()
}
