package errorcount

// BlockErrors says how much a block has of the errors of a request. Several shards may each report a part of one block.
type BlockErrors struct {
	// Name is that of the source, and Spans its size.
	Name  string
	Spans int
	// Errors counts its spans with errors.
	Errors int
	// Share is the largest share that it has of any group. A group counts as at least fewErrors.
	Share float64
}

// fewErrors keeps the block of a single error from weighing as much as the block of an outage.
const fewErrors = 5

// blockCounts is a BlockErrors while the sizes of the groups are still unknown.
type blockCounts struct {
	BlockErrors
	byGroup map[*Group]int
}

// The memory of a blockCounts, and of an entry of its map.
const blockBytes, blockGroupBytes = 150, 40

// AddBlock is Add for the list of a block, which the answer then has in Blocks.
func (t *Table) AddBlock(l *List, name string, spans int) {
	before := t.out.Spans
	b := blockCounts{BlockErrors{Name: name, Spans: spans}, map[*Group]int{}}
	t.add(l, b.byGroup)
	b.Errors = t.out.Spans - before
	t.blocks = append(t.blocks, b)
	t.blockBytes += blockBytes + blockGroupBytes*int64(len(b.byGroup))
}

func (t *Table) blockErrors() (list []BlockErrors) {
	for _, b := range t.blocks {
		for g, n := range b.byGroup {
			b.Share = max(b.Share, float64(n)/float64(max(g.Count, fewErrors)))
		}
		list = append(list, b.BlockErrors)
	}
	return list
}
