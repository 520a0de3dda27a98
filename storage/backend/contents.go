package backend

import (
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"

	"github.com/clewtrace/clew/storage/tenant"
)

// ProbePrefix starts the keys of the objects with which a process tests a bucket at its start.
const ProbePrefix = "clew-probe-"

// RosterKey is the object that lists the ingesters of a cluster.
const RosterKey = "roster.json"

// Class is the part that an object plays in a store. storage/FORMAT.md lists the keys.
type Class int

// Classes of objects.
const (
	Foreign     Class = iota // not Clew's, or in another store under a longer prefix
	Own                      // describes this store only: its identity, its clock, probes
	Roster                   // the ingesters of the cluster
	TenantNames              // tenants.json
	Block                    // an object of a block
	Manifest                 // a root or a chunk
	Index                    // derived from blocks; the compactor makes it again
	State                    // limits, saved queries, rules, remote write, deletions, quarantined portions
	Archive                  // an archived trace, or the index of the archive
)

// IsTenantData reports whether objects of the class belong to a tenant.
func (c Class) IsTenantData() bool { return c >= Block }

// Classify returns the class of a key, and whether the object can change under that key.
func Classify(key string) (class Class, mutable bool) {
	path := strings.Split(key, "/")
	if len(path) == 1 {
		switch {
		case key == ClaimKey, strings.HasPrefix(key, "~"), strings.HasPrefix(key, ProbePrefix):
			return Own, true
		case key == RosterKey, key == "roster-copy.json":
			return Roster, true
		case key == "tenants.json":
			return TenantNames, true
		}
		return Foreign, true
	}
	if _, err := tenant.ParseStored(path[0]); err != nil {
		return Foreign, true
	}
	switch kind, depth := path[1], len(path); {
	case kind == "blocks" && depth == 4:
		return Block, false
	case kind == "manifest" && depth == 3:
		return Manifest, path[2] == "root"
	case kind == "traces" && depth == 3, kind == "corrections" && depth == 3:
		return Index, strings.HasSuffix(path[2], "root") || strings.HasPrefix(path[2], "copies.")
	case kind == "copies" && depth == 2:
		return Index, true
	case kind == "deletions" && depth >= 3:
		return State, path[2] != "ids"
	case kind == "archive" && depth == 3:
		return Archive, path[2] == "index"
	case kind == "quarantine" && depth == 3:
		return State, false
	case (kind == "overrides.json" || kind == "retention.json") && depth == 2, kind == "state" && depth >= 3, kind == "remote_write" && depth == 3:
		return State, true
	}
	return Foreign, true
}

var errFound = errors.New("found")

// HoldsData reports whether a store has an object of any tenant.
func HoldsData(ctx context.Context, s Store) (bool, error) {
	err := s.List(ctx, "", func(o Object) error {
		if class, _ := Classify(o.Key); class.IsTenantData() {
			return errFound
		}
		return nil
	})
	if errors.Is(err, errFound) {
		return true, nil
	}
	return false, err
}

// Contents sums up the tenants' data in a store.
type Contents struct {
	Objects int
	Bytes   int64
	// Digest is equal for stores with equal data. It covers the key and size of every object, and
	// the bytes of those that can change.
	Digest string
	// Foreign counts the objects that are not Clew's; FirstForeign is the key of one.
	Foreign      int
	FirstForeign string
}

// ReadContents lists a whole store. Its memory does not grow with the number of objects.
func ReadContents(ctx context.Context, s Store) (Contents, error) {
	var c Contents
	var digest [sha256.Size]byte
	err := s.List(ctx, "", func(o Object) error {
		class, mutable := Classify(o.Key)
		if class == Foreign {
			if c.Foreign++; c.Foreign == 1 {
				c.FirstForeign = o.Key
			}
		}
		if !class.IsTenantData() {
			return nil
		}
		h := sha256.New()
		fmt.Fprintf(h, "%s\x00%d\x00", o.Key, o.Size)
		if mutable {
			data, _, err := s.Read(ctx, o.Key, "")
			if err != nil {
				return err
			}
			h.Write(data)
		}
		subtle.XORBytes(digest[:], digest[:], h.Sum(nil)) // servers list in different orders
		c.Objects, c.Bytes = c.Objects+1, c.Bytes+o.Size
		return nil
	})
	c.Digest = hex.EncodeToString(digest[:16])
	return c, err
}
