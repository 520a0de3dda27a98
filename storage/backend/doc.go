// Package backend defines the interface to the store that holds blocks and manifests: a folder on the
// local disk (backend/local) or a bucket (backend/s3, azure and gcs). Every implementation passes the test suite in
// backend/backendtest.
//
// Keys are slash-separated paths without "." and "..":
//
//	clew.json                          the store's ID and the cluster that owns it
//	TENANT/manifest/root               the root of the manifest, replaced by Swap
//	TENANT/manifest/…                  the manifest's immutable chunks
//	TENANT/blocks/ULID/OBJECT          the objects of a block
//	TENANT/traces/…                    the trace index
//	TENANT/copies                      the duplicate index
//	TENANT/corrections/…               cross-block edge deltas
//	TENANT/overrides.json              the tenant's limit overrides, replaced by Swap
//	TENANT/state/DUTY                  the state of remote write and rules, replaced by Swap
//
// A read passes through these layers:
//
//	query ─► memory cache ─► shared reads ─► disk cache ─► circuit breaker ─► retries and hedging ─► bucket
//
// # The probe
//
// At startup, Clew writes, reads and deletes a few small objects named clew-probe-…. A wrong setting or a missing
// permission thus stops the start, and not the first upload. The probe also tests read-after-write consistency,
// If-Match and If-None-Match. If the server ignores these conditions, manifests use LIST mode.
//
// # Identities
//
// Some facts about a process are stored in two places. Clew compares them at startup, so that a wrong setting or a
// wrong disk cannot silently stop writes or hide data. Each refusal names its remedy, and docs/process.md lists the
// mismatches that Clew tolerates. These are compared, with what each detects:
//
//   - Ingester name, between the WAL, ring.name and the ring: a renamed ingester, swapped data directories, and a
//     second process on a copy.
//   - Zone, between ring.zone and the roster: an ingester that has moved to another zone.
//   - Incarnation, between each WAL segment and the roster: an empty disk under an old name, and segments of two
//     ingesters in one folder.
//   - WAL position, between the end of the WAL and the roster: an outdated copy or snapshot of a disk.
//   - Cluster ID, between storage.cluster_id, the data directory, gossip, and clew.json in the store: two clusters in
//     one store, which would delete each other's blocks.
//   - Store ID, between store.json in the data directory, and clew.json: a changed backend, bucket or prefix that lacks
//     the data, and an unfinished copy.
//   - Owner, between a process without a ring, and ~owner in the bucket: a second process, whose live spans the first
//     would miss in queries and deletions.
//
// The comment of internal/cluster/owner explains how a new process replaces a dead owner.
//
// # When something fails
//
// While a bucket hangs, the circuit breaker makes requests fail at once, so that queries answer from the ingesters and
// the caches. The disk cache shrinks when the disk fills up, because the WAL has priority. The comments of
// storage/backend/breaker and storage/backend/diskcache explain both designs.
package backend
