// Package ingester makes spans durable and queryable. It appends each portion to the WAL and, during the
// fsync, decodes it into the live columns of its tenant. The push is acknowledged when both are done. Live
// columns are cut into blocks, which hold whole portions in WAL order. Once a block is in the manifest,
// its portions are dropped from the WAL. After a restart, the remaining WAL is replayed into the columns
// while the ingester already serves pushes and queries.
//
// An Ingester is a peer.Peer. It connects these subpackages:
//
//	membership   joins and leaves the roster, and declares other ingesters lost
//	standby      follows, serves and takes over portions that other ingesters build
//	live         holds live columns and staged blocks, and adds blocks to the manifest
//	ledger       tracks this ingester's role for each portion
//	flushed      records flushed portions, independently of the manifest
//	portionlog   stores portions and roles in the WAL (package wal)
//
// Each package imports only packages below it. Packages membership and standby do not import each other.
//
//	push ─┬► WAL, fsync ──────────────────────────┐
//	      └► live columns (the tenant's head) ────┴► acknowledge
//	             │ cut
//	             ▼
//	         block on the local disk ─► upload ─► manifest ─► flush journal; WAL entries are dropped
//
// A tenant's head is cut into a block at ingester.block.max_bytes, after ingester.block.max_age, or after
// ingester.block.max_idle without new spans. A small head with replicas waits for ingester.block.max_small_age. A full
// memory budget, POST /flush and a deletion cut a head earlier.
//
// # Invariants
//
//   - The WAL keeps a portion until the manifest covers it. A block contains whole portions, so the manifest says
//     exactly which entries the WAL may drop. While the store is unavailable, the WAL and the blocks together take
//     three times the space of the blocks.
//   - One slow tenant cannot pin the WAL, which all tenants share. The ingester appends the few needed entries of a
//     segment again, and deletes the segment (ingester/wal).
//   - A query never misses a span that moves into a block. If the ingester has dropped spans that only a newer manifest
//     covers, the query plans again.
//   - Removed data does not return from the WAL, even if an operator rebuilds or restores the manifest. The flush
//     journal is the ingester's own list of flushed portions (ingester/flushed).
//   - Live columns stay within ingester.max_live_bytes, including the flushed columns that queries still read. Slow
//     queries can therefore delay pushes, but cannot exhaust the memory.
//   - Every stored value can be decoded by clients. The ingester validates events, links, arrays and maps, because one
//     bad value would make its whole trace unreadable.
//
// # When something fails
//
//   - The disk fills up during a write: waiting pushes get a retryable error. Some of their spans may be visible, and
//     count once after the retry.
//   - The flush journal cannot be written: the ingester still drops WAL entries. POST /flush fails until the journal is
//     written.
//   - kill -9, power loss: the torn tail of the WAL is truncated. The ingester replays the rest while it serves pushes
//     and queries.
//   - A WAL segment is damaged, truncated or missing: the ingester skips the range, and every result reports it.
//   - A portion cannot be decoded, or crashes the process twice: the portion is stored under TENANT/quarantine/, and
//     goes into no block. The tenant's results report that until a start finds the folder empty.
//   - The process ends again and again while it builds the same portions: those that expand beyond the limits of
//     storage/spanlimit go into quarantine. If there are none, smaller and smaller builds find the cause
//     (ingester/live/crashes.go).
//   - A block cannot be built or uploaded: queries still find the spans, and other tenants are not affected. The step
//     is retried after 1 s to 1 minute.
//   - The store is unavailable at startup: the ingester serves every WAL entry that is not in its flush journal. The
//     manifest later rejects the blocks whose portions it already covers.
//   - A block is damaged before its upload, or the compactor has aborted it: the block is rebuilt from the WAL under a
//     new ID.
package ingester
