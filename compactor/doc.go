// Package compactor merges blocks, enforces retention and builds the cross-block indexes. cmd/clew runs
// one Compactor in each process that has the compactor role. When several share a store, each owns some of
// the tenants.
//
//	plan.go         decides which merges a manifest needs
//	merge.go        runs the merges, one at a time
//	backlog.go      keeps spans of different hours apart when they were stored in one hour
//	duplicates.go   updates the duplicate index
//	corrections.go  precomputes cross-block edge deltas for the service graph
//	retire.go       removes expired blocks from the manifest, and later deletes their objects
//	sweep.go        deletes what crashes left behind
//	tombstones.go   rewrites blocks without their deleted traces
//	trace_index.go  indexes which blocks contain which traces, for lookups by ID
//
// The manifest (storage/manifest) is authoritative: the compactor deletes only blocks that no manifest
// lists.
package compactor
