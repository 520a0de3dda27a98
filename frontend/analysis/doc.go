// Package analysis has no code. The packages below it compute what Clew's own pages and the MCP tools show, and
// the comment of each describes its method. docs/analyses.md has the numbers that users look up.
//
// # Invariants
//
//   - Analyses have no index of their own. They read only rollups and the results of TraceQL queries. Limits,
//     deletions and namespace restrictions therefore apply as they do to any query.
//   - Significance is tested on stored spans. Incidents report weighted numbers, but one stored error with the weight
//     100 is not evidence of 100 errors.
//   - Attribute names come from storage/semconv, and those of language models from storage/dialect. Clew applies these
//     names when it reads spans, so a new name also covers old spans.
//   - Detection and release checks keep no state, so any frontend can answer any request.
//
// # Incidents
//
// Only a condition makes an incident major or critical. It is one signal of one entry, such as its failures, from when
// a rule holds until the all-clear. Conditions are judged first and with their own deadline, so they page even if the
// explanation fails.
//
// The thresholds of frontend/analysis/findings aim at less than one false incident a day, so they rise with the number of
// operations.
//
// # When something fails
//
// An analysis must report every limit that ended a search early. If the time or the memory of a query runs out, the
// response names what was not examined.
package analysis
