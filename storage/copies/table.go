package copies

import (
	"maps"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/manifest"
)

// Table has the copies among some blocks of a tenant, of their traces within the window. The compactor keeps
// one in the store, so that a querier that has just started need not compare all blocks. A nil *Table knows
// nothing.
type Table struct {
	blocks map[ulid.ULID]bool // each was compared with all others
	// pairs are those with copies. Nil stands for a pair that is left open: queries compare it.
	pairs map[blockPair]*Copies
}

type blockPair struct{ earlier, later ulid.ULID }

func newTable() *Table {
	return &Table{blocks: map[ulid.ULID]bool{}, pairs: map[blockPair]*Copies{}}
}

// Get returns the spans of later that earlier has too; ok is false if that is not known.
func (t *Table) Get(earlier, later Key) (c *Copies, ok bool) {
	if !earlier.tabled() || !later.tabled() || !t.Has(earlier.Block) || !t.Has(later.Block) {
		return nil, false
	}
	c, listed := t.pairs[blockPair{earlier.Block, later.Block}]
	return c, c != nil || !listed
}

// tabled reports whether a Table may know of the spans. Traces out of window are of any time, and would have
// to be compared with all blocks.
func (k Key) tabled() bool { return k.Mark == 0 && !k.OutOfWindow }

// Has reports whether a block is in the table.
func (t *Table) Has(block ulid.ULID) bool { return t != nil && t.blocks[block] }

// A table may lack so many blocks, with so many spans. Queries compare these in a fraction of a second, and
// small tenants take no requests for a table.
const maxLackingBlocks, maxLackingSpans = 8, 4 << 20

// Outdated reports whether a table that has some blocks lacks so much of a list that the compactor writes another.
func Outdated(list []*manifest.Entry, has func(ulid.ULID) bool) bool {
	blocks, spans := 0, uint64(0)
	for _, e := range list {
		if !has(e.ID) {
			blocks, spans = blocks+1, spans+e.Normal.Rows
		}
	}
	return len(list) > 1 && (blocks > maxLackingBlocks || spans > maxLackingSpans)
}

// keepOnly forgets the blocks that a list has not.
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

// What a block and a pair take in memory, beside copies.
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
