// Package querier answers queries from live spans and blocks. Frontends call it, in the same
// process or through internal/cluster/querygrpc. An answer depends only on the spans: not on where they
// lie, how often they were sent, or which source answers first.
//
// This package checks requests and passes them on. The work is done in layers, from the bottom:
//
//	snapshot    pins the manifest and the live sources, and reads sources within limits
//	split       finds the traces that lie in several sources
//	dedup       finds the spans that lie in several sources
//	view        decides which rows of a source count; looks up and joins traces
//	search      finds the newest traces that match
//	exec        aggregates all spans of a time range, by a plan from internal/engine/plan
//	rollup      uses exec to count operations and service-graph edges by minute
//
// A query takes these steps:
//
//	pin the manifest ─► ask the ingesters for the rest ─► read through views ─► join split traces ─► answer
//
// # Invariants
//
//   - An answer does not depend on where the spans are stored. A query pins one version of the manifest, and asks the
//     ingesters for the spans that are in no block of that version (querier/snapshot).
//   - Only the view decides which rows count. The view hides duplicates and deleted traces, and redacts attributes
//     (querier/view).
//   - A trace is evaluated on all of its spans, even if the trace continues after days (querier/split), and even if
//     they lie outside the query's time range (querier/view/straddling.go).
//   - A cached result never goes stale, because its key has a digest of all its inputs (storage/cache).
//   - Memory is bounded. All queries charge what they hold to one budget (internal/memory).
//
// # The plan
//
// internal/engine/plan chooses how each source is read. Its rules only make a query faster than a scan, and explain names the
// steps.
//
//   - count from memory: a partial aggregate that an earlier query has cached.
//   - count from the index: the rollups of a block.
//   - count from the summary, count from the summary of a day, read corrections: what the compactor has precomputed.
//   - count removed spans: the rollups of spans that retention rules have removed.
//   - count copies: the pages that have duplicates or deleted traces.
//   - merge copies of several sources: the traces with differing copies of a span, whose rows are hidden.
//   - check block of an earlier release: the IDs and starts of its spans, which show the copies that it has not merged.
//   - skip short traces: only the blocks and row groups that may have a long trace.
//
// Rollups answer rates, counts, and quantiles and histograms of duration. The query must use only service, name,
// operation, kind and status, and steps of whole minutes. querier.max_metrics_range, if it is set, applies only if
// the plan reads spans, as it does for exemplars.
//
// # With a segmented index
//
// A tenant with a segmented trace index has too many split traces for memory. A query therefore finds only the split
// traces of the sources that it scans.
//
// The traces of the newest hour or two must be looked up in the index one by one. These lookups may take half of the
// query's remaining time, and half of what is left of querier.max_read_bytes. Beyond that, the query searches only the
// blocks within 10 minutes, and the answer names trace index as missing.
//
// # Several queriers
//
// A large query goes to one querier first, its lead. Only the lead asks the ingesters. The lead keeps the live spans,
// and hands the blocks over to shards. The lead and all shards must use the same version of the manifest.
// frontend/dispatch and plan.Handover have the details.
//
// # When something fails
//
// Each step of a query gets half of the remaining time, so there is an answer before frontend.query_timeout even if the
// store hangs.
//
//   - A source cannot be read in time: the answer is made of the other sources, and names the missing one.
//   - The trace IDs of a tombstone cannot be read: the source counts as failed, so deleted traces are never shown.
//   - A block was merged or has expired meanwhile: the query starts again, up to 3 attempts.
//   - A query would exceed querier.max_read_bytes or querier.max_memory_bytes: a search returns the newest traces that
//     it is sure of. A metrics query with too many groups takes several passes. Other queries are refused.
//   - A scan of more than a day will exceed its bytes or its time: it is refused as soon as its first blocks show that.
//     The refusal offers a shorter range, and so does an answer that ran out of time (snapshot.Forecast).
//   - All queries together reach their memory budget: a query reads one batch at a time. The answer names what still
//     does not fit.
//   - A trace has more spans in other blocks than fit, 4 million by default: the trace is evaluated on the spans
//     nearest to the match, and the answer says so.
//   - A client stops reading for frontend.query_timeout, and at least 10 s: the answer is aborted, and its memory is
//     released.
package querier
