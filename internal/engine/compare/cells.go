package compare

import (
	"slices"

	"github.com/clewtrace/clew/internal/engine/scan"
	"github.com/clewtrace/clew/storage"
)

// groupCells counts the rows of a batch by group and cell. A cell is a side and a point. Its memory is
// proportional to the number of rows, however many groups and points there are.
type groupCells struct {
	cells []cellRows // ordered by group
	ends  []int32    // for each group, where its entries in cells end

	// Scratch space.
	dense  []uint32
	sorted []uint64
}

// cellRows is the number of rows in a cell, which is never 0.
type cellRows struct {
	cell int32
	rows uint32
}

// of returns the cells of a group.
func (c *groupCells) of(group int) []cellRows {
	if group == 0 {
		return c.cells[:c.ends[0]]
	}
	return c.cells[c.ends[group-1]:c.ends[group]]
}

// count counts the rows of a batch. width is the number of cells.
func (c *groupCells) count(b *comparedBatch, g *storage.Groups, width int) {
	groups := len(g.Table.Groups)
	c.cells, c.ends = c.cells[:0], scan.Zeroed(c.ends, groups)
	if groups*width <= 4*len(b.cells) {
		c.countDense(b, g, width)
	} else {
		c.countSorted(b, g)
	}
	for group := 1; group < groups; group++ {
		c.ends[group] += c.ends[group-1]
	}
}

// add appends a cell to a group. Groups must be added in ascending order.
func (c *groupCells) add(group int, cell int32, rows uint32) {
	c.cells = append(c.cells, cellRows{cell, rows})
	c.ends[group]++
}

func (c *groupCells) countDense(b *comparedBatch, g *storage.Groups, width int) {
	c.dense = scan.Zeroed(c.dense, len(c.ends)*width)
	for row := range b.rows.Each {
		c.dense[int(g.ByRow[row])*width+int(b.cells[row])]++
	}
	for group := range c.ends {
		for cell, rows := range c.dense[group*width:][:width] {
			if rows > 0 {
				c.add(group, int32(cell), rows)
			}
		}
	}
}

func (c *groupCells) countSorted(b *comparedBatch, g *storage.Groups) {
	c.sorted = c.sorted[:0]
	for row := range b.rows.Each {
		c.sorted = append(c.sorted, uint64(g.ByRow[row])<<32|uint64(b.cells[row]))
	}
	slices.Sort(c.sorted)
	for i, both := range c.sorted {
		if i > 0 && both == c.sorted[i-1] {
			c.cells[len(c.cells)-1].rows++
		} else {
			c.add(int(both>>32), int32(both), 1)
		}
	}
}

// addCells adds the row counts to a slice that is indexed by cell.
func addCells[T uint32 | uint64](to []T, cells []cellRows) {
	for _, c := range cells {
		to[c.cell] += T(c.rows)
	}
}
