// Package peer is how an ingester is spoken to: by distributors, by other ingesters
// and by queriers. *ingester.Ingester is a Peer. So is what Dial returns for one in
// another process, which answers the same, only later, or not at all.
//
// The rules that make spans safe, and answers whole, are in docs/components/replication.md.
package peer

import (
	"context"
	"errors"
	"time"

	"github.com/clewtrace/clew/cluster/portion"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/tenant"
)

// Peer is an ingester. Methods are safe for concurrent use, and may be called again
// after an error, whatever became of the first call.
//
// An error that is not named here means that the outcome is not known: the ingester
// may be dead, or slow, or the network may have lost its answer.
type Peer interface {
	// Push gives a portion to one of its owners. Without an error it is fsynced in the
	// log of that owner; if Receipt.Builds, its spans can be found too, and will be in
	// one of the owner's blocks. The designated builder always builds. The bytes of p
	// are not kept.
	//
	// A *portion.Refusal means that the owner has not taken the portion and will not
	// take it now: nobody else is to build it instead.
	Push(ctx context.Context, p *portion.Portion) (portion.Receipt, error)
	// Promote makes an owner that has logged a portion build it. It returns as Push of
	// a builder does, ErrUnknown if the owner does not have the portion, or a
	// *portion.Refusal if it builds too much for others already.
	Promote(ctx context.Context, id portion.ID) (portion.Receipt, error)
	// Abort says that portions were given up: no client was told that they are safe, and
	// none will be. Owners that do not build them may forget them.
	Abort(ctx context.Context, of []portion.Set) error
	// Holds asks what the ingester knows of portions. The answer has a Held for each Set.
	Holds(ctx context.Context, ask []portion.Set) ([]Held, error)
	// Cut asks for portions to be in blocks soon. An ingester that only keeps them asks their
	// other owners whether they are flushed already, and records that before it answers.
	Cut(ctx context.Context, ask []portion.Set) error
	Source
}

// Source is what queries ask of an ingester.
type Source interface {
	// Recent returns what the ingester has of a tenant that is in no block of a version
	// of the list. Sources are to be released; until then they answer as Sources in
	// memory do, as long as ctx has not ended.
	Recent(ctx context.Context, ask *RecentRequest) (*Recent, error)
}

// ErrUnknown reports a portion that an ingester does not have.
var ErrUnknown = errors.New("the ingester does not have this portion")

// Held says what an ingester knows of the portions of a Set. What is in none of the
// three is not there.
type Held struct {
	// Building are portions that it builds, or has built into a block that is in no list
	// yet: it goes on until they are covered.
	Building block.Intervals
	// Logged are portions that it only keeps.
	Logged block.Intervals
	// Covered are flushed portions. A query must plan with at least version Version of the
	// tenant's manifest to do without them. Version is 0 if the manifest was deleted since; then
	// they are in Building too, for releases that ignore Covered without a version.
	Covered block.Intervals
	Version uint64
}

// RecentRequest is what Recent is asked for.
type RecentRequest struct {
	Tenant tenant.ID
	// Version is that of the tenant's list of blocks that the query is planned with. It
	// was read before any ingester was asked.
	Version uint64
	// Asked are all ingesters that take part in the answer. An owner that only keeps a
	// portion is silent about it if these prove that another one serves it.
	Asked []portion.Identity
	// Since is how long ago the first of them was asked. What an ingester has heard from
	// another one before that was true when that one was asked.
	Since time.Duration
}

// Recent is an ingester's answer.
type Recent struct {
	// Recent has the sources. What it names as failed may be missing: then the answer of
	// this ingester is not whole.
	storage.Recent
	// Newer, if it is not 0, is the version of the list that the query must be planned
	// with at least: the ingester has dropped spans that are in blocks of it. Nothing
	// else is set.
	Newer uint64
	// Owners are the other owners of portions that it holds. They must be asked too.
	Owners []portion.Identity
	// Roster is the version of the roster that the ingester knows.
	Roster uint64
}

// Member is an ingester that the ring knows.
type Member struct {
	portion.Identity
	Zone  string // what fails together with it; empty: itself alone
	Alive bool
	// Active is one that takes spans, as far as it has said.
	Active bool
	// Leaving is one that takes no new spans, and may soon be gone.
	Leaving bool
}

// Directory knows the ingesters of the ring, and how to reach them. Methods are safe for
// concurrent use, and quick: they do not wait for anybody.
type Directory interface {
	// Members returns all that the ring knows, the dead ones too. Do not write.
	Members() []Member
	// Peer returns the ingester with that name; whether it still has the incarnation, its
	// answers tell. An error says why it cannot be reached at all.
	Peer(id portion.Identity) (Peer, error)
}
