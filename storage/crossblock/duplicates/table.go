package duplicates

import (
	"maps"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/manifest"
)

// Table is the duplicate index of a tenant. It records the duplicates among a set of blocks, excluding
// out-of-window traces. The compactor keeps it in the store, so that a newly started querier need not
// compare all blocks. A nil *Table is empty.
type Table struct {
	blocks map[ulid.ULID]bool // each block was compared with all the others
	// pairs holds the pairs that have duplicates. A nil value marks an unresolved pair, which queries must
	// compare themselves.
	pairs map[blockPair]*Copies
}

type blockPair struct{ earlier, later ulid.ULID }

func newTable() *Table {
	return &Table{blocks: map[ulid.ULID]bool{}, pairs: map[blockPair]*Copies{}}
}

// Get returns the spans of later that are also in earlier. ok is false if the table has no result for the
// pair.
func (t *Table) Get(earlier, later Key) (c *Copies, ok bool) {
	if !earlier.tabled() || !later.tabled() || !t.Has(earlier.Block) || !t.Has(later.Block) {
		return nil, false
	}
	c, listed := t.pairs[blockPair{earlier.Block, later.Block}]
	return c, c != nil || !listed
}

// tabled reports whether a Table can cover the key's spans. Out-of-window traces are excluded, because
// they can have any time and would have to be compared with every block.
func (k Key) tabled() bool { return k.Mark == 0 && !k.OutOfWindow }

// Has reports whether a block is in the table.
func (t *Table) Has(block ulid.ULID) bool { return t != nil && t.blocks[block] }

// The table is not updated until the blocks that it lacks exceed one of these limits. Queries compare that
// much in a fraction of a second, and small tenants need no store requests for a table.
const maxLackingBlocks, maxLackingSpans = 8, 4 << 20

// Outdated reports whether a table lacks so many of the manifest's blocks or spans that the compactor
// should update it. has reports whether the table contains a block.
func Outdated(list []*manifest.Entry, has func(ulid.ULID) bool) bool {
	blocks, spans := 0, uint64(0)
	for _, e := range list {
		if !has(e.ID) {
			blocks, spans = blocks+1, spans+e.Normal.Rows
		}
		if blocks > maxLackingBlocks || spans > maxLackingSpans {
			return len(list) > 1
		}
	}
	return false
}

// keepOnly drops the blocks that are not in list.
func (t *Table) keepOnly(list []*manifest.Entry) {
	kept := map[ulid.ULID]bool{}
	for _, e := range list {
		if t.blocks[e.ID] {
			kept[e.ID] = true
		}
	}
	t.blocks = kept
	maps.DeleteFunc(t.pairs, func(p blockPair, _ *Copies) bool { return !kept[p.earlier] || !kept[p.later] })
}

// The memory that one block and one pair use, excluding the duplicates themselves.
const blockBytes, pairBytes = 32, 150

func (t *Table) bytes() int {
	if t == nil {
		return 0
	}
	n := blockBytes * len(t.blocks)
	for _, c := range t.pairs {
		n += pairBytes + c.bytes()
	}
	return n
}
