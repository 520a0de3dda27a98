package peer

import (
	"context"
	"errors"
	"time"

	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/tenant"
)

// Peer is an ingester. Its methods are safe for concurrent use, and may be retried after an error,
// whatever the outcome of the first call.
//
// An error that is not documented here means that the outcome is unknown. The ingester may be dead or
// slow, or the network may have lost its response.
type Peer interface {
	// Push sends a portion to one of its owners. A nil error means that the portion is fsynced in that
	// owner's WAL. If Receipt.Builds is set, its spans are also queryable and will be in one of the
	// owner's blocks. The designated builder always builds. Push does not retain the bytes of p.
	//
	// A *portion.Refusal means that the owner has not accepted the portion and will not accept it now. No
	// other owner should be promoted to build it.
	Push(ctx context.Context, p *portion.Portion) (portion.Receipt, error)
	// Promote makes an owner that has a portion in its WAL build it. The result is the same as for a Push
	// to the builder. The error is ErrUnknown if the owner does not have the portion, or a
	// *portion.Refusal if it already builds too much for other ingesters.
	Promote(ctx context.Context, id portion.ID) (portion.Receipt, error)
	// Abort reports that portions were abandoned, so they were not and will not be acknowledged. Owners
	// that do not build them may drop them.
	Abort(ctx context.Context, of []portion.Set) error
	// Holds asks for the state of some portions on the ingester. The result has one Held for each Set.
	Holds(ctx context.Context, ask []portion.Set) ([]Held, error)
	// Cut asks the ingester to put some portions into blocks soon. An ingester that only keeps them asks
	// their other owners whether they are already flushed, and records that before it responds.
	Cut(ctx context.Context, ask []portion.Set) error
	Source
}

// Source is the part of an ingester that queries use.
type Source interface {
	// Recent returns the ingester's spans of a tenant that are in no block of the given manifest version.
	// The caller must release the sources. Until then, and while ctx has not ended, they behave like
	// in-memory sources.
	Recent(ctx context.Context, ask *RecentRequest) (*Recent, error)
}

// ErrUnknown reports a portion that an ingester does not have.
var ErrUnknown = errors.New("the ingester does not have this portion")

// Held describes the state of a Set's portions on an ingester. The ingester does not have portions that
// are in none of the three lists.
type Held struct {
	// Building lists the portions that the ingester is building, or has built into a block that is not in
	// the manifest yet. It keeps working on them until they are covered.
	Building block.Intervals
	// Logged lists the portions that the ingester only keeps in its WAL.
	Logged block.Intervals
	// Covered are flushed portions. A query must plan with at least version Version of the
	// tenant's manifest to do without them. Version is 0 if the manifest was deleted since.
	Covered block.Intervals
	Version uint64
}

// RecentRequest is the argument of Recent.
type RecentRequest struct {
	Tenant tenant.ID
	// Version is the version of the tenant's manifest that the query was planned with. It was read before
	// any ingester was asked.
	Version uint64
	// Asked lists all ingesters that the query asks. A follower omits a portion if this list proves that
	// another owner serves it.
	Asked []portion.Identity
	// Since is how long ago the query asked its first ingester. Anything that one ingester learned from
	// another before that time was true when the other was asked.
	Since time.Duration
}

// Recent is an ingester's answer.
type Recent struct {
	// Recent holds the sources. If it lists failures, this ingester's response may be incomplete.
	storage.Recent
	// Newer, if it is not 0, is the minimum manifest version that the query must be planned with. The
	// ingester has dropped spans that are in blocks of that version. No other field is set.
	Newer uint64
	// Owners lists the other owners of the portions that the ingester holds. The query must ask them too.
	Owners []portion.Identity
	// Roster is the version of the roster that the ingester knows.
	Roster uint64
}

// Member is an ingester that the ring knows.
type Member struct {
	portion.Identity
	Zone  string // its failure domain; empty means a zone of its own
	Alive bool
	// Active is set if the ingester has announced that it accepts spans.
	Active bool
	// Leaving is set if the ingester accepts no new spans and may soon be gone.
	Leaving bool
}

// Directory lists the ingesters of the ring and connects to them. Its methods are safe for concurrent use
// and do not block.
type Directory interface {
	// Members returns all ingesters in the ring, including dead ones. The caller must not modify the
	// result.
	Members() []Member
	// Peer returns the ingester with the given name. Only its responses show whether it still has the
	// given incarnation. An error means that it cannot be reached at all.
	Peer(id portion.Identity) (Peer, error)
}
