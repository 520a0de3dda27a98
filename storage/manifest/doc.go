// Package manifest stores the versioned list of a tenant's blocks. A reader gets one consistent version of
// the blocks, the portions they cover, removed blocks, tombstones and pins. Every change is a pure
// operation (Op) on a State. After a conflict, it is applied again to the newer State.
//
//	TENANT/manifest/root   replaced by one conditional write per version;
//	       │ references    holds the most recent changes
//	       ▼
//	TENANT/manifest/ULID   chunks: immutable, and shared by many versions
//
// Ingesters add blocks, compactors replace and remove them, and queriers plan queries from the manifest
// through storage/blocklist. storage/FORMAT.md describes the encoding.
//
// # Invariants
//
//   - Every update is atomic. An update replaces one small root object with a conditional write. Older entries lie in
//     immutable chunks, which versions share.
//   - An update is a pure function of a version. After a conflict or a lost response, the writer reads the root and
//     applies the update again. The writer never has to guess whether a write succeeded, and never adds a block twice.
//   - A block and its coverage are added in one write, so a covered portion is always in a block.
//   - Planning a query reads no block, because each entry has the block's time range and trace ID ranges.
//
// # Busy tenants
//
// Some stores accept only one write per second to a key, and concurrent writers lose most of their races on any store.
// The processes of a cluster therefore forward the updates of a busy tenant to its committer. The committer is an
// ingester that the ring chooses, and it writes many updates in one version.
//
// Safety does not depend on the committer, because the sender reads the manifest afterwards and applies its update as
// usual. If the committer fails, the sender asks the next one, and then writes the update itself. Tombstones, pins and
// aborts must not arrive late, so they are never forwarded.
//
// # LIST mode
//
// LIST mode supports object stores without conditional writes. Each version is a separate object that names the
// versions it replaces. No data is lost, but only one ingester can run. Objects that crashes leave behind are never
// deleted, because two processes cannot agree that a block was aborted.
//
// # When something fails
//
// If the manifest cannot be read, queries use the last known version, and their responses say so. A missing or corrupt
// root or chunk never counts as an empty manifest. Until its next start, a process refuses a manifest that is older
// than one it has seen.
//
// A rebuilt manifest contains every complete block, except the inputs of merges that are provably complete. Tombstones
// and the ages of blocks are restored from their backups, and pins are gone. The lost coverage causes duplicates at
// worst. A rebuild also resets the counters of remote write, because it is the only sign of a restore.
//
// # Rival downsampling jobs
//
// A compactor that dies during downsampling leaves its outputs until a sweep deletes them, and another job may
// downsample the same blocks. Queries cannot recognize that rollups count a span twice, so a rebuild must choose one
// job. A job therefore records its commit outside the manifest, in the backups of times. A job without that record is
// dropped if its inputs can return. Otherwise the rebuild chooses by the evidence in
// storage/manifest/rebuild_rivals.go, and reports each guess in State.Undecided.
//
// No trace is lost in doubt. The last output of a job says how many rows the others have, and a job that lacks some,
// or does not say, replaces no block that may have the only copy of a trace.
package manifest
