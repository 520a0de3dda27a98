package vector

import (
	"math/bits"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/page"
)

// Counting says where rows are counted, see storage.ValueCount.
type Counting struct {
	Rows   storage.Bitmap
	Others storage.Bitmap
	Cells  []int32
	Width  int
	Counts *[]uint64
	// Place returns the place of a value, by its number among Values. Below 0: no more is counted.
	Place func(value int) int32

	places  []int32  // 1 + place, by code; 0: not asked
	sums    []uint32 // by code and cell
	numbers []countedNumber
}

// countedNumber remembers where a number is counted.
type countedNumber struct {
	bits  uint64
	place int32 // 1 + it; 0: nothing is remembered
}

// rememberedNumbers is a power of two.
const rememberedNumbers = 1024

// maxSums bounds the sums of a dictionary, to what a processor has at hand.
const maxSums = 1 << 16

// Count counts the values of the rows in a set. Those of a dictionary, and bools, are asked for once.
func (v *Vector) Count(c *Counting) {
	switch {
	case v.Dict != nil && v.Dict.N*c.Width <= maxSums:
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
	case v.Dict != nil:
		c.places = grow(c.places[:0], v.Dict.N)[:v.Dict.N]
		clear(c.places)
		switch {
		case v.Dict.N <= 1<<8:
			countCodes(v, v.codes8, c)
		case v.Dict.N <= 1<<16:
			countCodes(v, v.codes16, c)
		default:
			countCodes(v, v.codes32, c)
		}
	case v.Plain.Physical == page.Boolean:
		c.countBools(v)
	case v.Plain.Physical != page.ByteArray:
		c.countNumbers(v)
	default:
		v.eachIn(c.Rows, func(row, i int) bool {
			place := c.Place(i)
			if place < 0 {
				return false
			}
			(*c.Counts)[int(place)*c.Width+int(c.Cells[row])]++
			return true
		})
	}
}

// sumCodes counts codes. It takes a fraction of the time of countCodes, as no row waits for the place of
// its value.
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

// mostlyFirst reports whether most values of v count, and in the first cell.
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

// sumAllCodes is sumCodes where mostlyFirst: it counts all codes in the first cell, without a look at
// their rows, and then corrects that.
func sumAllCodes(v *Vector, c *Counting) {
	var all [2][1 << 8]uint32 // two, so that equal codes wait less for each other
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
			all[0][code]-- // may wrap around, and then back
			if c.Rows[w]>>k&1 != 0 {
				c.sums[int(code)*c.Width+int(c.Cells[w<<6|k])]++
			}
		}
	}
	for code := range v.Dict.N {
		c.sums[code*c.Width] += all[0][code] + all[1][code]
	}
}

// addSums adds what sumCodes has counted.
func (c *Counting) addSums() {
	for code := 0; code*c.Width < len(c.sums); code++ {
		sums := c.sums[code*c.Width:][:c.Width]
		place := int32(-1)
		for cell, n := range sums {
			if n == 0 {
				continue
			}
			if place < 0 {
				if place = c.Place(code); place < 0 {
					return
				}
			}
			(*c.Counts)[int(place)*c.Width+cell] += uint64(n)
		}
	}
}

func countCodes[T page.Code](v *Vector, codes []T, c *Counting) {
	width, cells, places, counts := c.Width, c.Cells, c.places, *c.Counts
	for w, word := range c.Rows {
		at, present := w<<6, ^uint64(0)
		if v.Present != nil {
			at, present = int(v.rank[w]), v.Present[w]
			word &= present
		}
		for ; word != 0; word &= word - 1 {
			k := bits.TrailingZeros64(word)
			i := at + k
			if v.Present != nil {
				i = at + bits.OnesCount64(present&(1<<k-1))
			}
			code := codes[i]
			place := places[code]
			if place == 0 {
				if place = c.Place(int(code)) + 1; place <= 0 {
					return
				}
				places[code], counts = place, *c.Counts // which may have grown
			}
			counts[int(place-1)*width+int(cells[w<<6|k])]++
		}
	}
}

// countNumbers asks for the place of a number once, mostly.
func (c *Counting) countNumbers(v *Vector) {
	if c.numbers == nil {
		c.numbers = make([]countedNumber, rememberedNumbers)
	}
	clear(c.numbers)
	v.eachIn(c.Rows, func(row, i int) bool {
		bits := v.Plain.Bits(i)
		e := &c.numbers[HashNumber(bits)>>20%rememberedNumbers]
		if e.place == 0 || e.bits != bits {
			place := c.Place(i)
			if place < 0 {
				return false
			}
			e.bits, e.place = bits, place+1
		}
		(*c.Counts)[int(e.place-1)*c.Width+int(c.Cells[row])]++
		return true
	})
}

// countBools asks for the place of true and of false once.
func (c *Counting) countBools(v *Vector) {
	var places [2]int32
	v.eachIn(c.Rows, func(row, i int) bool {
		place := &places[v.Plain.U8[i]&1]
		if *place == 0 {
			*place = c.Place(i) + 1
		}
		if *place <= 0 {
			return false
		}
		(*c.Counts)[int(*place-1)*c.Width+int(c.Cells[row])]++
		return true
	})
}

// eachIn calls yield with the rows of a set that have a value, and with its number, until it says no.
func (v *Vector) eachIn(rows storage.Bitmap, yield func(row, i int) bool) {
	for w, word := range rows {
		if v.Present != nil {
			word &= v.Present[w]
		}
		for ; word != 0; word &= word - 1 {
			row := w<<6 | bits.TrailingZeros64(word)
			if i, _ := v.Index(row); !yield(row, i) {
				return
			}
		}
	}
}
