package summaries

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/compactor/job"
	"github.com/clewtrace/clew/storage/crossblock/corrections"
	"github.com/clewtrace/clew/storage/manifest"
)

type object struct {
	corrections.Name
	empty bool // it is known to have no contents
}

// listing has stored objects, by the block after which they are named.
type listing map[ulid.ULID][]object

func (l listing) add(o object) { l[o.Block] = append(l[o.Block], o) }

func (l listing) has(n corrections.Name) bool {
	return slices.ContainsFunc(l[n.Block], func(o object) bool { return o.Name == n })
}

func (l listing) blocks() []ulid.ULID { return slices.Collect(maps.Keys(l)) }

// where returns the selected objects of some blocks.
func (l listing) where(blocks []ulid.ULID, selects func(object) bool) (found []object) {
	for _, b := range blocks {
		for _, o := range l[b] {
			if selects(o) {
				found = append(found, o)
			}
		}
	}
	return found
}

// list returns the selected objects of the tenant, and a manifest that has all of their blocks unless they are gone.
func (k *Keeper) list(ctx context.Context, selects func(corrections.Name) bool) (listing, *manifest.State, error) {
	stored := listing{}
	err := corrections.Each(ctx, k.Store, k.ID, func(n corrections.Name, empty bool) {
		if selects(n) {
			stored.add(object{n, empty})
		}
	})
	if err != nil {
		return nil, nil, err
	}
	var age time.Duration
	if len(stored) == 0 {
		age = k.MaxManifestAge()
	}
	s, err := k.Manifests.Read(ctx, k.ID, age)
	return stored, s, err
}

// listBlocks returns the objects of a few blocks.
func (k *Keeper) listBlocks(ctx context.Context, blocks []ulid.ULID) (listing, error) {
	stored := listing{}
	for _, b := range blocks {
		names, err := corrections.OfBlock(ctx, k.Store, k.ID, b)
		if err != nil {
			return nil, err
		}
		for _, n := range names {
			stored.add(object{Name: n})
		}
	}
	return stored, nil
}

// delete deletes some objects from the store, and then from a listing.
func (k *Keeper) delete(ctx context.Context, from listing, objects []object) error {
	if len(objects) == 0 {
		return nil
	}
	keys := make([]string, len(objects))
	for i, o := range objects {
		keys[i] = o.Key(k.ID)
	}
	if err := k.Store.Delete(ctx, keys...); err != nil {
		return err
	}
	for _, o := range objects {
		from[o.Block] = slices.DeleteFunc(from[o.Block], func(other object) bool { return other == o })
	}
	return nil
}

// catalog is a listing that a plan keeps between visits, so that a pass without work costs no request.
type catalog struct {
	stored listing
	valid  bool              // if it is false, the store must be listed again
	blocks []*manifest.Entry // of the last refresh
}

// refresh brings a catalog of the local kinds, or of the others, up to date. It deletes the objects of the own
// blocks that are gone, and returns s or a later manifest.
func (k *Keeper) refresh(ctx context.Context, c *catalog, s *manifest.State, local bool, owns func(ulid.ULID) bool) (*manifest.State, error) {
	changed, _ := manifest.Diff(c.blocks, s.Blocks)
	gone := job.IDsOf(changed)
	if !c.valid {
		stored, later, err := k.list(ctx, func(n corrections.Name) bool { return kindOf(n).local == local })
		if err != nil {
			return nil, err
		}
		c.stored = stored
		s = later
		gone = stored.blocks()
	}
	gone = slices.DeleteFunc(gone, func(b ulid.ULID) bool { return s.Block(b) != nil })
	if err := k.delete(ctx, c.stored, c.stored.where(gone, func(o object) bool { return owns(o.Block) })); err != nil {
		return nil, err
	}
	for _, b := range gone {
		delete(c.stored, b)
	}
	c.blocks = s.Blocks
	c.valid = true
	return s, nil
}
