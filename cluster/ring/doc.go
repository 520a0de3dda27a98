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
package ring
