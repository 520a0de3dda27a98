package manifest

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/clewtrace/clew/internal/protofield"
)

// A root or chunk consists of a header and a protobuf message. The decoder skips unknown fields, and the
// encoder omits fields that are 0 or empty.

// format is the newest format version that this release reads and writes. A release must not read a root
// with a higher minReader, or replace a root with a higher minWriter.
const format = 2

// written is the header of the objects that this release writes.
var written = header{format, format, format}

var (
	// ErrNewer reports a manifest that only a newer version of Clew can read or write.
	ErrNewer = errors.New("the manifest needs a newer version of Clew")
	// ErrCorrupt reports a damaged manifest object.
	ErrCorrupt = errors.New("corrupt")
)

func corruptf(text string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrCorrupt, fmt.Sprintf(text, args...))
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// header has the same layout in every format version: 8 bytes of magic, the three versions in 2 bytes
// each, 2 zero bytes, and the CRC of all other bytes of the object.
type header struct{ format, minReader, minWriter uint16 }

const (
	headerBytes = 20
	rootMagic   = "CLEWROOT"
	chunkMagic  = "CLEWPART"
)

// seal writes the header into the first headerBytes of b, which the caller has reserved, and returns the
// CRC.
func seal(b []byte, magic string, h header) uint32 {
	copy(b, magic)
	binary.LittleEndian.PutUint16(b[8:], h.format)
	binary.LittleEndian.PutUint16(b[10:], h.minReader)
	binary.LittleEndian.PutUint16(b[12:], h.minWriter)
	crc := crcOf(b)
	binary.LittleEndian.PutUint32(b[16:], crc)
	return crc
}

func crcOf(b []byte) uint32 {
	return crc32.Update(crc32.Checksum(b[:16], castagnoli), castagnoli, b[headerBytes:])
}

// unseal returns the header, the CRC and the message.
func unseal(b []byte, magic string) (h header, crc uint32, message []byte, err error) {
	if len(b) < headerBytes || string(b[:8]) != magic {
		return h, 0, nil, corruptf("%d bytes that do not begin with %s", len(b), magic)
	}
	h = header{binary.LittleEndian.Uint16(b[8:]), binary.LittleEndian.Uint16(b[10:]), binary.LittleEndian.Uint16(b[12:])}
	if crc = binary.LittleEndian.Uint32(b[16:]); crc != crcOf(b) {
		return h, 0, nil, corruptf("wrong checksum")
	}
	if h.minReader > format {
		return h, 0, nil, fmt.Errorf("%w: it has format %d, and this version reads %d", ErrNewer, h.format, format)
	}
	return h, crc, b[headerBytes:], nil
}

// copyID copies a 16-byte ID out of a field.
func copyID(f *protofield.Field, to *[16]byte) error {
	if len(f.Bytes) != len(to) {
		return corruptf("field %d: an ID of %d bytes", f.Num, len(f.Bytes))
	}
	copy(to[:], f.Bytes)
	return nil
}

// putFixed appends a fixed64 field. Use it for numbers that would need more than 8 bytes as a varint.
func putFixed(b []byte, num protowire.Number, v uint64) []byte {
	if v == 0 {
		return b
	}
	return protowire.AppendFixed64(protowire.AppendTag(b, num, protowire.Fixed64Type), v)
}

// numbers reads a list of varints.
type numbers struct {
	b   []byte
	bad bool
}

func (l *numbers) next() uint64 {
	v, n := binary.Uvarint(l.b)
	if n <= 0 {
		l.b, l.bad = nil, true
		return 0
	}
	l.b = l.b[n:]
	return v
}
