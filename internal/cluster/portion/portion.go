// Package portion defines the unit of the write path: the traces of one push that have the same ordered
// list of owners. Distributors send portions, and ingesters store them in the WAL.
// internal/cluster/peer/doc.go explains why portions are indivisible and numbered.
package portion

import (
	"fmt"
	"time"
	"uuid"

	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/tenant"
)

// Identity is one incarnation of an ingester's data directory: the name
// survives a lost disk, the incarnation does not.
type Identity struct {
	Name        string
	Incarnation uuid.UUID
}

// String is the name and the beginning of the incarnation.
func (i Identity) String() string { return i.Name + "/" + i.Incarnation.String()[:8] }

// Stream is the scope of sequence numbers: one tenant, one run of a distributor and one designated
// builder.
type Stream struct {
	Tenant  tenant.ID
	Boot    uuid.UUID // random per start of the distributor
	Builder Identity  // owner 0
}

// Portion is immutable once pushed; nobody writes to its slices afterwards.
type Portion struct {
	Stream Stream
	// Seq counts from 1 within the stream; a number is never used for other
	// bytes or other owners.
	Seq uint64
	// Owners are the other ingesters that get the portion, in rank order, each in
	// another zone; empty at replication factor 1.
	Owners []Identity
	// Spans is the number of spans in the payload.
	Spans int
	// Payload is OTLP TracesData compressed as one s2 block.
	Payload []byte
	// RawSize is the size of the payload once decompressed, in bytes.
	RawSize int
	// Raw is the decompressed payload if the sender is in the same process and has it, and otherwise nil.
	// It is never sent or written to the WAL.
	Raw []byte
	// ReceivedUnixNano is the arrival time by the distributor's clock. It distinguishes late spans from
	// clock skew. No safety rule depends on it.
	ReceivedUnixNano uint64
}

// Receipt is an ingester's response to a push.
type Receipt struct {
	// Builds is true if the ingester builds the portion, which means that its spans are queryable.
	Builds bool
	// Rejected counts the spans that could not be decoded, by reason. They are in the WAL but will not
	// reach a block. The other spans are safe.
	Rejected map[string]int
}

// Refusal is an error that is safe to retry, because no part of the push was acknowledged. RetryAfter is a
// hint.
type Refusal struct {
	Reason     string // a metric label: live_bytes, log_bytes, disk_full, starting, stopping, owners, quorum
	Detail     string // what is full, how much of what limit, and which key changes it
	RetryAfter time.Duration
}

func (r *Refusal) Error() string {
	return fmt.Sprintf("refused (%s): %s; retry after %s", r.Reason, r.Detail, r.RetryAfter)
}

// ID identifies a portion permanently.
type ID struct {
	Stream
	Seq uint64
}

// ID returns the ID of p.
func (p *Portion) ID() ID { return ID{p.Stream, p.Seq} }

// Set is a set of portions of one stream.
type Set struct {
	Stream
	Seqs block.Intervals
}

// Coverage returns the stream's identity as manifests store it, with empty Intervals.
func (s Stream) Coverage() block.Coverage {
	return block.Coverage{Boot: s.Boot, Builder: s.Builder.Name, Incarnation: s.Builder.Incarnation}
}

// Covered returns the portions of a tenant that a coverage entry of a manifest covers.
func Covered(id tenant.ID, c *block.Coverage) Set {
	return Set{Stream{Tenant: id, Boot: c.Boot, Builder: Identity{Name: c.Builder, Incarnation: c.Incarnation}}, c.Intervals}
}
