package record

import (
	"bytes"
	"encoding/json"
	"math"
	"strconv"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/clewtrace/clew/storage/trace"
)

// MaxLine is the length in bytes above which a text is neither parsed nor searched.
const MaxLine = 256 << 10

// maxJSONDepth is the depth of objects and lists below which values are left empty.
const maxJSONDepth = 16

// appendObject appends a text as an AnyValue, if it is a JSON object. A line then has the same form as one that a
// shipper has parsed.
func appendObject(b, text []byte) (_ []byte, ok bool) {
	if len(text) > MaxLine || !bytes.HasPrefix(text, []byte("{")) || !json.Valid(text) {
		return b, false
	}
	t := transcoder{rest: text, out: b}
	t.value(0)
	return t.out, true
}

// transcoder turns JSON into OTLP. It checks nothing, so the JSON must be valid.
type transcoder struct{ rest, out []byte }

// next skips the spaces and separators before a token, and returns its first byte.
func (t *transcoder) next() byte {
	for t.rest[0] <= ' ' || t.rest[0] == ',' || t.rest[0] == ':' {
		t.rest = t.rest[1:]
	}
	return t.rest[0]
}

// value appends the next value as the fields of an AnyValue.
func (t *transcoder) value(depth int) {
	switch t.next() {
	case '{':
		t.members(valueMap, depth)
	case '[':
		t.members(valueList, depth)
	case '"':
		t.out = appendField(t.out, valueString, t.text())
	default:
		end := bytes.IndexAny(t.rest, ",]} \t\r\n")
		t.out = appendLiteral(t.out, string(t.rest[:end]))
		t.rest = t.rest[end:]
	}
}

// members appends an object or a list.
func (t *transcoder) members(num byte, depth int) {
	before := len(t.out)
	start := t.open(num)
	t.rest = t.rest[1:]
	for t.next() != '}' && t.rest[0] != ']' {
		member := t.open(1)
		if num == valueMap {
			t.out = appendField(t.out, 1, t.text())
			value := t.open(2)
			t.value(depth + 1)
			t.close(value)
		} else {
			t.value(depth + 1)
		}
		t.close(member)
	}
	t.rest = t.rest[1:]
	if depth > maxJSONDepth { // closing a field moves its bytes, once for each level
		t.out = t.out[:before]
		return
	}
	t.close(start)
}

func (t *transcoder) open(num byte) (start int) {
	t.out, start = open(t.out, num)
	return start
}

func (t *transcoder) close(start int) { t.out = trace.CloseField(t.out, start) }

// text returns the next string without its quotes and escapes.
func (t *transcoder) text() []byte {
	end := 1
	isEscaped := false
	for ; t.rest[end] != '"'; end++ {
		if t.rest[end] == '\\' {
			isEscaped = true
			end++
		}
	}
	quoted := t.rest[:end+1]
	t.rest = t.rest[end+1:]
	if !isEscaped && utf8.Valid(quoted) {
		return quoted[1:end]
	}
	var text string
	if json.Unmarshal(quoted, &text) != nil {
		return nil
	}
	return []byte(text)
}

// appendLiteral appends a number, a boolean or null. An integer that needs all 64 bits may be an ID, so it becomes a
// string, which keeps its digits.
func appendLiteral(b []byte, literal string) []byte {
	switch literal {
	case "null":
		return b
	case "true", "false":
		return protowire.AppendVarint(append(b, valueBool<<3|wireVarint), protowire.EncodeBool(literal == "true"))
	}
	if n, err := strconv.ParseInt(literal, 10, 64); err == nil {
		return protowire.AppendVarint(append(b, valueInt<<3|wireVarint), uint64(n))
	}
	_, notUnsigned := strconv.ParseUint(literal, 10, 64)
	number, err := strconv.ParseFloat(literal, 64)
	if notUnsigned == nil || err != nil {
		return appendField(b, valueString, literal)
	}
	return protowire.AppendFixed64(append(b, valueDouble<<3|wireFixed64), math.Float64bits(number))
}
