// Package corrections keeps what the edges of a block lack because of other blocks: traces that lie in several, and
// links. To find that takes most pages of a block, so the compactor has it done once, and not each querier after each
// start. docs/components/minutes.md says what the numbers are, and storage/FORMAT.md has the bytes.
//
// A name has a digest of all that its correction was made of. So one that is found is right, and none is ever changed.
package corrections

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"strconv"
	"strings"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/versions"
)

// Kind is what a correction is for.
type Kind string

// The kinds, as they stand in keys.
const (
	Split Kind = "split" // traces whose last fragment the block has
	Links Kind = "links" // calls that its links tell of
)

// Name is that of a correction.
type Name struct {
	Block  ulid.ULID
	Kind   Kind
	Digest uint64
}

// Prefix begins the keys of a tenant's corrections.
func Prefix(id tenant.ID) string { return string(id) + "/corrections/" }

// Key is where a correction lies in a store.
func (n Name) Key(id tenant.ID) string {
	return fmt.Sprintf("%s%s.%s.%016x", Prefix(id), n.Block, n.Kind, n.Digest)
}

const (
	// minRows is from how many spans on a block takes longer to read than to ask for its corrections.
	minRows = 100_000
	// minAge is when the hour of a span and the next one have been merged. Each merge changes the digests around it.
	minAge = 3 * time.Hour
)

// Due reports whether corrections of a block are worth making, and asking for.
func Due(e *manifest.Entry, now time.Time) bool {
	return e.Normal.Rows >= minRows && e.Normal.MinStart < uint64(max(now.Add(-minAge).UnixNano(), 0))
}

// Notes take corrections from who makes them. One goroutine at a time calls them.
type Notes interface {
	// Wants is told each correction that a block has at the moment, and reports whether it is to be made.
	Wants(e *manifest.Entry, n Name) bool
	Put(ctx context.Context, n Name, counts []byte) error
}

const (
	magic       = "CLEWCALL"
	headerBytes = 16 // magic, version u32, CRC u32 of the name and the counts
	// MaxBytes bounds the counts of a correction.
	MaxBytes = 16 << 20
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// checksum has the name too, so that an object is not taken for another.
func (n Name) checksum(counts []byte) uint32 {
	return crc32.Update(crc32.Checksum([]byte(strings.TrimPrefix(n.Key(""), Prefix(""))), castagnoli), castagnoli, counts)
}

// Put stores a correction.
func Put(ctx context.Context, store backend.Store, id tenant.ID, n Name, counts []byte) error {
	b := binary.LittleEndian.AppendUint32([]byte(magic), versions.Corrections)
	return store.Put(ctx, n.Key(id), append(binary.LittleEndian.AppendUint32(b, n.checksum(counts)), counts...))
}

// Read returns the counts of a correction, or backend.ErrNotFound.
func Read(ctx context.Context, store backend.Store, id tenant.ID, n Name) ([]byte, error) {
	b, _, err := store.Read(ctx, n.Key(id), "")
	if err != nil {
		return nil, err
	}
	if len(b) < headerBytes || string(b[:len(magic)]) != magic {
		return nil, errCorrupt
	}
	if v := binary.LittleEndian.Uint32(b[8:]); v != versions.Corrections {
		return nil, fmt.Errorf("of version %d: this release reads %d", v, versions.Corrections)
	}
	if binary.LittleEndian.Uint32(b[12:]) != n.checksum(b[headerBytes:]) {
		return nil, errCorrupt
	}
	return b[headerBytes:], nil
}

var errCorrupt = errors.New("corrupt")

// List returns the corrections that a store has of a tenant. Other keys are passed over.
func List(ctx context.Context, store backend.Store, id tenant.ID) (map[Name]bool, error) {
	all := map[Name]bool{}
	return all, store.List(ctx, Prefix(id), func(o backend.Object) error {
		if part := strings.Split(strings.TrimPrefix(o.Key, Prefix(id)), "."); len(part) == 3 {
			n := Name{Kind: Kind(part[1])}
			n.Block, _ = ulid.ParseStrict(part[0])
			if n.Digest, _ = strconv.ParseUint(part[2], 16, 64); n.Key(id) == o.Key {
				all[n] = true
			}
		}
		return nil
	})
}
