// Package compactor schedules the jobs that maintain a store. cmd/clew runs one Compactor in each process that has
// the compactor role. When several share a store, each owns some of the tenants. Each job is a package:
//
//	merge            merges blocks, as package plan decides
//	thin             removes the traces whose retention rule has ended, by the rules that package policy keeps
//	expire           removes the blocks whose retention has ended
//	sweep            deletes the objects of removed blocks, and what crashes left behind
//	purge            removes the bytes of deleted data
//	index/traces     indexes which blocks contain which traces
//	index/compare    indexes the spans that are in two blocks
//	index/summaries  keeps the edge deltas of the service graph, and the summaries of blocks and of days
//
// Package job has what they share, and package rewrite is their only way to replace blocks. lanes.go says when each
// job runs, and next.go which block is rewritten next. The manifest (storage/manifest) is authoritative: the
// compactor deletes only blocks that no manifest lists.
//
//	objects written ─► in the manifest ─► merged or expired ─► grace period ─► objects deleted
//	       └► aborted in the manifest ─► objects deleted
//
// # Invariants
//
//   - A merge never drops a distinct span. The compactor verifies the outputs against the inputs, and then replaces the
//     inputs in one manifest update.
//   - Blocks are grouped by the time at which they were stored, so the clocks of clients have no effect. Only a backlog
//     is grouped by span time.
//   - Downsampling removes whole traces, and keeps their rollups. The kept traces and the rollups enter the manifest in
//     one update.
//   - A removed block stays readable for compactor.grace (15 minutes), which is longer than any query runs. Pins keep
//     the objects longer.
//   - Losing a manifest loses no data. A complete block that is in no manifest is deleted only if the manifest proves
//     that the block is redundant.
//   - Indexes only make queries faster. A query reads the blocks that an index lacks.
//   - Ingestion has priority. A merge slows down while an ingester in the same process is behind.
//
// # Several compactors
//
// The compactors of a cluster divide the tenants among themselves. All compactors share the work for a large tenant,
// which has 128 times compactor.block_bytes or more. Sharing needs conditional writes. If two
// compactors run the same merge, the manifest accepts only one result.
//
// Every compactor needs the same limits as the ingesters and queriers. With other limits the blocks are still correct,
// but queries must scan them. A compactor downsamples nothing while its retention rules differ from those of the
// tenant's owner.
//
// # The segmented trace index
//
// The trace index records which blocks contain each trace, and is normally rebuilt as a whole. A tenant with more than
// a billion traces, 4 million fragments of split traces or 32,768 blocks gets an index of immutable segments instead.
// The change needs no action. storage/crossblock/segments describes how the compactors add a segment.
//
// A tenant with more than 32,768 blocks but under 4 million traces gets no index.
//
// # Stored summaries
//
// compactor/index/summaries keeps edge deltas and summaries. A purge only deletes them, including those that it cannot
// check. The service graph is then slower until they are rebuilt.
//
// # When something fails
//
//   - The process crashes during a merge: the manifest has either the inputs or the outputs. Incomplete blocks are
//     deleted after 6 hours, or at the next start on a local disk.
//   - A merge fails: the merge is retried with a backoff of 1 minute to 1 hour.
//   - A block is corrupt: the neighbors of the block are merged without it. Only a deletion rewrites such a block.
//   - A local disk has less than four times ingester.log.min_free_bytes free: merges wait, because inputs and outputs
//     both take space.
//   - A tenant's manifest is unreadable: other tenants are not delayed.
//   - A request hangs after a job has read the manifest: other tenants wait for that kind of job until the request
//     fails, which takes about 150 s on a bucket by default. A local disk has no timeout.
//   - An index is missing or corrupt: the compactor builds the index again.
//   - An object of edge deltas is corrupt: the querier logs the object's name. Delete the object and restart the
//     compactor to have it recomputed.
//   - TENANT/retention.json is damaged: nothing of the tenant expires for a day, and then as if it had no record.
package compactor
