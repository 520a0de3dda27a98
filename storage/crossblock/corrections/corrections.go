// Package corrections stores cross-block edge deltas. A delta, or correction, adjusts a block's service
// graph edges for calls that depend on other blocks: calls in split traces, and calls known from span
// links. Computing one reads most of a block, so the compactor does it once, instead of every querier
// after every restart. querier/rollup/doc.go explains the counts, and storage/FORMAT.md describes the
// format.
//
// The name of a correction contains a digest of all its inputs. A stored correction therefore never goes
// stale and is never modified. The summaries of blocks are stored in the same way; see summaries.go.
package corrections

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"strconv"
	"strings"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/versions"
)

// Kind is the type of calls that a correction covers.
type Kind string

// The kinds, as they appear in object keys. The number is the version of the format.
const (
	Split Kind = "split2" // traces whose last fragment is in the block
	Links Kind = "links2" // calls known from the block's span links
	// Duplicates is the only kind that corrects operations: it subtracts the spans that earlier blocks have too.
	Duplicates Kind = "copies2"
)

// CopiesRule is added to the digests of the kinds that depend on which spans are copies. Releases up to 0.6.0 took
// only equal spans for copies, and added nothing.
const CopiesRule = 1

// Name identifies a correction.
type Name struct {
	Block  ulid.ULID
	Kind   Kind
	Digest uint64
}

// Prefix returns the key prefix of a tenant's corrections.
func Prefix(id tenant.ID) string { return string(id) + "/corrections/" }

// Key returns the object key of a correction.
func (n Name) Key(id tenant.ID) string {
	return fmt.Sprintf("%s%s.%s.%016x", Prefix(id), n.Block, n.Kind, n.Digest)
}

// Sink receives corrections from the code that computes them. Its methods are not called concurrently.
type Sink interface {
	// Blocks returns the blocks whose corrections are wanted, or nil for all. Only a tenant with a segmented
	// trace index may name some, and the work then does not depend on its other blocks.
	Blocks() []ulid.ULID
	// Kind returns the only kind that matters, or "" if all do. Others may be offered too. A kind of days stands for
	// all of them. They need no index, so any tenant may name blocks for them.
	Kind() Kind
	// Wants is called for each correction that a block currently has, and reports whether to compute it.
	Wants(e *manifest.Entry, n Name) bool
	Put(ctx context.Context, n Name, counts []byte) error
}

const (
	magic       = "CLEWCALL"
	headerBytes = 16 // magic, version u32, CRC u32 of the name and the counts
	// MaxBytes is the maximum size of a correction's counts.
	MaxBytes = 16 << 20
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// checksum also covers the name, so that one object cannot be mistaken for another.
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

// List returns the names of a tenant's stored corrections. It ignores other keys.
func List(ctx context.Context, store backend.Store, id tenant.ID) (map[Name]bool, error) {
	all := map[Name]bool{}
	return all, Each(ctx, store, id, func(n Name, _ bool) { all[n] = true })
}

// Each calls yield for each stored correction of a tenant. empty is true if it has no counts.
func Each(ctx context.Context, store backend.Store, id tenant.ID, yield func(n Name, empty bool)) error {
	return each(ctx, store, id, "", yield)
}

// OfBlock returns the names of a block's stored corrections.
func OfBlock(ctx context.Context, store backend.Store, id tenant.ID, block ulid.ULID) (names []Name, err error) {
	err = each(ctx, store, id, block.String()+".", func(n Name, _ bool) { names = append(names, n) })
	return names, err
}

func each(ctx context.Context, store backend.Store, id tenant.ID, prefix string, yield func(n Name, empty bool)) error {
	return store.List(ctx, Prefix(id)+prefix, func(o backend.Object) error {
		if part := strings.Split(strings.TrimPrefix(o.Key, Prefix(id)), "."); len(part) == 3 {
			n := Name{Kind: Kind(part[1])}
			n.Block, _ = ulid.ParseStrict(part[0])
			if n.Digest, _ = strconv.ParseUint(part[2], 16, 64); n.Key(id) == o.Key {
				yield(n, o.Size <= headerBytes)
			}
		}
		return nil
	})
}
