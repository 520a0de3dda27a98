package page

import (
	"fmt"
)

// Place is the location of one page, which consists of a header with a checksum and a compressed body.
type Place struct {
	Offset uint64 // in data.parquet
	Size   uint32
}

// The physical types of columns. The numbers are part of the format.
const (
	Int32     Physical = 0
	Int64     Physical = 1
	Double    Physical = 2
	Boolean   Physical = 3
	ByteArray Physical = 4
	Fixed8    Physical = 5
	Fixed16   Physical = 6
)

// Physical is the physical type of a column's decoded values.
type Physical uint8

// String names p as Parquet does.
func (p Physical) String() string {
	names := [...]string{"INT32", "INT64", "DOUBLE", "BOOLEAN", "BYTE_ARRAY", "FIXED_LEN_BYTE_ARRAY(8)", "FIXED_LEN_BYTE_ARRAY(16)"}
	if int(p) < len(names) {
		return names[p]
	}
	return fmt.Sprintf("physical type %d", uint8(p))
}
