package load

import (
	"github.com/clewtrace/clew/storage/block/page"
)

// ByteRange holds bytes of data.parquet that start at offset Off.
type ByteRange struct {
	Off  uint64
	Data []byte
}

// Page returns the bytes of a page, nil if it was not fetched.
func (f *ByteRange) Page(p page.Place) []byte {
	if p.Offset < f.Off || p.Offset+uint64(p.Size) > f.Off+uint64(len(f.Data)) {
		return nil
	}
	at := p.Offset - f.Off
	return f.Data[at : at+uint64(p.Size)]
}

// Done drops the bytes if p is the last page of the range.
func (f *ByteRange) Done(p page.Place) {
	if p.Offset+uint64(p.Size) == f.Off+uint64(len(f.Data)) {
		*f = ByteRange{}
	}
}

// Has reports whether bytes [from, end) are in the range.
func (f *ByteRange) Has(from, end uint64) bool {
	return f.Off <= from && end <= f.Off+uint64(len(f.Data))
}
