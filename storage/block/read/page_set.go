package read

import (
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/index"
)

// pageSet has one bit for each page of a row group. Bit 63 stands for page 63 and all later pages.
type pageSet uint64

const allPages = ^pageSet(0)

func (s pageSet) has(page int) bool { return s>>min(page, 63)&1 != 0 }

// pagesByGroup returns, for each group of spans, the pages that contain selected rows of the group. The
// other pages need not be decoded. This pays off because most attributes are on few rows, and a query over
// a short time range selects few rows.
func pagesByGroup(buf []pageSet, pages []index.PageZone, c *storage.ValueCount) []pageSet {
	if n := len(c.Spans.Table.Groups); cap(buf) < n {
		buf = make([]pageSet, n)
	} else {
		buf = buf[:n]
		clear(buf)
	}
	page, end := -1, 0
	for row := range c.Rows.Each {
		for row >= end {
			page++
			end += int(pages[page].Rows)
		}
		buf[c.Spans.ByRow[row]] |= 1 << min(page, 63)
	}
	return buf
}
