package querier

import (
	"maps"
	"slices"
	"sync"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/memory"
	"github.com/clewtrace/clew/storage/tenant"
)

// tagNameCache remembers which attributes the spans of blocks have. Blocks never change, so
// each is read once, however long it is kept; it takes two reads of a few kilobytes.
type tagNameCache struct {
	mu      sync.Mutex
	tenants map[tenant.ID]*tenantTagNames
}

// maxTagNameTenants bounds the tenants that are remembered. When there are more, all are
// forgotten.
const maxTagNameTenants = 1024

func (c *tagNameCache) of(id tenant.ID) *tenantTagNames {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := c.tenants[id]
	if n == nil {
		if c.tenants == nil || len(c.tenants) >= maxTagNameTenants {
			c.tenants = map[tenant.ID]*tenantTagNames{}
		}
		n = &tenantTagNames{numbers: map[storage.Field]int{}, sets: map[string]string{}, blocks: map[ulid.ULID]string{}}
		c.tenants[id] = n
	}
	return n
}

// tenantTagNames are those of the blocks of one tenant. Most blocks have the same: so a set of
// names is there once, as the bits of their numbers.
type tenantTagNames struct {
	mu      sync.Mutex
	numbers map[storage.Field]int
	fields  []storage.Field // by number
	sets    map[string]string
	blocks  map[ulid.ULID]string
	bytes   int
}

// maxTagNameBytes is how much is remembered of one tenant, counted roughly, before it
// begins anew.
const maxTagNameBytes = 64 << 20

func (n *tenantTagNames) has(block ulid.ULID) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	_, ok := n.blocks[block]
	return ok
}

func (n *tenantTagNames) add(block ulid.ULID, list []storage.Field) {
	n.mu.Lock()
	defer n.mu.Unlock()
	var set []byte
	for _, f := range list {
		i, ok := n.numbers[f]
		if !ok {
			i = len(n.fields)
			n.numbers[f], n.fields = i, append(n.fields, f)
			n.bytes += len(f.Key) + 100
		}
		for i>>3 >= len(set) {
			set = append(set, 0)
		}
		set[i>>3] |= 1 << (i & 7)
	}
	same, ok := n.sets[string(set)]
	if !ok {
		same = string(set)
		n.sets[same] = same
		n.bytes += len(same) + 50
	}
	n.blocks[block] = same
	n.bytes += 50
}

// ofBlocks returns the attributes of blocks, each once.
func (n *tenantTagNames) ofBlocks(blocks map[ulid.ULID]bool) (out []storage.Field) {
	n.mu.Lock()
	defer n.mu.Unlock()
	all := make([]byte, len(n.fields)/8+1)
	seen := map[string]bool{}
	for b := range blocks {
		set := n.blocks[b]
		if seen[set] {
			continue
		}
		seen[set] = true
		for i := range len(set) {
			all[i] |= set[i]
		}
	}
	for i, f := range n.fields {
		if all[i>>3]>>(i&7)&1 != 0 {
			out = append(out, f)
		}
	}
	return out
}

// trim forgets the blocks of a tenant that have left the list, once they are many, and
// everything if it is too much. Queries under way keep what they have.
func (c *tagNameCache) trim(id tenant.ID, list *manifest.State) {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := c.tenants[id]
	if n == nil {
		return
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	switch {
	case n.bytes > memory.Fit(maxTagNameBytes):
		delete(c.tenants, id)
	case len(n.blocks) > 2*len(list.Blocks)+64:
		c.tenants[id] = &tenantTagNames{numbers: maps.Clone(n.numbers), fields: slices.Clone(n.fields), sets: maps.Clone(n.sets), blocks: maps.Clone(n.blocks), bytes: n.bytes}
		maps.DeleteFunc(c.tenants[id].blocks, func(b ulid.ULID, _ string) bool { return list.Block(b) == nil })
	}
}
