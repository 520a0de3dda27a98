package owner

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/storage/backend"
)

// maxSilent bounds the record. The oldest entries go first.
const maxSilent = 16

// Holder is a process that has had the bucket, so its data directory may have spans that the bucket lacks. The
// fields are those of Options.
type Holder struct {
	Directory string `json:"directory,omitempty"`
	Process   string `json:"process"`
}

// Holders says which processes have had a bucket.
type Holders struct {
	// Last is empty if there is none, or if the record is damaged.
	Last Holder
	// Active says that the last owner is running, or did not stop cleanly.
	Active bool
	// Silent lists the earlier owners that did not stop cleanly, and have not come back.
	Silent []Holder
	// Replaced names the process with another directory that had the bucket before the last one.
	Replaced string
}

// ReadHolders reads who has had a bucket. It writes nothing.
func ReadHolders(ctx context.Context, store backend.Store) (Holders, error) {
	r, err := read(ctx, store)
	return Holders{Last: Holder{r.Directory, r.Process}, Active: !r.vacant(), Silent: r.Silent, Replaced: r.Replaced}, err
}

// silentAfter returns the silent owners after a process with some directory has replaced r.
func (r *record) silentAfter(directory string) []Holder {
	list := slices.Clone(r.Silent)
	if !r.vacant() && r.Directory != "" {
		list = append(list, Holder{r.Directory, r.Process})
	}
	list = slices.DeleteFunc(list, func(h Holder) bool { return h.Directory == directory })
	return list[max(0, len(list)-maxSilent):]
}
