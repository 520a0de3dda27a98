package deletion

import (
	"context"
	"fmt"
	"slices"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/tenant"
)

// Step is a step of removing the bytes. docs/components/deletion.md describes them.
type Step string

// Hiding is not a step of a round. The querier that has added a tombstone runs it once, for the answers that
// processes give from their memory. It waits for no process, so the step Flushing must do the same work.
const Hiding Step = "hiding"

// The steps of a round, in order.
const (
	Flushing  Step = "flushing ingesters"
	Rewriting Step = "rewriting blocks"
	Indexing  Step = "rebuilding indexes"
	Draining  Step = "waiting for running queries"
	Erasing   Step = "erasing"
	Checking  Step = "checking for late spans"
)

// Purge is the progress of removing the bytes. Only the tenant's compactor changes it.
type Purge struct {
	// Step is empty while no round runs. Late spans start another round, also after the record is finished.
	Step Step `json:"step,omitempty"`
	// Round names the current round. A Place that works in the background keeps its progress under this name.
	Round      string   `json:"round,omitempty"`
	WaitingFor []string `json:"waiting_for,omitempty"`
	// Blocks counts the blocks in which the data was found, and Spans the spans of deleted traces in them.
	// LateSpans are those of Spans that were found after the record was finished.
	Blocks    int    `json:"blocks,omitempty"`
	Spans     uint64 `json:"spans,omitempty"`
	LateSpans uint64 `json:"late_spans,omitempty"`
	// LastBlock is the block that was counted last, so that a retry does not count it again.
	LastBlock ulid.ULID `json:"last_block,omitzero"`
	// Erased is the value of Blocks that the last complete round has covered.
	Erased int `json:"erased,omitempty"`
	// Notes describe other data that the deletion had to remove.
	Notes []string `json:"notes,omitempty"`
}

// NeedsPurge reports whether bytes remain to be removed.
func (r *Record) NeedsPurge() bool {
	return r.State == Purging || r.State == Finished && r.Purge.Erased < r.Purge.Blocks
}

// Place removes what a deletion covers from one place outside the blocks. It is called about once a second
// until it is done, and again for each later round and after a crash, so it must be idempotent. It should
// return within a few seconds, and must not modify r. waitingFor and err appear in the receipt, so they
// must not quote the data.
//
// For the step Erasing, the blocks are already rewritten, and all queries that could see the data have ended.
type Place func(ctx context.Context, id tenant.ID, r *Record) (done bool, waitingFor string, err error)

// Places is a list of places. The zero value is empty. Add must not be called once Purge may be.
type Places struct {
	names  []string
	places []Place
}

// Add adds a place. name, such as "archive", appears in receipts.
func (p *Places) Add(name string, place Place) {
	p.names, p.places = append(p.names, name), append(p.places, place)
}

// Purge calls every place for every record, and returns what they wait for. A place that fails does not keep
// the others from being called.
func (p *Places) Purge(ctx context.Context, id tenant.ID, records []*Record) (waitingFor []string) {
	for i, place := range p.places {
		for _, r := range records {
			done, reason, err := place(ctx, id, r)
			if err != nil {
				reason = err.Error()
			} else if done {
				continue
			} else if reason == "" {
				reason = "not done yet"
			}
			if line := fmt.Sprintf("%s: %s", p.names[i], reason); !slices.Contains(waitingFor, line) {
				waitingFor = append(waitingFor, line)
			}
			break
		}
	}
	return waitingFor
}
