package vector

import (
	"math/bits"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/page"
)

// Counting holds the inputs, outputs and scratch space of Vector.Count. See storage.ValueCount.
type Counting struct {
	Rows   storage.Bitmap
	Others storage.Bitmap
	Cells  []int32
	Width  int
	Counts *[]uint64
	// Places maps at most storage.PlacedAtOnce values, given by their numbers in Vector.Values, to their
	// positions in Counts. It returns false to stop counting.
	Places func(values, places []int32) bool

	sums   []uint32 // by code and cell
	byCode []int32  // position in Counts, by code
	// Buffers for the values that are passed to Places next, and for the cells of their rows.
	values, cells, asked, places [storage.PlacedAtOnce]int32
}

// maxSums limits the per-code sums of a dictionary, so that they fit in the CPU cache.
const maxSums = 1 << 16

// Count counts the values of the rows in c.Rows. It calls c.Places only once for each dictionary value.
func (v *Vector) Count(c *Counting) {
	switch {
	case v.Dict == nil:
		c.countPlain(v)
	case v.Dict.N*c.Width <= maxSums:
		c.sums = grow(c.sums[:0], v.Dict.N*c.Width)[:v.Dict.N*c.Width]
		clear(c.sums)
		switch {
		case v.Dict.N <= 1<<8 && v.mostlyFirst(c):
			sumAllCodes(v, c)
		case v.Dict.N <= 1<<8:
			sumCodes(v, v.codes8, c)
		default:
			sumCodes(v, v.codes16, c)
		}
		c.addSums()
	default:
		c.countCodes(v)
	}
}

// sumCodes counts codes into c.sums. It is several times faster than countCodes.
func sumCodes[T page.Code](v *Vector, codes []T, c *Counting) {
	width, cells, sums := c.Width, c.Cells, c.sums
	for w, word := range c.Rows {
		if v.Present == nil {
			for ; word != 0; word &= word - 1 {
				row := w<<6 | bits.TrailingZeros64(word)
				sums[int(codes[row])*width+int(cells[row])]++
			}
			continue
		}
		at, present := int(v.rank[w]), v.Present[w]
		for word &= present; word != 0; word &= word - 1 {
			k := bits.TrailingZeros64(word)
			i := at + bits.OnesCount64(present&(1<<k-1))
			sums[int(codes[i])*width+int(cells[w<<6|k])]++
		}
	}
}

// mostlyFirst reports whether most values of v are selected and belong to the first cell.
func (v *Vector) mostlyFirst(c *Counting) bool {
	if v.Present == nil {
		return false
	}
	n := 0
	for w, present := range v.Present {
		n += bits.OnesCount64(present & c.Rows[w] &^ c.Others[w])
	}
	return 3*n > 2*v.N
}

// sumAllCodes replaces sumCodes when mostlyFirst is true. It counts all codes in the first cell without
// looking at their rows, and then corrects the exceptions.
func sumAllCodes(v *Vector, c *Counting) {
	var all [2][1 << 8]uint32 // two arrays, so that repeated codes stall the CPU less
	codes := v.codes8
	for ; len(codes) >= 2; codes = codes[2:] {
		all[0][codes[0]]++
		all[1][codes[1]]++
	}
	for _, code := range codes {
		all[0][code]++
	}
	for w, present := range v.Present {
		for word := present & (c.Others[w] | ^c.Rows[w]); word != 0; word &= word - 1 {
			k := bits.TrailingZeros64(word)
			code := v.codes8[int(v.rank[w])+bits.OnesCount64(present&(1<<k-1))]
			all[0][code]-- // may wrap around; the final sum undoes that
			if c.Rows[w]>>k&1 != 0 {
				c.sums[int(code)*c.Width+int(c.Cells[w<<6|k])]++
			}
		}
	}
	for code := range v.Dict.N {
		c.sums[code*c.Width] += all[0][code] + all[1][code]
	}
}

// addSums adds c.sums to c.Counts.
func (c *Counting) addSums() {
	width, n := c.Width, 0
	for code, codes := 0, len(c.sums)/width; code < codes; code++ {
		rows := uint32(0)
		for _, sum := range c.sums[code*width:][:width] {
			rows |= sum
		}
		if c.values[n] = int32(code); rows != 0 {
			n++
		}
		if n == len(c.values) || n > 0 && code == codes-1 {
			if !c.Places(c.values[:n], c.places[:n]) {
				return
			}
			for k, code := range c.values[:n] {
				counts := (*c.Counts)[int(c.places[k])*width:][:width]
				for cell, sum := range c.sums[int(code)*width:][:width] {
					counts[cell] += uint64(sum)
				}
			}
			n = 0
		}
	}
}

// countCodes counts codes when the sums would exceed maxSums.
func (c *Counting) countCodes(v *Vector) {
	c.byCode = grow(c.byCode[:0], v.Dict.N)[:v.Dict.N]
	clear(c.byCode) // 1 + position; 0: not looked up yet; negative: lookup pending
	c.eachChunk(v, func(values, cells []int32) bool {
		asked, n := &c.asked, 0
		for k, i := range values {
			code := int32(v.code(int(i)))
			if values[k] = code; c.byCode[code] == 0 {
				c.byCode[code], asked[n] = -1, code
				n++
			}
		}
		if !c.Places(asked[:n], c.places[:n]) {
			return false
		}
		for k, code := range asked[:n] {
			c.byCode[code] = c.places[k] + 1
		}
		counts := *c.Counts
		for k, code := range values {
			counts[int(c.byCode[code]-1)*c.Width+int(cells[k])]++
		}
		return true
	})
}

func (c *Counting) countPlain(v *Vector) {
	c.eachChunk(v, func(values, cells []int32) bool {
		if !c.Places(values, c.places[:len(values)]) {
			return false
		}
		counts := *c.Counts
		for k, cell := range cells {
			counts[int(c.places[k])*c.Width+int(cell)]++
		}
		return true
	})
}

// eachChunk calls yield with batches of the selected non-null rows, until yield returns false. It passes
// the value number and the cell of each row.
func (c *Counting) eachChunk(v *Vector, yield func(values, cells []int32) bool) {
	n := 0
	for w, word := range c.Rows {
		at, present := w<<6, ^uint64(0)
		if v.Present != nil {
			at, present = int(v.rank[w]), v.Present[w]
		}
		for word &= present; word != 0; word &= word - 1 {
			k := bits.TrailingZeros64(word)
			c.values[n], c.cells[n] = int32(at+bits.OnesCount64(present&(1<<k-1))), c.Cells[w<<6|k]
			if n++; n == len(c.values) {
				if !yield(c.values[:], c.cells[:]) {
					return
				}
				n = 0
			}
		}
	}
	if n > 0 {
		yield(c.values[:n], c.cells[:n])
	}
}
