// Package engine evaluates TraceQL spanset pipelines and Jaeger searches on a storage.Batch, which holds
// whole traces in columnar form.
//
// New and NewSearch compile a query into a Program, which many goroutines can then run on many batches.
// A Program sends spansets through the stages of its pipeline (pipeline.go). The spansets are one bitmap
// of rows as long as each trace has one spanset; by() turns them into lists of rows. A condition
// (condition.go) first tries to decide from the batch's metadata. Otherwise it is evaluated once per
// distinct value of a column (byvalue.go) or, if it needs several fields, row by row (byrow.go).
//
// The engine consists of the following packages. Each imports only packages from later lines:
//
//	pushdown          answers the requests of other processes
//	metrics, tags     TraceQL metrics; attribute names and values
//	compare           compare()
//	engine            spansets and searches
//	wire, timeseries  messages between processes; arithmetic on series
//	exemplars         example spans of series
//	scan              access to the columns of one batch
//	datum, pattern, exactsum, distinct, plan
//
// # Invariants
//
//   - The engine sees only storage.Batch, which holds whole traces with their span trees. Blocks, live columns and
//     joined split traces all provide this interface, so a result cannot depend on where the spans are stored.
//   - A time range hides no span from a pipeline. It only chooses which of the resulting spans are returned or counted
//     (relatives.go).
//   - Texts match as with Go's regexp. internal/engine/pattern only gets there faster.
//   - No computation depends on order. Sums are exact (internal/engine/exactsum), and groups that exceed the memory are counted
//     in further passes, by ranges of their hashes (internal/engine/metrics/passes.go). Otherwise a result would change from one
//     request to the next.
//   - Exemplars, unlike counts, may depend on the plan, because a block that is counted from its rollups offers only
//     its first traces.
//   - Every loop over spans, series or values checks for cancellation after a few thousand iterations.
//   - The fields of internal/engine/wire keep their names and types, because processes of different releases exchange these
//     messages during an upgrade.
//
// # When something fails
//
//   - by() produces more groups than fit in memory: further passes count the others. If time runs out, the result says so.
//   - An attribute has too many values for compare(): only the attribute's total is counted.
//   - An ingester does not know a request, or has other rules: the querier fetches the columns, and evaluates the query itself.
//   - Queriers give errors different IDs, as during some upgrades: no group is called new while both kinds answer.
package engine
