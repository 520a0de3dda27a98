// Package errorcount counts exceptions and failed spans by their errorkind.Kind.
//
//	batches ─► Builder ─► List, one for each block ─► Table, one for each request ─► Answer
//	   │          ▲
//	   └─► Summarizer ─► summary, which the compactor stores
//
// A List has the time and the kind of each error, and does not depend on the time range of a request. The
// querier caches it, so the messages and stack traces of a block are read once. A Table takes no more memory
// for more errors. Counts by minute would be smaller than a List, but the steps of a request can begin at any time.
//
// A Table has a limited number of places for groups, and gives them to the kinds that come first. It also makes a
// Tally, which counts all kinds in a range of keys. If the places did not suffice, the caller asks for the tallies of
// the other ranges, passes all to a Ranking, and asks once more with places reserved for the largest groups.
//
// # Errors
//
// The Errors page groups errors by their type, message, stack trace and peer. internal/engine/errorcount reads these from the
// spans, in one pass with failed probes. The querier caches one list of errors for each block, which serves any time
// range and step.
//
// The compactor stores a summary of each large block, which gives the same list without a scan. A block is still
// scanned in these cases:
//
//   - The request tests a field that the summary lacks. The summary has the service, namespace, version, environment,
//     operation, span kind and peer.
//   - The time range ends before the block's last selected error, because the summary has only the newest examples.
//   - The summary's example has a logged exception, and another error of its kind has none.
//   - The user is namespace-restricted, the query names several tenants, or the query is sharded without a lead.
//
// Counting looks at single spans, and at the refused request above an INTERNAL one. The frontend finds propagated
// errors afterwards, in a sample of whole traces. Answer.Blocks lets it take that from few blocks of a bucket.
package errorcount

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/tenant"
)

// Source counts the errors of a tenant. Queriers and their clients implement it.
type Source interface {
	CountErrors(context.Context, tenant.ID, *Request) (*Answer, error)
}

// Ask asks q, which must be a Source.
func Ask(ctx context.Context, q any, id tenant.ID, r *Request) (*Answer, error) {
	if s, ok := q.(Source); ok {
		return s.CountErrors(ctx, id, r)
	}
	return nil, fmt.Errorf("bug: %T cannot count errors", q)
}

// Request asks for the errors of the spans that start in [Start, End), in Unix nanoseconds. Processes exchange
// it and the Answer by the names of their fields.
type Request struct {
	// Where is a TraceQL condition on single spans. Each span that it selects counts with its exceptions, or
	// else as one failure.
	Where string
	// Hint, if not empty, has operands of the outer && of Where that only save work. A querier may ignore them.
	Hint string `cbor:",omitempty"`
	// Apart, if not empty, is a condition whose negation is an operand of the outer && of Where. The caller will next
	// ask with the condition in that place. A querier that scans spans may cache those errors too.
	Apart      string `cbor:",omitempty"`
	Start, End uint64
	// Counted, if not nil, is a range whose errors the caller has just counted without a Hint. It only saves work.
	Counted *storage.TimeRange `cbor:",omitempty"`
	// Refusals selects the refused spans. Without it, errorkind.Refused does. The errors of the inner spans below them count
	// only with OfRefusals, which leaves out all spans that are neither. See errorkind.IsInner.
	Refusals   string `cbor:",omitempty"`
	OfRefusals bool   `cbor:",omitempty"`
	// Step is the interval between the points of a group.
	Step time.Duration
	// Stacks asks for the stack traces of examples.
	Stacks bool
	// Groups limits the groups, and Messages those that differ only in their messages and peers.
	Groups, Messages int
	// Reserved has the sorted IDs of groups that get a place whenever their errors come. Such a mixed group takes all
	// messages of its family that are not reserved.
	Reserved []string `cbor:",omitempty"`
	// Tally, if not nil, asks for Answer.Tally.
	Tally *TallyRequest `cbor:",omitempty"`
	// BlocksBelow asks for Answer.Blocks, if they lie in a bucket and have fewer spans than this together.
	BlocksBelow int64 `cbor:",omitempty"`
	// Listed limits the groups of the answer. If Group is not empty, only the group with that ID is listed.
	Listed int
	Group  string
	// If Known is not empty, the answer has Last instead of groups. Known has the IDs of an earlier answer.
	Known []string
	// Except has spans that the caller counts itself. If there are any, the answer is left unmerged, so that the
	// caller can pass Answer.Parts to Merge together with its own.
	Except SpanSet `cbor:",omitempty"`
}

