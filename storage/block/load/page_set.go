package load

// PageSet has one bit for each page of a row group. Bit 63 stands for page 63 and all later pages.
type PageSet uint64

// AllPages has every page.
const AllPages = ^PageSet(0)

// Has reports whether a page is in the set.
func (s PageSet) Has(page int) bool { return s>>min(page, 63)&1 != 0 }
