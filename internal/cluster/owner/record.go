package owner

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/clewtrace/clew/storage/backend"
)

// Key is the object that names the owner. It cannot collide with a tenant, and is not copied with a store.
const Key = "~owner"

const format = 1

// record is the content of the object. storage/FORMAT.md describes it.
type record struct {
	Format int `json:"format"`
	// Run is random for each start of a process. It is empty if the object cannot be decoded.
	Run       string `json:"run"`
	Directory string `json:"directory,omitempty"`
	Process   string `json:"process,omitempty"`
	Released  bool   `json:"released,omitempty"`
	// Asked is set by a process that wants the bucket. The owner clears it, and increments Answers.
	Asked   bool   `json:"asked,omitempty"`
	Answers uint64 `json:"answers,omitempty"`
	// Restarts is the run that the owner has just succeeded without asking, because it had the same directory.
	Restarts string `json:"restarts,omitempty"`
	// Cloned says that Directory has been seen on two machines, and so proves nothing.
	Cloned bool `json:"cloned,omitempty"`
	// Replaced is the last process with another directory that had the bucket.
	Replaced string `json:"replaced,omitempty"`
	// Silent lists the owners that were replaced without a clean stop, and have not had the bucket since.
	Silent []Holder `json:"silent,omitempty"`

	tag backend.Tag // empty if there is no object
}

func (r *record) vacant() bool { return r.tag == "" || r.Released }

func read(ctx context.Context, store backend.Store) (record, error) {
	raw, tag, err := store.Read(ctx, Key, "")
	if errors.Is(err, backend.ErrNotFound) {
		return record{}, nil
	}
	if err != nil {
		return record{}, fmt.Errorf("find out which process owns the bucket: %w", err)
	}
	var r record
	if json.Unmarshal(raw, &r) != nil || !backend.Sealed(raw) || r.Format != format {
		r = record{} // an owner that is alive writes it again
	}
	r.tag = tag
	return r, nil
}

// write replaces the object that has the tag of r. raced reports that the store has no conditional writes, so
// that another process may have done the same.
func write(ctx context.Context, store backend.Store, r record) (raced bool, err error) {
	r.Format = format
	raw, err := json.Marshal(r)
	if err != nil {
		return false, err
	}
	raw = backend.Seal(raw)
	_, err = store.Swap(ctx, Key, raw, r.tag)
	if errors.Is(err, backend.ErrNoConditions) {
		return true, store.Put(ctx, Key, raw)
	}
	return false, err
}
