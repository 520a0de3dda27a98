// Package ring tracks the processes of a cluster, their roles and their liveness, and assigns traces to
// ingesters. Members exchange this state by gossip (hashicorp/memberlist), so there is no central server.
//
//	gossip ─► receive.go ─► records.go ─► view.go   a snapshot of the members
//	              │                       ├► Owners  the ingesters of a trace, for distributors
//	              │                       ├► With    the processes that have a role
//	              ▼                       └► First   the process that runs a job, among those that have not withdrawn
//	         notices.go   notifications of changes in the store
//
// Each process has one record. Records spread by gossip, and merge to the same state everywhere regardless
// of message order (records.go). Each member detects liveness on its own. Records and liveness together
// form an immutable View, which is replaced on every change. cmd/clew opens the ring and passes views to
// the components of a process.
//
// The ring decides where to write, but not which ingesters to query. An ingester that the ring has
// forgotten may still hold spans, and the roster lists it.
//
// These alternatives were rejected:
//
//   - dskit's ring adds 53 modules and 12 MB, where this one adds 11 and 3.2 MB. It depends on a fork of
//     memberlist, has no releases, and takes a minute to detect a dead ingester.
//   - If the followers were the next ingesters on the ring, one push to 30 ingesters would have hundreds of
//     portions.
//   - memberlist's metadata cannot hold a record, because the tokens alone would fill its 512 bytes.
//   - If a dead ingester kept its traces until it is forgotten, spans would have only two replicas for minutes, and
//     a second failure would stop writes.
//
// Members communicate by gossip, over TCP and UDP on ring.port (7946).
//
// # States
//
//   - JOINING: the member accepts no work yet. This lasts one second, six seconds for a new ingester, and up to 30 s
//     while an ingester replays its WAL.
//   - ACTIVE: the member accepts spans or queries.
//   - LEAVING: the ingester is shutting down, and accepts no new spans.
//   - stopped: the ingester has shut down cleanly, and keeps its position for its next start.
//   - dead: the member does not respond.
//
// The ring forgets a dead or stopped member after ring.forget_after (10 minutes). POST /ring/forget removes it at once.
//
// Forgetting an ingester does not declare its spans lost. Only the request, and not the timeout, stops deletions from
// waiting for the ingester.
//
// # Invariants
//
//   - Members converge whatever the order of messages, and without relying on clocks. Each member updates its own
//     entry, other members can only mark the entry as gone, and the higher version wins.
//   - The builder of a trace is the live ACTIVE ingester with the next token on the ring.
//   - The followers are in other zones, and depend on the builder and not on the trace. A cluster therefore has few
//     replica sets, so few combinations of failures can lose data.
//   - A tenant's ingesters are stable. With distributor.replication.ingesters_per_tenant, an ingester that joins or
//     leaves changes at most one of the tenant's ingesters in its zone.
//
// # When something fails
//
//   - A member dies, or hangs for two seconds: the member counts as dead within a few seconds, until it responds again.
//     Its traces get other builders.
//   - A member does not reach the bucket or its peers: its record says so, and it withdraws from the roles that need
//     them. Package health decides when.
//   - A member's address changes: it logs that, and is not ready until it is restarted.
//   - Too few zones have ingesters for all replicas, but enough for a quorum: spans are written with fewer replicas.
//   - The network is partitioned: the sides rejoin within 30 s after the partition heals, if ring.join lists members of
//     both.
//   - A member runs a release before 0.6.0: a process that would join such a cluster stops, and a cluster that has been
//     upgraded counts the member as dead (too_old.go).
//   - An ingester's ring.json is missing or corrupt: the ingester gets new tokens, and therefore different traces.
package ring
