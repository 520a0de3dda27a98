// Package peer defines the interface through which distributors, queriers and other ingesters call an
// ingester. *ingester.Ingester implements Peer. So does the client that peergrpc.Dial returns for a remote
// ingester, whose responses are the same but may be late or lost.
//
// # Replication
//
// Clew writes each span to the write-ahead logs (WALs) of several ingesters before it acknowledges the push. One of
// these ingesters, the builder, also decodes the span, serves it to queries and builds its block. The others, the
// followers, only keep the span in their WALs until it is in a block. Three replicas therefore cost three WAL writes,
// but all other work is done once.
//
// A portion is the traces of one push that have the same owners: one builder and its followers. A portion is covered
// when the manifest records that a block contains it. Portions are numbered and never divided, so the manifest can say
// exactly what a WAL may drop. The roster lists every ingester that may hold uncovered portions, and an incarnation is
// the ID of an ingester's data directory.
//
// # A push
//
// The distributor sends a portion to all its owners in parallel. The push is acknowledged when a quorum that includes a
// builder has fsynced the portion.
//
// If the builder does not respond within distributor.replication.promote_after (75 ms), a follower is promoted to
// builder. Both may then build the portion, and queries count the duplicates once. If the builder refuses the portion,
// the push is refused as retryable, because the portion would only overload another ingester too.
//
// # When something fails
//
// While a builder does not respond, a follower decodes the builder's portions and serves them to queries. The follower
// takes a portion over if no owner builds it, or if no owner was reachable for ingester.build_after (1 minute).
//
// Acknowledged spans survive as long as fewer than a quorum of their owners have lost their disks. A response is
// complete if the missing ingesters are in fewer zones than the quorum. Otherwise the response names the missing
// ingesters.
//
// # Versions
//
// Rolling upgrades are promised only from and to the previous release. WALs, blocks and messages are written in the
// newest version that all processes can read (ingester/upgrade). Each release must therefore be able to write the
// previous format. Otherwise queriers would have to be upgraded first, and a rollback would be impossible.
//
// # Rules
//
// Comments in the code refer to these rules by number. ingester/replicationmodel shows what fails without a rule.
//
//   - R1: An ingester joins the roster after the ring has accepted its name, and before it writes its first portion to
//     the WAL. The ingester accepts pushes 6 s later, when no query can still be using an older roster. An owner
//     refuses a portion that lists an ingester which is not in the roster.
//   - R2: The incarnation is created together with the data directory. A new incarnation marks the old one as lost. A
//     live incarnation that was wrongly declared lost rejoins the roster. A data directory whose WAL ends before the
//     position in the roster gets a new incarnation.
//   - R3: A portion counts as written to the WAL only after an fsync, even if it was received before. A failed fsync
//     terminates the process.
//   - R4: A push is acknowledged when, for each of its portions, a quorum that includes a builder has written it to the
//     WAL. This is decided once. A sequence number is never reused for different bytes or owners.
//   - R5: An unresponsive builder is replaced by promoting a follower that has the portion. A builder that refuses the
//     portion is not replaced. The follower writes its new role to the WAL before it confirms the promotion.
//   - R6: The bytes in flight to one ingester are limited. Beyond the limit, the ingester counts as unresponsive.
//   - R7: A block is a union of whole portions.
//   - R8: A portion that has crashed the process twice is not decoded again.
//   - R9, R10: Followers poll builders. A follower builds a portion if no other owner does, or if it could not reach
//     any for a minute. The follower does not wait if a disk was lost, or if fewer than a quorum have the portion.
//   - R11: Every query asks the ingesters, whatever its time range.
//   - R12: A follower omits a portion from its response in three cases: all other owners take part in the query; an
//     owner that builds the portion takes part; or a higher-ranked follower takes part that has the portion and must
//     therefore return it. In the last two cases, that owner must have told the follower so before the query asked that
//     owner. An owner that is still decoding reports that it is not ready.
//   - R13: A query reads the manifest before it asks any ingester. If that read and the ingesters' responses take more
//     than 8 s, the query is planned again. An ingester that is replaying its WAL reports this, and counts as
//     unavailable.
//   - R14: If an ingester does not respond, the query asks the others again without it. A response from a different
//     incarnation counts as no response.
//   - R15: An ingester drops a portion when it, or another owner, has read a manifest version that covers the portion.
//     From then on the ingester makes queries with an older manifest plan again, even after it restarts.
//   - R16: An ingester leaves permanently once it has held no uncovered portion for 15 s.
//   - R17: A lost incarnation is removed from the roster 15 s after the last ingester has confirmed that it holds no
//     portion that lists that incarnation. An ingester that has confirmed this accepts no new such portions. The
//     incarnation stays in the roster if other ingesters were lost before they confirmed, and together with it they
//     span as many zones as the quorum.
//   - R18: After a start or a long pause, an ingester reads the manifest before it builds a block.
//   - R19: All messages and stored data are versioned. Processes write the newest version that all of them can read,
//     and reject a newer one with an error that names it.
//   - R20: A single process follows the same rules, with one owner.
//   - R21: A portion that a manifest has once covered stays flushed. The owners record that in their flush journals,
//     and tell each other.
//
// Each of these intervals is measured on a single clock. The 15 s intervals are longer than the time for which a
// manifest or roster may be used (5 s) plus the time allowed for planning a query (8 s).
package peer
