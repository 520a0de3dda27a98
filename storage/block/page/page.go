// Package page encodes and decodes the pages that make up the columns of data.parquet:
//
//	header (Thrift): kind, sizes, CRC-32, values, encoding | one zstd frame
//
// A decompressed data page holds:
//
//	definition levels, if the column is optional: which rows have a value | the values
//
// The values are in PLAIN, in DELTA_BINARY_PACKED, or are codes into the column's dictionary page. Codes
// are stored as a bit width (u8) followed by RLE and bit-packed runs. Package write encodes pages and
// package vector decodes them.
//
// The studies in package read give the reasons for the encodings:
//
//   - Durations and integers are delta-encoded and bit-packed, without compression. That is smaller than plain
//     values with zstd, and takes 1/15 of the CPU. Byte planes would save 0.2 to 0.4 bytes per span, for 6 to 20
//     times the CPU.
//   - Start times are delta-encoded in whole bytes and compressed, which takes 1.7 bytes per span less than
//     bit-packing. They are absolute, because other tools could not read relative times.
//   - Codes take whole or half bytes in compressed pages, which saves 0.6 bytes per span over bit-packing.
//   - Checksums are in the page headers. In the index they would take 0.45 bytes per span, and make bloom objects
//     too large for one request.
package page

import (
	"fmt"
	"hash/crc32"

	"github.com/clewtrace/clew/storage/block/object"
)

// MaxBytes limits the decompressed size of a page body, regardless of what its header claims.
const MaxBytes = 1 << 30

// MaxRows bounds the rows of a page.
const MaxRows = 1 << 20

// Open checks a page against its location in the index and against its checksum, and returns its header
// and compressed body. The checksum does not cover the header, so every header field is checked against
// other known values.
func Open(raw []byte, p Place) (h Header, body []byte, err error) {
	if uint64(len(raw)) != uint64(p.Size) {
		return h, nil, object.Corruptf("page of %d bytes: have %d", p.Size, len(raw))
	}
	h, n, err := ParseHeader(raw)
	if err != nil {
		return h, nil, fmt.Errorf("%w: %w", err, object.ErrCorrupt)
	}
	if h.Compressed != len(raw)-n {
		return h, nil, object.Corruptf("page body of %d bytes: header says %d", len(raw)-n, h.Compressed)
	}
	if !h.HasCRC {
		return h, nil, object.Corruptf("page without a checksum")
	}
	if crc32.ChecksumIEEE(raw[n:]) != h.CRC {
		return h, nil, object.ErrChecksum
	}
	return h, raw[n:], nil
}
