// Package ring tracks the processes of a cluster, their roles and their liveness, and assigns traces to
// ingesters. Members exchange this state by gossip (hashicorp/memberlist), so there is no central server.
//
//	gossip ─► receive.go ─► records.go ─► view.go   a snapshot of the members
//	              │                       ├► Owners  the ingesters of a trace, for distributors
//	              │                       ├► With    the processes that have a role
//	              ▼                       └► First   the process that runs a job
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
package ring
