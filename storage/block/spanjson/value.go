// Package spanjson encodes the parts of a span that a block stores as OTLP bytes or as attrs_rest, so that
// SQL engines can read them. storage/FORMAT.md specifies the JSON, under "Columns for SQL".
//
// The result is valid JSON in valid UTF-8, without repeated keys, whatever the input is. Package
// encoding/json is not used because it would need every span decoded first, which takes as much CPU as the
// rest of writing a block.
package spanjson

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"math"
	"strconv"
	"unicode/utf8"

	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/trace"
)

// The wire types of protobuf.
const (
	wireVarint  = 0
	wireFixed64 = 1
	wireBytes   = 2
)

// maxDepth is above the nesting that ingesters accept, and stops the recursion on damaged bytes.
const maxDepth = 64

// AppendValid appends text with each run of invalid UTF-8 replaced by U+FFFD.
func AppendValid(dst, text []byte) []byte { return append(dst, valid(text)...) }

func valid(text []byte) []byte {
	if utf8.Valid(text) {
		return text
	}
	return bytes.ToValidUTF8(text, []byte("\uFFFD"))
}

// escapes has, for each byte that needs an escape sequence, the letter after the backslash.
var escapes = func() (table [256]byte) {
	for c := range 0x20 {
		table[c] = 'u'
	}
	table['"'], table['\\'], table['\n'], table['\r'], table['\t'] = '"', '\\', 'n', 'r', 't'
	return table
}()

// isPlain reports whether a text is ASCII that needs no escape sequence. It tests eight bytes at a time.
func isPlain(text []byte) bool {
	const ones = 0x0101010101010101
	var found uint64 // has the highest bit of some byte if the text is not plain
	for ; len(text) >= 8; text = text[8:] {
		w := binary.LittleEndian.Uint64(text)
		found |= w | (w - 0x20*ones) | ((w ^ '"'*ones) - ones) | ((w ^ '\\'*ones) - ones)
	}
	for _, c := range text {
		if escapes[c] != 0 || c >= utf8.RuneSelf {
			return false
		}
	}
	return found&(0x80*ones) == 0
}

func appendString(dst, text []byte) []byte {
	const digits = "0123456789abcdef"
	dst = append(dst, '"')
	if isPlain(text) {
		return append(append(dst, text...), '"')
	}
	text = valid(text)
	from := 0
	for i, c := range text {
		if letter := escapes[c]; letter != 0 {
			dst, from = append(append(dst, text[from:i]...), '\\', letter), i+1
			if letter == 'u' {
				dst = append(dst, '0', '0', digits[c>>4], digits[c&15])
			}
		}
	}
	return append(append(dst, text[from:]...), '"')
}

func appendDouble(dst []byte, f float64) []byte {
	switch {
	case math.IsNaN(f):
		return append(dst, `"NaN"`...)
	case math.IsInf(f, 1):
		return append(dst, `"Infinity"`...)
	case math.IsInf(f, -1):
		return append(dst, `"-Infinity"`...)
	}
	from := len(dst)
	if dst = strconv.AppendFloat(dst, f, 'g', -1, 64); !bytes.ContainsAny(dst[from:], ".e") {
		dst = append(dst, ".0"...)
	}
	return dst
}

// appendTyped appends a value as index.NextRestValue returns it.
func appendTyped(dst []byte, typ columns.ValueType, bits uint64, val []byte) []byte {
	switch typ {
	case columns.String:
		return appendString(dst, val)
	case columns.Bool:
		return strconv.AppendBool(dst, bits != 0)
	case columns.Int:
		return strconv.AppendInt(dst, int64(bits), 10)
	case columns.Double:
		return appendDouble(dst, math.Float64frombits(bits))
	case columns.Bytes:
		return append(base64.StdEncoding.AppendEncode(append(dst, '"'), val), '"')
	case columns.Any:
		return AppendValue(dst, val)
	}
	return append(dst, "null"...)
}

// AppendValue appends an OTLP AnyValue.
func AppendValue(dst, value []byte) []byte { return appendValue(dst, value, 0) }

// The fields of AnyValue that hold other values.
const arrayValue, mapValue = 5, 6

// members has the wire type and the value type of each field of AnyValue.
var members = [...]struct {
	wire uint8
	typ  columns.ValueType
}{1: {wireBytes, columns.String}, 2: {wireVarint, columns.Bool}, 3: {wireVarint, columns.Int}, 4: {wireFixed64, columns.Double},
	arrayValue: {wire: wireBytes}, mapValue: {wire: wireBytes}, 7: {wireBytes, columns.Bytes}}

func appendValue(dst, value []byte, depth int) []byte {
	var last trace.Field // as in protobuf, the last member of the oneof counts
	for f := range fields(value) {
		if f.Num < uint32(len(members)) && f.Wire == members[f.Num].wire && depth <= maxDepth {
			last = f
		}
	}
	switch last.Num {
	case arrayValue:
		dst = append(dst, '[')
		for element := range messages(last.Data, 1) {
			dst = appendValue(separate(dst), element, depth+1)
		}
		return append(dst, ']')
	case mapValue:
		var keys keySet
		return append(keys.appendPairs(append(dst, '{'), last.Data, 1, depth+1), '}')
	}
	return appendTyped(dst, members[last.Num].typ, last.Val, last.Data)
}

// separate appends a comma, unless dst ends with the opening of an array or an object.
func separate(dst []byte) []byte {
	if c := dst[len(dst)-1]; c == '[' || c == '{' {
		return dst
	}
	return append(dst, ',')
}

// fields yields the fields of a message, up to the first malformed one.
func fields(b []byte) func(yield func(trace.Field) bool) {
	return func(yield func(trace.Field) bool) {
		for i := 0; i < len(b); {
			f, next := trace.NextField(b, i)
			if i = next; next < 0 || !yield(f) {
				return
			}
		}
	}
}

// messages yields the values of a repeated field of messages.
func messages(b []byte, num uint32) func(yield func([]byte) bool) {
	return func(yield func([]byte) bool) {
		for f := range fields(b) {
			if f.Num == num && f.Wire == wireBytes && !yield(f.Data) {
				return
			}
		}
	}
}

// firstFields has the fields 1 to 3 of a message. Of a repeated field it has the last value.
type firstFields [4]trace.Field

func (out *firstFields) read(b []byte) {
	for f := range fields(b) {
		if f.Num < uint32(len(out)) {
			out[f.Num] = f
		}
	}
}

// keySet has the keys of one JSON object. It allocates only for large objects.
type keySet struct {
	few  [16][]byte
	n    int
	many map[string]bool
}

// add reports whether the key is new.
func (s *keySet) add(key []byte) bool {
	for _, k := range s.few[:s.n] {
		if bytes.Equal(k, key) {
			return false
		}
	}
	switch {
	case s.n < len(s.few):
		s.few[s.n] = key
		s.n++
	case s.many == nil:
		s.many = map[string]bool{string(key): true}
	case s.many[string(key)]:
		return false
	default:
		s.many[string(key)] = true
	}
	return true
}

// appendPairs appends the KeyValue messages in field num of b as members of the object that dst ends in.
func (s *keySet) appendPairs(dst, b []byte, num uint32, depth int) []byte {
	for pair := range messages(b, num) {
		var f firstFields
		if f.read(pair); s.add(valid(f[1].Data)) {
			dst = appendValue(append(appendString(separate(dst), f[1].Data), ':'), f[2].Data, depth)
		}
	}
	return dst
}
