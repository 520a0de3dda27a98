// Package rollup answers requests for calls, errors and durations by minute: of operations, and of
// the edges of the service graph. PromQL, rules, remote write and the UI all use it.
//
// An answer is a sum of partial aggregates. Each depends on a few immutable parts, and is cached:
//
//	operations = the rows that count in each part                    counts.go
//	edges      = the edges within each part                          counts.go
//	           + whole split traces − their fragments                split_edges.go
//	           + the calls that only span links show                 links.go
//
// The last two terms are the corrections. The compactor stores those of older blocks (stored.go).
// It also stores the sums of the other terms for whole days, which long ranges read instead of blocks (days.go).
// Both sums also include the rollups of the spans that retention rules have removed (removed.go).
//
// Queriers share a large request by block (plan.Task). Each then adds up the terms of its own blocks. The lead
// adds those of the live spans, or else each querier those of its own range of live traces.
//
// # How it is added up
//
// A part is a block, or a batch of live spans. Each term is cached, so a refresh costs only what is new.
//
// The last two terms are the edge deltas, which keys and metrics call corrections. Computing the deltas reads much of a
// block, so the compactor stores those of older blocks. The deltas are not part of the block, because they change with
// its neighbors.
//
// A block is scanned if its index cannot answer exactly. For example, the index has no span attributes, and may have an
// older format or have been counted under other rules. The compactor rewrites outdated blocks in the background.
//
// # Resource attributes
//
// A block's rollup gets the values that most resources of each service have, and only the other spans are counted. For
// versions, images and namespaces, the compactor stores both as a summary of the block (resources.go).
//
// # Removed spans
//
// Removed spans cannot be scanned. If an older format or another table of dialects has counted them, their keys are
// marked as guessed or outdated (rollups.Built.Converted). An answer without facts says instead that it is an estimate,
// if it depends on them. Edge deltas have exact facts, so a step of an edge that would be negative joins its marked counts.
//
// # Summaries of days
//
// A range of six hours or more reads one object for each UTC day instead of the day's blocks. The request must have no
// attributes or exemplars. Its steps must be whole hours, unless the day lies within one step.
//
// The name of a summary has a digest of its inputs, so a query never finds an outdated summary. Merges, downsampling,
// expiry and deletions outdate a summary, and the compactor then makes a new one. A day is read from its blocks while
// its summary is missing or damaged, or if the summary would exceed 60 MiB.
//
// # When something fails
//
// If a block cannot be read, the answer is exactly the one without that block, and names the block. A query that runs
// out of time for edge deltas says what it lacks, and the next query continues from there.
package rollup
