// Package deletion stores deletion requests, and the sets of trace IDs that they name.
//
// A request is a Record in the store, which is also its receipt. Each step is idempotent, and resumes from
// the record after a crash:
//
//	a frontend creates the record      Matching
//	a querier finds the traces         Matching ─► adds a manifest.Tombstone with the record's ID ─► Purging
//	a compactor removes the bytes      Purging ─► Finished
//
// The objects lie under TENANT/deletions/, and storage/FORMAT.md describes them.
//
//	record.go   the record
//	records.go  reads and writes records
//	preview.go  lets a dry run say what else the deletion would change
//	follow.go   applies a deletion to the tenant's log records
//	secret.go   keeps the values of a query out of receipts and logs
//	run.go      the object that holds up to a million trace IDs
//	builder.go  writes a set of trace IDs of any size
//	set.go      tests whether tombstones name a trace
//	rollups.go  selects and changes rows in the rollups of spans that retention rules have removed
package deletion

import (
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/tenant"
)

// Kind is how a deletion selects its traces.
type Kind string

// The kinds.
const (
	ByIDs   Kind = "traces"
	ByQuery Kind = "query"
	All     Kind = "all"
)

// State is how far a deletion has come.
type State string

// The states. The last three are final.
const (
	// Matching means that the traces are being searched for.
	Matching State = "matching"
	// Purging means that the traces are in no answer, and their bytes are being removed.
	Purging State = "purging"
	// Finished means that the bytes are removed, or that a dry run has its result.
	Finished State = "finished"
	// Failed and Canceled mean that nothing was deleted.
	Failed   State = "failed"
	Canceled State = "canceled"
)

// Open reports whether work remains in this state.
func (s State) Open() bool { return s == Matching || s == Purging }

// Record is a deletion request with its progress.
type Record struct {
	ID     ulid.ULID `json:"id"`
	Tenant tenant.ID `json:"tenant"`
	Kind   Kind      `json:"kind"`
	DryRun bool      `json:"dry_run,omitempty"`
	User   string    `json:"user,omitempty"`
	Reason string    `json:"reason,omitempty"`

	// Query may contain the secret that is being deleted. It must never be logged or shown, and is erased
	// when the record leaves the state Matching. QueryHash stays: see KeyedHash.
	Query     string `json:"query,omitempty"`
	QueryHash string `json:"query_hash,omitempty"`
	// Query selects spans that start in [Start, End), in Unix nanoseconds. An End of 0 means no end.
	Start uint64 `json:"start,omitempty"`
	End   uint64 `json:"end,omitempty"`
	// Overlap changes the meaning of the range to Tempo's: the query selects spans of any time, in traces that
	// overlap the range.
	Overlap bool `json:"overlap,omitempty"`
	// Attribute, if not empty, is redacted from the selected traces, which stay. See manifest.Tombstone.
	Attribute     string `json:"attribute,omitempty"`
	StartedBefore uint64 `json:"started_before,omitempty"`

	State    State     `json:"state"`
	Created  time.Time `json:"created"`
	Deadline time.Time `json:"deadline,omitzero"`
	// Now asks for the bytes to be removed as fast as possible.
	Now      bool      `json:"now,omitempty"`
	Hidden   time.Time `json:"hidden,omitzero"`
	Finished time.Time `json:"finished,omitzero"`
	Error    string    `json:"error,omitempty"` // why it failed

	// Traces are the requested IDs for ByIDs, and otherwise the matches so far.
	Traces IDs   `json:"traces,omitzero"`
	Match  Match `json:"match"`
	Purge  Purge `json:"purge"`
	// Unreachable names the places that may hold the data and that Clew cannot change.
	Unreachable []string `json:"unreachable,omitempty"`
	// Belated marks a twin (see Follow) that was made after its deletion had finished. No receipt waits for it.
	Belated bool `json:"belated,omitempty"`
}

