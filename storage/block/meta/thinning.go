package meta

import (
	"time"

	"github.com/oklog/ulid/v2"
)

// WholeShare is the share of all traces. Shares are in millionths.
const WholeShare = 1_000_000

// Thinning records what retention rules have decided for a block. It is immutable.
type Thinning struct {
	// Share is the probability, in millionths, with which the block's traces were kept. Weight is the
	// number of traces that each of them stands for.
	Share  uint32 `json:"share"`
	Weight uint32 `json:"weight"`
	// Policy is a checksum of the rules by which the traces were judged.
	Policy uint32 `json:"policy,omitempty"`
	// At is the longest retention of a rule that had ended then. Until is the age at which the next trace
	// ends or gets another weight, or 0 if none ever does.
	At    time.Duration `json:"at,omitempty"`
	Until time.Duration `json:"until,omitempty"`
	// Waiting marks a block of traces that wait for their parts in other blocks.
	Waiting bool `json:"waiting,omitempty"`
	// Kept says in which proportions the rules keep the block's traces. The numbers may be those of all
	// outputs of a merge together.
	Kept []Kept `json:"kept,omitempty"`
}

// Kept counts what one rule keeps.
type Kept struct {
	Rule   uint32 `json:"rule"` // a checksum of the rule, or 0 for traces that match none
	Traces uint64 `json:"traces"`
	Spans  uint64 `json:"spans"`
}

// Origin is what a rebuild of the manifest must know of a block that was rewritten or imported.
type Origin struct {
	// Stored is when the block's newest data was stored, in Unix nanoseconds.
	Stored int64 `json:"stored"`
	// Job is the same in all outputs of one thinning, or of one merge of blocks without rows. It is zero
	// for other merges, whose outputs may be in a manifest beside their inputs without harm.
	Job ulid.ULID `json:"job,omitzero"`
	// JobRows is the number of rows in the other outputs of a thinning. Only its output without rows has it,
	// and not if a release up to 0.6.0 wrote that.
	JobRows *uint64 `json:"job_rows,omitempty"`
	// Ancestors are the blocks that those of the Lineage have replaced, directly or not. The list may be
	// incomplete.
	Ancestors Ancestors `json:"ancestors,omitempty"`
}
