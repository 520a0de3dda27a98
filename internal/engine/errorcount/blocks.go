package errorcount

import "github.com/clewtrace/clew/storage/trace"

// BlockErrors says how much a block has of the errors of a request. Several shards may each report a part of one block.
type BlockErrors struct {
	// Name is that of the source, and Spans its size.
	Name  string
	Spans int
	// Errors counts its spans with errors.
	Errors int
	// Share is the largest share that it has of any group. A group counts as at least fewErrors.
	Share float64
	// Rare has the trace of its newest error of each group that has at most rareErrors, by the group's ID.
	Rare map[string]trace.ID `cbor:",omitempty"`
}

// fewErrors keeps the block of a single error from weighing as much as the block of an outage.
const fewErrors = 5

// rareErrors is the size up to which a group may have too few errors in a sample of blocks.
const rareErrors = 30

// blockCounts is a BlockErrors while the sizes of the groups are still unknown.
type blockCounts struct {
	BlockErrors
	byGroup map[*Group]inBlock
}

// inBlock is what a block has of a group.
type inBlock struct {
	errors int
	newest trace.ID
}

// The memory of a blockCounts, and of an entry of its map.
const blockBytes, blockGroupBytes = 150, 100

// AddBlock is Add for the list of a block, which the answer then has in Blocks.
func (t *Table) AddBlock(l *List, name string, spans int) {
	before := t.out.Spans
	b := blockCounts{BlockErrors{Name: name, Spans: spans}, map[*Group]inBlock{}}
	t.add(l, b.byGroup)
	b.Errors = t.out.Spans - before
	t.blocks = append(t.blocks, b)
	t.blockBytes += blockBytes + blockGroupBytes*int64(len(b.byGroup))
}

func (t *Table) blockErrors() (list []BlockErrors) {
	for _, b := range t.blocks {
		b.Rare = map[string]trace.ID{}
		for g, in := range b.byGroup {
			b.Share = max(b.Share, float64(in.errors)/float64(max(g.Count, fewErrors)))
			if g.Count <= rareErrors {
				b.Rare[g.ID] = in.newest
			}
		}
		list = append(list, b.BlockErrors)
	}
	return list
}
