// Package diskcache caches byte ranges of blocks from a remote store on the local disk. The cache survives
// restarts. storage/backend/stores puts it in front of a bucket:
//
//	query ─► Store.ReadRange ─┬► cached parts on disk, verified by checksums
//	                          └► the bucket, on a miss ─► writer ─► disk
//
// A part is a range of an object that a query has read, stored in its own file. Objects are immutable, so
// parts never go stale, and parts never overlap. A missing, truncated or damaged file is a cache miss, so
// files are not fsynced. Until a part is written, reads get it from the writer's queue. Eviction uses SIEVE
// (NSDI 2024). A block's parts are also evicted when the block leaves the manifest.
//
// Existing libraries either store whole files without checksums (diskv) or start empty after a restart
// (Pebble's shared cache).
package diskcache
