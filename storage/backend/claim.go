package backend

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"time"
)

// ClaimKey is the object that holds the Identity of a store.
const ClaimKey = "clew.json"

// Formats of the identity. Releases that know only the first one refuse a store with the second,
// which is what they must do while a copy is unfinished.
const (
	claimFormat   = 1
	copyingFormat = 2
)

// Identity says which store this is, and which cluster owns it. It is stored with the data, so
// it stays the same when the store gets another address.
type Identity struct {
	Cluster string    `json:"cluster"`
	Format  int       `json:"format"`
	Created time.Time `json:"created"`
	// ID is random. The first releases wrote none: use StoreID.
	ID string `json:"id,omitempty"`
	// Copies counts the copies that were started from this store.
	Copies uint64 `json:"copies,omitempty"`
	// CopiedFrom lists the stores whose data was copied into this one, the latest last.
	CopiedFrom []Origin `json:"copied_from,omitempty"`
}

// Origin is the source of a copy, as it was when it was copied.
type Origin struct {
	ID      string `json:"id"`
	Cluster string `json:"cluster"`
	// Copy is the value of Copies that the copy set in a bucket; 0 if the source was a folder.
	Copy uint64 `json:"copy,omitempty"`
	// Digest is Contents.Digest of the source; empty while the copy is unfinished.
	Digest string `json:"digest,omitempty"`
	// Partial means that a merge has left out some of the source's data.
	Partial bool `json:"partial,omitempty"`
}

// NewIdentity returns the identity for a new store of a cluster.
func NewIdentity(cluster string) *Identity {
	var id [8]byte
	_, _ = rand.Read(id[:]) // never fails
	return &Identity{Cluster: cluster, Format: claimFormat, Created: time.Now().UTC().Truncate(time.Second), ID: fmt.Sprintf("store-%x", id)}
}

// StoreID returns the ID of the store. For a store without one it is derived from the other fields.
func (id *Identity) StoreID() string {
	if id.ID != "" {
		return id.ID
	}
	sum := sha256.Sum256(fmt.Appendf(nil, "%d %s", id.Created.Unix(), id.Cluster))
	return fmt.Sprintf("store-%x", sum[:8])
}

// Copying reports whether the store is the destination of an unfinished copy.
func (id *Identity) Copying() bool { return id.Format == copyingFormat }

// SetCopying marks the store as the destination of an unfinished copy, or removes the mark.
func (id *Identity) SetCopying(copying bool) {
	if id.Format = claimFormat; copying {
		id.Format = copyingFormat
	}
}

// Origin returns the record of a copy from the given store, or nil.
func (id *Identity) Origin(storeID string) *Origin {
	for i := range id.CopiedFrom {
		if id.CopiedFrom[i].ID == storeID {
			return &id.CopiedFrom[i]
		}
	}
	return nil
}

var (
	// ErrClaimed reports a store that belongs to another cluster.
	ErrClaimed = errors.New("the store belongs to another cluster")
	// ErrUnfinishedCopy reports a store that has only a part of its data.
	ErrUnfinishedCopy = errors.New("the copy into this store is not finished")

	// errDamagedClaim keeps a flipped bit from giving the store to another cluster.
	errDamagedClaim = errors.New("it is damaged")
)

// Finished returns ErrUnfinishedCopy, with the remedy, if a copy into s was interrupted.
func (id *Identity) Finished(s Store) error {
	if !id.Copying() {
		return nil
	}
	return fmt.Errorf("%w (%s in %s): run the same `clew store copy` again, which resumes it", ErrUnfinishedCopy, ClaimKey, s)
}

// Allows returns an error with the remedy unless the cluster may use s, whose identity is id.
func (id *Identity) Allows(s Store, cluster string) error {
	if err := id.Finished(s); err != nil || id.Cluster == cluster {
		return err
	}
	other := "a storage.prefix"
	if s.Local() {
		other = "a data directory"
	}
	return fmt.Errorf("%w: %s belongs to cluster %q, not to %q. If this process is part of that cluster, set storage.cluster_id to %q; otherwise give it %s of its own, where it starts without this data", ErrClaimed, s, id.Cluster, cluster, id.Cluster, other)
}

// Claim gives a store without an identity the one that is proposed, and returns the identity that
// the store has afterwards. It fails if another cluster owns the store: two clusters in one store
// would delete each other's blocks.
func Claim(ctx context.Context, s Store, proposed *Identity) (*Identity, error) {
	for attempt := 0; ; attempt++ {
		id, _, err := ReadIdentity(ctx, s)
		if err != nil {
			return nil, err
		}
		if id != nil {
			return id, id.Allows(s, proposed.Cluster)
		}
		// After an error this process, or another one, may have written it.
		if err := WriteIdentity(ctx, s, proposed, ""); err == nil || attempt == 3 {
			return proposed, err
		}
	}
}

// WriteIdentity replaces the identity that has the tag old; the zero Tag stands for none.
func WriteIdentity(ctx context.Context, s Store, id *Identity, old Tag) error {
	raw, err := json.Marshal(id)
	if err != nil {
		return err
	}
	if _, err = s.Swap(ctx, ClaimKey, Seal(raw), old); errors.Is(err, ErrNoConditions) {
		return s.Put(ctx, ClaimKey, Seal(raw))
	}
	return err
}

// ReadIdentity returns the identity of a store, or nil if it has none.
func ReadIdentity(ctx context.Context, s Store) (*Identity, Tag, error) {
	raw, tag, err := s.Read(ctx, ClaimKey, "")
	if errors.Is(err, ErrNotFound) {
		return nil, "", nil
	}
	if err != nil {
		return nil, "", err
	}
	id := new(Identity)
	if err = json.Unmarshal(raw, id); err == nil && id.Format <= copyingFormat && !intact(raw) {
		err = errDamagedClaim
	}
	if err != nil {
		return nil, "", fmt.Errorf("%s in %s: %w: restore it, or delete it if the store is this cluster's", ClaimKey, s, err)
	}
	if id.Format > copyingFormat {
		return nil, "", fmt.Errorf("%s in %s has format %d, and this version knows %d: use a newer clew", ClaimKey, s, id.Format, copyingFormat)
	}
	return id, tag, nil
}

// Cluster returns the cluster that owns the store, or "" if none does.
func Cluster(ctx context.Context, s Store) (string, error) {
	id, _, err := ReadIdentity(ctx, s)
	if id == nil {
		return "", err
	}
	return id.Cluster, nil
}

// intact reports whether the object is as it was written. The first ones have no checksum.
func intact(raw []byte) bool {
	var id Identity
	return Sealed(raw) || KnowsAllFields(&id, raw) && id.Cluster != "" && id.Format == claimFormat
}