// Limits of a Request.
const (
	MaxPoints = 60
	MaxGroups = 3000
)

// Check returns an error if the request is outside the limits.
func (r *Request) Check() error {
	switch {
	case r.End <= r.Start:
		return &traceql.RequestError{Field: "end", Reason: "must be after start"}
	case len(r.Known) == 0 && (r.Step <= 0 || (r.End-r.Start-1)/uint64(r.Step) >= MaxPoints):
		return &traceql.RequestError{Field: "step", Reason: "gives too many points"}
	case max(r.Groups, len(r.Known), len(r.Reserved)) > MaxGroups || r.Listed < 0:
		return &traceql.RequestError{Field: "groups", Reason: "is out of range"}
	case r.Tally != nil && (r.Tally.Most < 1 || r.Tally.Most > MaxTallied):
		return &traceql.RequestError{Field: "tally", Reason: "is out of range"}
	}
	return nil
}

func (r *Request) reserves(id string) bool {
	_, found := slices.BinarySearch(r.Reserved, id)
	return found
}

// points returns the number of points of a group. A request with Known has none.
func (r *Request) points() int {
	if len(r.Known) > 0 {
		return 0
	}
	return int((r.End-r.Start-1)/uint64(r.Step) + 1)
}

// Answer has the errors that a Request asks for. Times are Unix milliseconds.
type Answer struct {
	// Groups is sorted by descending frequency. Unlisted counts those beyond Request.Listed.
	Groups   []*Group
	Unlisted int
	// Known has the IDs of all groups, listed or not, and Oldest is the time of their earliest error.
	Known  []string
	Oldest int64
	// Last has the time of the latest error of those groups of Request.Known that occur.
	Last map[string]int64

	// Spans counts the spans with errors, and Extra is what their weights add to that.
	Spans int
	Extra float64
	// Ungrouped counts the errors that are in no group because of Request.Groups.
	Ungrouped int
	// LackedPlaces is set if there are such errors, or a mixed group.
	LackedPlaces bool `cbor:",omitempty"`
	// Tally is nil unless the request has asked for it.
	Tally *Tally `cbor:",omitempty"`
	// Blocks says where the errors are, for a caller that will read a sample of their traces. It may lack any block.
	Blocks []BlockErrors `cbor:",omitempty"`
	// Stopped names the limit that ended the counting, if any. Errors before CountedFrom are then missing.
	Stopped     string
	CountedFrom int64

	// Grouping is the errorkind.Grouping of the querier, or MixedGroupings. IDs of two answers can be compared only
	// if they have the same.
	Grouping int `cbor:",omitempty"`

	// Part replaces Groups, Unlisted, Known and Oldest in the answer of a shard.
	Part *Part `cbor:",omitempty"`

	// Shards has the answers of several shards to a request with Except. The other fields are then empty, apart from
	// Completeness. Only frontends set it.
	Shards []*Answer `cbor:"-"`

	Completeness traceql.Completeness
}

// Parts returns the shards of an answer to a request with Except.
func (a *Answer) Parts() []*Answer {
	if a.Shards == nil {
		return []*Answer{a}
	}
	return a.Shards
}

// MixedGroupings is the Grouping of an answer whose shards differ in theirs, as during a rolling update.
const MixedGroupings = -1

// Within returns the time range of the request.
func (r *Request) Within() storage.TimeRange { return storage.TimeRange{Start: r.Start, End: r.End} }
