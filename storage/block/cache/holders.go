package cache

import (
	"slices"
	"sync"
	"weak"
)

// Holder is a field of a row group that refers back to it, so that the cache can point to the group weakly.
type Holder struct{ Group interface{ DropUnlessRead() } }

// prefetchedGroups tracks the row groups that hold the bytes of columns that were not requested yet. The
// bytes are released when the step that read them ends or, if the step scans many row groups, when newer
// row groups displace them from the list.
type prefetchedGroups struct {
	mu    sync.Mutex
	list  [64]weak.Pointer[Holder]
	place int
}

// Hold records that a row group holds such bytes.
func (c *Cache) Hold(g *Holder) {
	a := &c.prefetched
	p := weak.Make(g)
	a.mu.Lock()
	if slices.Contains(a.list[:], p) {
		a.mu.Unlock()
		return
	}
	old := a.list[a.place]
	a.list[a.place] = p
	a.place = (a.place + 1) % len(a.list)
	a.mu.Unlock()
	if g := old.Value(); g != nil {
		g.Group.DropUnlessRead()
	}
}
