// Package compactor looks after the blocks of a store. cmd/clew runs one Compactor in each
// process with that role; of several on one store each owns some tenants.
//
//	merge.go        Plan says which merges a list needs; they are done one at a time
//	backlog.go      spans of many hours that were stored in one stay apart
//	corrections.go  the calls between blocks are noted for the service graph
//	retire.go       blocks whose retention has passed leave the list; later their objects go
//	sweep.go        what crashes have left is deleted
//	tombstones.go   blocks with deleted traces are written anew without them
//	trace_index.go  which blocks have which traces, for queries by ID
//
// What no list has is deleted, and nothing else: the list (storage/manifest) decides.
package compactor
