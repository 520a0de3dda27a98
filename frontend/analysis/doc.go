// Package analysis has no code. The packages below it compute what Clew's own pages and the MCP tools show, and
// the comment of each describes its method. docs/analyses.md has the numbers that users look up.
//
// # Invariants
//
//   - Analyses have no index of their own. They read only rollups and the results of TraceQL queries. Limits,
//     deletions and namespace restrictions therefore apply as they do to any query.
//   - Significance is tested on stored spans. Answers have weighted numbers, but one stored error with the weight
//     100 is not evidence of 100 errors.
//   - Attribute names come from storage/semconv, and those of language models from storage/dialect. Clew applies these
//     names when it reads spans, so a new name also covers old spans.
//   - Analyses keep no state, so any frontend can answer any request.
//
// # When something fails
//
// An analysis must report every limit that ended a search early. If the time or the memory of a query runs out, the
// response names what was not examined.
package analysis
