// Package plan decides how an aggregating query reads each of its sources: from the cache, from
// a summary or a rollup, by pushdown, or by a scan. It also decides whether thinned spans are counted or estimated.
//
// Planning is a pure function of what the query needs, what is known of the sources, and a list
// of rules. Every rule is an optimization: without it the query is slower and gives the same
// answer. The querier executes plans. The frontend reads them to decide on limits and sharding.
package plan

// Method is a way to read one source.
type Method uint8

// The methods, from the most expensive to the cheapest.
const (
	Scan     Method = iota // read the columns and evaluate the query here
	Pushdown               // have the process that holds the spans evaluate the query
	Rollup                 // use what the source has precomputed; scan if a block turns out to lack it
	Summary                // use the partial aggregate that the compactor has stored; scan if there is none
	Cached                 // use the partial aggregate of an earlier query
)

// StepName is what explain calls the method.
func (m Method) StepName() string {
	return [...]string{"count", "count", "count from the index", "count from the summary", "count from memory"}[m]
}

// Rollups is a set of the things that a source can have precomputed.
type Rollups uint8

// The rollups.
const (
	Operations     Rollups = 1 << iota // spans by service, name, kind, status, minute and duration
	Resources                          // the attributes of each service's resources
	Edges                              // calls between services, by minute and duration
	OperationNames                     // the names of services and spans
	AttributeNames                     // the keys of attributes
	Derived                            // Operations by what depends on attributes: operation, namespace, weight and HTTP status

	AllRollups = Operations | Resources | Edges | OperationNames | AttributeNames | Derived
)

// Needs describes a query to the planner.
type Needs struct {
	// Rollups answer the query together. If there are none, it needs spans.
	Rollups Rollups
	// SomeSpans is true if the query reads some spans even when it has rollups, as for exemplars.
	SomeSpans bool
	// Pushdown is true if another process can evaluate the query.
	Pushdown bool
	// RootsOnly is true if the query needs whole traces only to tell root spans from others.
	RootsOnly bool
}

// Source describes a source to the planner.
type Source struct {
	Rollups Rollups // those that agree with the rows that the query may see
	Cached  bool    // the cache has its partial aggregate
	Summary bool    // the store may have a summary of it that answers the query
	Remote  bool    // it is in another process
}

// Plan says how a query is executed.
type Plan struct {
	// Methods has one method for each source.
	Methods []Method
	// Store has the partial aggregates of sources put into the cache.
	Store bool
	// RootsAsSpans has roots counted as single spans, if no split trace contradicts that.
	RootsAsSpans bool
	// StoredCorrections has the edges between blocks read from the store where the compactor
	// has computed them.
	StoredCorrections bool
	// Days lets the summary of a day stand for the sources, if they are the blocks of that day.
	Days bool
	// SkipShortTraces has a search for long traces leave out the blocks and row groups that cannot have one.
	SkipShortTraces bool
}

// Build returns the plan of a query. Without rules it scans every source.
func Build(q Needs, sources []Source, rules Rules) Plan {
	p := Plan{Methods: make([]Method, len(sources))}
	for _, r := range rules {
		r.apply(&p, q, sources)
	}
	return p
}

// ForNewBlock returns the plan of a query for one block of the current format that is not cached.
// Limits and sharding use it, because they must be decided before the sources are known.
func ForNewBlock(q Needs, rules Rules) Plan {
	return Build(q, []Source{{Rollups: AllRollups}}, rules)
}

// Scans reports whether a query reads all spans of a block. Only then does it pay to shard it.
func Scans(q Needs, rules Rules) bool { return ForNewBlock(q, rules).Methods[0] == Scan }

// ReadsSpans reports whether a query reads any spans of a block. Only then does
// querier.max_metrics_range limit it.
func ReadsSpans(q Needs, rules Rules) bool { return q.SomeSpans || Scans(q, rules) }

// UsesSummaries reports whether a query reads the summary of a block that has one.
func UsesSummaries(rules Rules) bool {
	return Build(Needs{}, []Source{{Summary: true}}, rules).Methods[0] == Summary
}
