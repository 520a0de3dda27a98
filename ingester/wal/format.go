package wal

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"strconv"
	"strings"
	"uuid"

	"github.com/clewtrace/clew/storage/versions"
)

const (
	segmentMagic = "CLEWLOG\n"
	recordMagic  = "CREC"
	recordHeader = 44
	maxHeader    = 1 << 20 // bytes of a segment header: room for 65,000 links
	maxData      = 1 << 30 // bytes of data in a record
)

// Kinds of internal records. Append accepts only kinds below kindInternal.
const (
	kindInternal Kind = 240
	kindVoid     Kind = 254 // skipped; covers abandoned bytes, or marks that everything before it is durable
	kindDeletion Kind = 255 // bases of segments, 8 bytes each, that are being deleted
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Header identifies the ingester that a segment belongs to.
type Header struct {
	ClusterID, Name string
	Incarnation     uuid.UUID
}

// link names a segment and proves where it ends. The record after the segment's last record has position
// end or higher. An end of 0 means that the end could not be determined.
type link struct{ base, end Position }

// segmentHead is the header of a segment. Its before field links all other segments that the WAL had when
// this one was started, oldest first. They were all sealed by then.
type segmentHead struct {
	Header
	version int
	base    Position
	before  []link
}

// segmentName returns the file name of the segment whose first record has position base.
func segmentName(base Position) string { return fmt.Sprintf("%016x.log", uint64(base)) }

func parseSegmentName(name string) (Position, bool) {
	hex, ok := strings.CutSuffix(name, ".log")
	if !ok || len(hex) != 16 {
		return 0, false
	}
	v, err := strconv.ParseUint(hex, 16, 64)
	if err != nil || v == 0 || segmentName(Position(v)) != name {
		return 0, false
	}
	return Position(v), true
}

// encodeSegmentHeader: magic 8 | length u32 of the rest | version u32 |
// base u64 | incarnation 16 | cluster u16+bytes | name u16+bytes |
// links u32, each base u64, end u64 | crc32c u32 of all before.
func encodeSegmentHeader(h segmentHead) ([]byte, error) {
	out := append([]byte(segmentMagic), 0, 0, 0, 0)
	out = binary.LittleEndian.AppendUint32(out, uint32(h.version))
	out = binary.LittleEndian.AppendUint64(out, uint64(h.base))
	out = append(out, h.Incarnation[:]...)
	for _, s := range []string{h.ClusterID, h.Name} {
		if len(s) > 1<<16-1 {
			return nil, fmt.Errorf("name of %d bytes in a segment header: at most 65535 fit", len(s))
		}
		out = binary.LittleEndian.AppendUint16(out, uint16(len(s)))
		out = append(out, s...)
	}
	out = binary.LittleEndian.AppendUint32(out, uint32(len(h.before)))
	for _, k := range h.before {
		out = binary.LittleEndian.AppendUint64(out, uint64(k.base))
		out = binary.LittleEndian.AppendUint64(out, uint64(k.end))
	}
	if len(out)+4-12 > maxHeader {
		return nil, fmt.Errorf("the WAL has %d segments, more than a segment header can list: raise ingester.log.segment_bytes, or wait until blocks are stored and segments are deleted", len(h.before))
	}
	binary.LittleEndian.PutUint32(out[8:], uint32(len(out)+4-12))
	return binary.LittleEndian.AppendUint32(out, crc32.Checksum(out, castagnoli)), nil
}

var errHeader = errors.New("segment header damaged")

// decodeSegmentHeader decodes the header at the start of a segment. It returns errHeader if there is no
// valid header, and a different error for an unknown version. The magic, length, version and CRC must stay
// in the same places in all versions.
func decodeSegmentHeader(b []byte) (h segmentHead, size int, err error) {
	if len(b) < 16 || string(b[:8]) != segmentMagic {
		return h, 0, errHeader
	}
	n := binary.LittleEndian.Uint32(b[8:])
	if n > maxHeader || int(n)+12 > len(b) || n < 4+4 {
		return h, 0, errHeader
	}
	size = int(n) + 12
	if crc32.Checksum(b[:size-4], castagnoli) != binary.LittleEndian.Uint32(b[size-4:]) {
		return h, 0, errHeader
	}
	h.version = int(binary.LittleEndian.Uint32(b[12:]))
	if newest := versions.Newest().Log; h.version < 1 || h.version > newest {
		return h, 0, fmt.Errorf("format version %d, and this program reads up to %d: run the version that wrote it, or a later one", h.version, newest)
	}
	rest := b[16 : size-4]
	take := func(n int) []byte {
		if len(rest) < n {
			err = errHeader
			return make([]byte, n)
		}
		b := rest[:n]
		rest = rest[n:]
		return b
	}
	h.base = Position(binary.LittleEndian.Uint64(take(8)))
	copy(h.Incarnation[:], take(16))
	for _, s := range []*string{&h.ClusterID, &h.Name} {
		*s = string(take(int(binary.LittleEndian.Uint16(take(2)))))
	}
	count := binary.LittleEndian.Uint32(take(4))
	if err != nil || int64(count)*16 != int64(len(rest)) {
		return segmentHead{}, 0, errHeader
	}
	last := Position(0)
	for range count {
		k := link{Position(binary.LittleEndian.Uint64(take(8))), Position(binary.LittleEndian.Uint64(take(8)))}
		if k.base < last || k.end != 0 && k.end < k.base || k.end > h.base {
			return segmentHead{}, 0, errHeader
		}
		h.before, last = append(h.before, k), k.base+1
	}
	return h, size, nil
}

// recordHead is the header of a record: magic u32 | crc32c u32 of the remaining header bytes, seeded with
// the segment's base | data length u32 | kind u8, 3 zeros | position u64 | origin u64 | synced u64 |
// crc32c u32 of the data.
//
// Seeding the CRC with the base keeps old records in a reused file from passing as valid.
type recordHead struct {
	kind    Kind
	length  int
	pos     Position // current position in the WAL
	origin  Position // original position; equals pos unless the record was moved
	synced  Position // everything below was durable when the record was written
	dataCRC uint32
}

// RecordSize returns the size in the WAL of a record with n bytes of data.
func RecordSize(n int) int64 { return recordHeader + int64(n) }

// size returns the size of the record in the file.
func (h recordHead) size() int64 { return recordHeader + int64(h.length) }

// put encodes h, except for the fields that only the writer knows. See finishHead.
func (h recordHead) put(b []byte) {
	copy(b, recordMagic)
	binary.LittleEndian.PutUint32(b[8:], uint32(h.length))
	binary.LittleEndian.PutUint32(b[12:], uint32(h.kind))
	binary.LittleEndian.PutUint64(b[16:], uint64(h.pos))
	binary.LittleEndian.PutUint64(b[24:], uint64(h.origin))
	binary.LittleEndian.PutUint32(b[40:], h.dataCRC)
}

// finishHead completes a header for the segment at base.
func finishHead(b []byte, base, synced Position) {
	binary.LittleEndian.PutUint64(b[32:], uint64(synced))
	binary.LittleEndian.PutUint32(b[4:], headCRC(b, base))
}

func headCRC(b []byte, base Position) uint32 {
	return crc32.Update(uint32(base)^uint32(base>>32), castagnoli, b[8:recordHeader])
}

// parseRecordHead decodes a record header in the segment at base. ok is false if the header is invalid. It
// does not check the data.
func parseRecordHead(b []byte, base Position) (h recordHead, ok bool) {
	if len(b) < recordHeader || string(b[:4]) != recordMagic || headCRC(b, base) != binary.LittleEndian.Uint32(b[4:]) {
		return h, false
	}
	h = rawHead(b)
	return h, h.length <= maxData && b[13]|b[14]|b[15] == 0 && h.origin > 0 && h.origin <= h.pos && h.synced <= h.pos
}

// rawHead decodes without checking.
func rawHead(b []byte) recordHead {
	return recordHead{
		length:  int(binary.LittleEndian.Uint32(b[8:])),
		kind:    Kind(b[12]),
		pos:     Position(binary.LittleEndian.Uint64(b[16:])),
		origin:  Position(binary.LittleEndian.Uint64(b[24:])),
		synced:  Position(binary.LittleEndian.Uint64(b[32:])),
		dataCRC: binary.LittleEndian.Uint32(b[40:]),
	}
}

// parseDeletion decodes the data of a kindDeletion record.
func parseDeletion(data []byte) (bases []Position) {
	for ; len(data) >= 8; data = data[8:] {
		bases = append(bases, Position(binary.LittleEndian.Uint64(data)))
	}
	return bases
}
