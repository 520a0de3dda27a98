package record

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"slices"
	"strconv"
	"strings"

	"github.com/clewtrace/clew/storage/dialect"
)

// The lengths of IDs in bytes.
const (
	traceIDBytes = 16
	spanIDBytes  = 8
)

// ids are the IDs in a line. Each may be nil.
type ids struct {
	trace, span []byte
	// unread is set if the line seems to have a trace ID in a form that cannot be used.
	unread bool
}

// findIDs gives a record the IDs in its line that it lacks. unread is that of ids.
func (r *sent) findIDs() (unread bool) {
	lacksTrace := isZero(r.traceID)
	if !lacksTrace && (r.fromSDK || !isZero(r.spanID)) {
		return false
	}
	if r.fromSDK && !r.mayBeLine() && !slices.ContainsFunc(r.attributes, mayNameTrace) {
		return false
	}
	l := r.fieldsOfLine()
	in := l.ids()
	isInText := in.trace == nil && !r.fromSDK
	if isInText {
		text, _ := r.plainText()
		unread = in.unread
		in = idsInText(text)
	}
	if in.trace != nil && lacksTrace && !r.fromSDK && l.level == 0 && (isInText || l.isPlain()) {
		text, _ := r.plainText()
		l.level = levelInText(text) // or else all lines would be kept, as possible errors
	}
	switch {
	case lacksTrace && in.trace != nil:
		r.traceID = in.trace
		if isZero(r.spanID) {
			r.spanID = in.span
		}
	case bytes.Equal(in.trace, r.traceID):
		r.spanID = in.span
	}
	return unread || in.unread || lacksTrace && isInText && in.trace == nil && r.hasUnknownID()
}

// hasUnknownID reports whether a record whose line was read has a trace ID in a field that the table of loggers lacks.
func (r *sent) hasUnknownID() bool {
	inAttribute := slices.ContainsFunc(r.attributes, func(kv []byte) bool { return holdsTraceID(kv, 0) })
	return inAttribute || hasTraceID(r.body, 0) || hasTraceID(r.line.parsed, 0)
}

// holdsTraceID reports whether a KeyValue is a trace ID under a key that says so, or has one within its value.
func holdsTraceID(kv []byte, depth int) bool {
	value := field(kv, 2)
	return mayNameTrace(field(kv, 1)) && traceIDIn(textOf(value)) != nil || hasTraceID(value, depth+1)
}

// hasTraceID searches the maps and lists among some AnyValue messages.
func hasTraceID(values []byte, depth int) bool {
	for value := range fields(values) {
		if depth > maxLineDepth || value.Num != valueMap && value.Num != valueList {
			continue
		}
		for member := range fields(value.Data) {
			if value.Num == valueMap && holdsTraceID(member.Data, depth) || value.Num == valueList && hasTraceID(member.Data, depth+1) {
				return true
			}
		}
	}
	return false
}

// mayNameTrace is a cheap test of a key, or of a KeyValue, for a name such as trace_id or otelTraceID. Many records of an
// SDK belong to no trace.
func mayNameTrace(kv []byte) bool {
	start := kv[:min(len(kv), maxKey)]
	return bytes.Contains(start, []byte("race")) || bytes.Contains(start, []byte("RACE"))
}

func isZero(id []byte) bool { return !slices.ContainsFunc(id, func(b byte) bool { return b != 0 }) }

// ids returns the first pair of IDs that can be read. A traceparent comes late, because it may be that of the caller.
func (l *line) ids() (in ids) {
	text := func(role dialect.LogRole) []byte { return l.found[role].text() }
	in.trace = traceIDIn(text(dialect.TraceID))
	if in.trace != nil {
		in.span = hexID(text(dialect.SpanID), spanIDBytes)
		return in
	}
	in.trace = hexID(text(dialect.WideTraceID), traceIDBytes)
	if in.trace != nil {
		in.span = decimalID(l.found[dialect.DecimalSpanID].value)
		return in
	}
	in = idsInText(text(dialect.TraceParent))
	in.unread = in.unread || l.found[dialect.WideTraceID].known != nil || len(text(dialect.TraceID)) >= 2*spanIDBytes
	return in
}

// traceIDIn reads a trace ID of 128 or 64 bits, after any path.
func traceIDIn(text []byte) []byte {
	text = text[bytes.LastIndexByte(text, '/')+1:]
	if len(text) == traceIDBytes {
		return hexID(text, traceIDBytes/2)
	}
	return hexID(text, traceIDBytes)
}

// hexID returns the ID of n bytes that a text is, or nil.
func hexID(text []byte, n int) []byte {
	if len(text) != 2*n {
		return nil
	}
	id, err := hex.AppendDecode(nil, text)
	if err != nil || isZero(id) {
		return nil
	}
	return id
}

// decimalID reads an AnyValue. It refuses a double, which has lost digits.
func decimalID(value []byte) []byte {
	n, err := strconv.ParseUint(scalarOf(value), 10, 64)
	if err != nil || memberOf(value).Num == valueDouble {
		return nil
	}
	return binary.BigEndian.AppendUint64(nil, n)
}

// isSeparator reports whether a character ends a word. Those of paths and queries do not, because an ID in a URL is
// what a client has asked for.
func isSeparator(c rune) bool { return c <= ' ' || strings.ContainsRune(`"'()[]{},;|=:-`, c) }

// idsInText finds the IDs in a line of plain text: each after its key, or a trace ID right before a span ID.
func idsInText(text []byte) (in ids) {
	if len(text) > MaxLine {
		return ids{unread: true}
	}
	var previous []byte
	var pair ids
	for word := range bytes.FieldsFuncSeq(text, isSeparator) {
		if len(word) >= 2*spanIDBytes && len(word) <= 2*traceIDBytes {
			in.unread = in.unread || hexID(word, traceIDBytes) != nil
			span := hexID(word, spanIDBytes)
			switch role := roleOfKey(previous); {
			case role == dialect.TraceID && in.trace == nil:
				in.trace = traceIDIn(word)
			case role == dialect.WideTraceID:
				in.unread = true
			case role == dialect.SpanID && in.span == nil:
				in.span = span
			case span != nil && pair.trace == nil:
				pair = ids{trace: hexID(previous, traceIDBytes), span: span}
			}
		}
		previous = word
	}
	if in.trace == nil && pair.trace != nil {
		return pair
	}
	return in
}

// roleOfKey returns the first role of a key, or 0.
func roleOfKey(key []byte) dialect.LogRole {
	if len(key) > maxKey {
		return 0
	}
	for _, k := range paths[string(appendPlain(nil, key))].fields {
		return k.Role
	}
	return 0
}

// leadingWords is the number of words among which a line of plain text has its level. A timestamp has up to eight.
const leadingWords = 16

// levelInText returns the severity of the first level in capitals or after the key "level", or 0.
func levelInText(text []byte) uint64 {
	var previous []byte
	n := 0
	for word := range bytes.FieldsFuncSeq(text, isSeparator) {
		n++
		if n > leadingWords {
			break
		}
		isCapitals := len(word) > 2 && bytes.Equal(word, bytes.ToUpper(word)) && string(word) != "HTTP"
		if severity := SeverityOf(string(word)); severity > 0 && (isCapitals || string(previous) == "level") {
			return severity
		}
		previous = word
	}
	return 0
}
