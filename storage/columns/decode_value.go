package columns

import (
	"encoding/binary"
	"slices"

	"github.com/clewtrace/clew/storage/trace"
)

// Tags of the fields of a KeyValue and of an AnyValue.
const (
	tagKey    = 1<<3 | 2
	tagValue  = 2<<3 | 2
	tagString = 1<<3 | 2
	tagBool   = 2 << 3
	tagInt    = 3 << 3
	tagDouble = 4<<3 | 1
)

// shortField returns the payload range [from, to) of the length-delimited field at b[i], which has a
// one-byte tag. to exceeds len(b) if the payload is truncated or has 16 KiB or more. i+2 must be an index
// in b.
func shortField(b []byte, i int) (from, to int) {
	if n := int(b[i+1]); n < 0x80 {
		return i + 2, i + 2 + n
	} else if high := int(b[i+2]); high < 0x80 {
		return i + 3, i + 3 + n&0x7f + high<<7
	}
	return 0, len(b) + 1
}

// usualAttr is the fast path for a KeyValue field at the start of b that has one key and one string, bool
// or number. The key may come first, as most encoders write it, or last, as the Collector does. size is
// the length of the field. It is 0 for any other field, which needs parseKeyValue.
func usualAttr(b []byte) (key []byte, typ ValueType, v value, size int) {
	if len(b) < 3 {
		return nil, 0, v, 0
	}
	i, end := shortField(b, 0)
	if end > len(b) || i+2 >= end {
		return nil, 0, v, 0
	}
	from1, to1 := shortField(b, i)
	if to1+2 >= end {
		return nil, 0, v, 0
	}
	from2, to2 := shortField(b, to1)
	var val []byte
	switch {
	case to2 != end:
	case b[i] == tagKey && b[to1] == tagValue:
		key, val = b[from1:to1], b[from2:to2]
	case b[i] == tagValue && b[to1] == tagKey:
		key, val = b[from2:to2], b[from1:to1]
	}
	if len(val) < 2 {
		return nil, 0, v, 0
	}
	switch val[0] {
	case tagString:
		if val[1] < 0x80 && int(val[1]) == len(val)-2 {
			return key, String, value{data: val[2:]}, end
		}
		if len(val) > 2 {
			if from, to := shortField(val, 0); to == len(val) {
				return key, String, value{data: val[from:]}, end
			}
		}
	case tagInt:
		if bits, n := binary.Uvarint(val[1:]); n == len(val)-1 {
			return key, Int, value{bits: bits}, end
		}
	case tagBool:
		if len(val) == 2 && val[1] <= 1 {
			return key, Bool, value{bits: uint64(val[1])}, end
		}
	case tagDouble:
		if len(val) == 9 {
			return key, Double, value{bits: binary.LittleEndian.Uint64(val[1:])}, end
		}
	}
	return nil, 0, v, 0
}

// parseKeyValue reads a KeyValue message. Odd but legal encodings (fields
// repeated, several members of the oneof) keep their meaning: the last wins,
// as protobuf says. data aliases b.
func parseKeyValue(b []byte) (key []byte, typ ValueType, v value, ok bool) {
	var val []byte
	for i := 0; i < len(b); {
		f, n := trace.NextField(b, i)
		if n < 0 {
			return nil, 0, v, false
		}
		if f.Num < uint32(len(keyValueWire)) && f.Wire != keyValueWire[f.Num] {
			return nil, 0, v, false
		}
		if f.Wire == 2 {
			switch f.Num {
			case 1:
				key = f.Data
			case 2:
				if val == nil {
					val = slices.Clip(f.Data) // so that append copies it
				} else {
					val = append(val, f.Data...) // protobuf merges by concatenation
				}
			}
		}
		i = n
	}
	typ, v, ok = parseAnyValue(val)
	return key, typ, v, ok
}

func parseAnyValue(b []byte) (typ ValueType, v value, ok bool) {
	if len(b) == 0 {
		return Empty, v, true
	}
	f, n := trace.NextField(b, 0)
	if n < 0 || f.Num < uint32(len(anyWire)) && f.Wire != anyWire[f.Num] {
		return 0, v, false
	}
	if n != len(b) {
		return Any, value{data: b}, validAny(b, 0)
	}
	switch {
	case f.Num == 1 && f.Wire == 2:
		return String, value{data: f.Data}, true
	case f.Num == 2 && f.Wire == 0:
		v.bits = min(f.Val, 1)
		return Bool, v, true
	case f.Num == 3 && f.Wire == 0:
		v.bits = f.Val
		return Int, v, true
	case f.Num == 4 && f.Wire == 1:
		v.bits = f.Val
		return Double, v, true
	case f.Num == 7 && f.Wire == 2:
		return Bytes, value{data: f.Data}, true
	}
	return Any, value{data: b}, validAny(b, 0)
}

func parseStatus(b []byte) (code int32, msg []byte, ok bool) {
	for i := 0; i < len(b); {
		f, n := trace.NextField(b, i)
		if n < 0 {
			return 0, nil, false
		}
		switch {
		case f.Num == 2 && f.Wire != 2, f.Num == 3 && f.Wire != 0:
			return 0, nil, false
		case f.Num == 2 && f.Wire == 2:
			msg = f.Data
		case f.Num == 3 && f.Wire == 0:
			code = int32(f.Val)
		}
		i = n
	}
	return code, msg, true
}
