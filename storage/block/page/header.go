package page

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/clewtrace/clew/storage/block/thrift"
)

// Kinds of pages and encodings, by their numbers in Parquet.
const (
	KindData       = 0
	KindDictionary = 2

	EncodingPlain           = 0
	EncodingPlainDictionary = 2 // how older writers name dictionary indexes
	EncodingRLE             = 3
	EncodingDelta           = 5
	EncodingRLEDictionary   = 8
)

// Header holds the fields of a Parquet page header that Clew uses.
type Header struct {
	Kind         int32
	Uncompressed int // bytes of the body once decompressed
	Compressed   int // bytes of the body as stored
	Values       int // rows, nulls included; for a dictionary its entries
	Encoding     int32
	DefEncoding  int32  // of definition levels; data pages only
	CRC          uint32 // CRC-32 (IEEE) of the body as stored
	HasCRC       bool
}

var errPageHeader = errors.New("damaged page header")

// ParseHeader reads the Thrift compact form of a page header and returns
// its length. It accepts data pages V1 and dictionary pages only.
func ParseHeader(b []byte) (h Header, n int, err error) {
	h.Kind, h.Uncompressed, h.Compressed, h.Values, h.Encoding = -1, -1, -1, -1, -1
	t := thrift.Reader{B: b}
	var inner int16
	t.Fields(0, func(id int16, typ byte) {
		switch {
		case id == 1 && typ == thrift.I32:
			h.Kind = t.I32()
		case id == 2 && typ == thrift.I32:
			h.Uncompressed = int(t.I32())
		case id == 3 && typ == thrift.I32:
			h.Compressed = int(t.I32())
		case id == 4 && typ == thrift.I32:
			h.CRC, h.HasCRC = uint32(t.I32()), true
		case (id == 5 || id == 7) && typ == thrift.Struct:
			inner = id
			t.Fields(1, func(id int16, typ byte) {
				switch {
				case id == 1 && typ == thrift.I32:
					h.Values = int(t.I32())
				case id == 2 && typ == thrift.I32:
					h.Encoding = t.I32()
				case id == 3 && typ == thrift.I32:
					h.DefEncoding = t.I32()
				default:
					t.Skip(typ, 1)
				}
			})
		default:
			t.Skip(typ, 0)
		}
	})
	switch {
	case t.Bad:
		return h, 0, errPageHeader
	case h.Kind != KindData && h.Kind != KindDictionary:
		return h, 0, fmt.Errorf("page of kind %d: want a data page V1 or a dictionary page", h.Kind)
	case h.Kind == KindData && inner != 5 || h.Kind == KindDictionary && inner != 7,
		h.Uncompressed < 0, h.Compressed < 0, h.Values < 0:
		return h, 0, errPageHeader
	}
	return h, t.I, nil
}

// AppendHeader appends the Thrift compact form of a page header, with its
// checksum.
func AppendHeader(dst []byte, h *Header) []byte {
	i32 := func(step byte, v int) {
		dst = append(dst, step<<4|thrift.I32)
		dst = binary.AppendVarint(dst, int64(v))
	}
	i32(1, int(h.Kind))
	i32(1, h.Uncompressed)
	i32(1, h.Compressed)
	i32(1, int(int32(h.CRC)))
	if h.Kind == KindDictionary {
		dst = append(dst, 3<<4|thrift.Struct)
		i32(1, h.Values)
		i32(1, int(h.Encoding))
	} else {
		dst = append(dst, 1<<4|thrift.Struct)
		i32(1, h.Values)
		i32(1, int(h.Encoding))
		i32(1, EncodingRLE) // definition levels
		i32(1, EncodingRLE) // repetition levels
	}
	return append(dst, 0, 0)
}
