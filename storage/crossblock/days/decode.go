package days

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/klauspost/compress/zstd"

	"github.com/clewtrace/clew/storage/rollups"
)

// HeadBytes is the size of the head, with which a summary begins.
const HeadBytes = 8 + 12*int(pieces) + 4

// MaxSumBytes limits the counts that Encode gets. No piece is more than twice as large.
const MaxSumBytes = 64 << 20

var errCorrupt = errors.New("corrupt")

// decoder writes no more than its destination has room for. Its options are valid.
var decoder, _ = zstd.NewReader(nil, zstd.WithDecoderConcurrency(0), zstd.WithDecodeAllCapLimit(true))

// decoderSlack is the spare room with which the decoder takes its fast path.
const decoderSlack = 64

// Head says what a summary has, and where.
type Head struct {
	Day    rollups.Minute // its first minute
	By     rollups.Fields // those that all blocks of the day have counted exactly
	places [pieces]place
}

// place is where a piece is. The piece is compressed unless its two sizes are equal.
type place struct {
	offset           int64
	stored, raw, crc uint32
}

// ParseHead decodes the first HeadBytes of the summary whose name has a digest.
func ParseHead(digest uint64, b []byte) (*Head, error) {
	u32 := binary.LittleEndian.Uint32
	if len(b) != HeadBytes || u32(b[HeadBytes-4:]) != checksum(digest, b[:HeadBytes-4]) {
		return nil, errCorrupt
	}
	h, offset := &Head{Day: rollups.Minute(u32(b)), By: rollups.Fields(u32(b[4:]))}, int64(HeadBytes)
	for p := range h.places {
		entry := b[8+12*p:]
		h.places[p] = place{offset, u32(entry), u32(entry[4:]), u32(entry[8:])}
		offset += int64(h.places[p].stored)
	}
	return h, nil
}

// Run is some pieces that follow each other in a summary, so that one request reads them.
type Run struct {
	Offset, Length int64
	// Memory is the number of bytes that reading and decoding them allocates.
	Memory int64
	places []place
}

// Runs groups sorted pieces.
func (h *Head) Runs(list []Piece) (runs []Run) {
	for _, p := range list {
		at := h.places[p]
		if n := len(runs); n == 0 || runs[n-1].Offset+runs[n-1].Length != at.offset {
			runs = append(runs, Run{Offset: at.offset})
		}
		r := &runs[len(runs)-1]
		r.Length += int64(at.stored)
		r.Memory += int64(at.stored) + int64(at.raw)
		r.places = append(r.places, at)
	}
	return runs
}

// Decode returns the counts of each piece. b is the bytes of the run.
func (r *Run) Decode(b []byte) (list []rollups.Packed, err error) {
	if int64(len(b)) != r.Length {
		return nil, errCorrupt
	}
	for _, at := range r.places {
		raw, err := at.decode(b[:at.stored:at.stored])
		if err != nil {
			return nil, fmt.Errorf("the piece at %d: %w", at.offset, err)
		}
		list, b = append(list, raw), b[at.stored:]
	}
	return list, nil
}

func (at place) decode(stored []byte) (rollups.Packed, error) {
	if crc32.Checksum(stored, castagnoli) != at.crc || at.raw > 2*MaxSumBytes {
		return nil, errCorrupt
	}
	if at.stored == at.raw {
		return stored, nil
	}
	raw, err := decoder.DecodeAll(stored, make([]byte, 0, at.raw+decoderSlack))
	if err == nil && len(raw) != int(at.raw) {
		err = errCorrupt
	}
	return raw, err
}