// Match is the progress and the result of matching.
type Match struct {
	// Traces counts the stored traces that were found. If Estimated is set, it is not exact.
	Traces    int  `json:"traces"`
	Estimated bool `json:"estimated,omitempty"`
	// Sample has the hexadecimal IDs of a few of them.
	Sample []string `json:"sample,omitempty"`
	// Periods enclose the spans of those traces, in order. There are none if their times are not known.
	Periods []Period `json:"periods,omitempty"`
	// Blocks, Spans and Bytes describe the blocks that the deletion of a tenant removes whole.
	Blocks int    `json:"blocks,omitempty"`
	Spans  uint64 `json:"spans,omitempty"`
	Bytes  uint64 `json:"bytes,omitempty"`
	// Rollups is the result for the spans that retention rules had already removed.
	Rollups RollupMatch `json:"rollups,omitzero"`
	// Notes are the results of the previews of a dry run.
	Notes []string `json:"notes,omitempty"`
	// SpansSearched of SpansToSearch is the progress.
	SpansSearched int64 `json:"spans_searched"`
	SpansToSearch int64 `json:"spans_to_search"`
	// WaitingFor names the sources that could not be searched yet.
	WaitingFor []string `json:"waiting_for,omitempty"`

	// Worker identifies the run of the matcher that may update the record. A new run replaces it.
	Worker ulid.ULID `json:"worker,omitzero"`
	// Searched identifies the blocks that need not be searched again.
	Searched IDs `json:"searched,omitzero"`
	// Complete means that all sources were searched.
	Complete bool `json:"complete,omitempty"`
	// Committing is set before a tombstone is first added. After that, the deletion cannot be canceled.
	Committing bool `json:"committing,omitempty"`
	// DocumentsDeleted means that the saved queries and stored rules of a deleted tenant are gone, so any that
	// exist were saved afterwards. Earlier releases do not set it, and leave that work to the purge.
	DocumentsDeleted bool `json:"documents_deleted,omitempty"`
}

// RollupMatch is what matching has found in the rollups of spans that retention rules had already removed.
type RollupMatch struct {
	// Changed means that the deletion removes or renames rows. Spans counts the spans in the selected rows of
	// operations, except for the redaction of all traces, which reads no rollups.
	Changed bool   `json:"changed,omitempty"`
	Spans   uint64 `json:"spans,omitempty"`
	// Undecided means that the rollups may count selected spans which cannot be recognized there.
	Undecided bool `json:"undecided,omitempty"`
}

// DeletesTenant reports whether the record asks for all data of the tenant to be deleted.
func (r *Record) DeletesTenant() bool { return r.Kind == All && r.Attribute == "" }

// Period is the time between two Unix nanoseconds. A To of 0 means no end.
type Period struct {
	From uint64 `json:"from"`
	To   uint64 `json:"to"`
}

// Extent returns periods that enclose all spans that the deletion has selected, or may have. The range of a query may
// also have had spans that had expired, and could not be searched.
func (r *Record) Extent() []Period {
	m := &r.Match
	unknown := len(m.Periods) == 0 && (m.Traces > 0 || r.Kind != ByQuery)
	switch {
	case unknown || r.Kind == All || r.Kind == ByQuery && r.StartedBefore != 0:
		return []Period{{}}
	case r.Kind == ByQuery && (m.Rollups.Changed || m.Rollups.Undecided):
		return append([]Period{{r.Start, r.End}}, m.Periods...)
	}
	return m.Periods
}

// Hide records that matching is over, and that the tombstone is in effect in every process.
func (r *Record) Hide(now time.Time) {
	r.leaveMatching(Purging)
	r.Hidden = now.UTC()
}

// Finish closes the record as done.
func (r *Record) Finish(now time.Time) { r.Close(Finished, now) }

// Close gives the record a final state.
func (r *Record) Close(final State, now time.Time) {
	r.leaveMatching(final)
	r.Finished = now.UTC()
}

func (r *Record) leaveMatching(next State) {
	r.State, r.Query = next, ""
	r.Match.Worker, r.Match.Searched, r.Match.WaitingFor = ulid.ULID{}, IDs{}, nil
}
