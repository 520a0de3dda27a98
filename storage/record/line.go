package record

import (
	"bytes"
	"slices"
	"strings"

	"github.com/clewtrace/clew/storage/dialect"
	"github.com/clewtrace/clew/storage/semconv"
)

// A shipper reads what a logger has written, and leaves the line in the body, or parses it into the body or the
// attributes. This file finds the fields of such a line, by the table of loggers.

// line has the fields of a line. It points into its record, and into parsed.
type line struct {
	found [dialect.LogRoles]found
	// level is the highest of all levels, so that a doubt never drops an error.
	level uint64
	// isObject says whether the body is a map, or a text with a JSON object.
	isObject bool
	parsed   []byte
}

// found is the field that has a role. The zero found is none.
type found struct {
	*known
	value  []byte // an AnyValue
	object []byte // the AnyValue that has the field, or nil for an attribute
	stored []byte // the key of the stored attribute in which the field is
	nested int
}

func (f *found) text() []byte { return textOf(f.value) }

// isBetterThan reports whether a field is less nested than another, or else earlier in the table. other may be none.
func (f *found) isBetterThan(other *found) bool {
	return other.known == nil || f.nested < other.nested || f.nested == other.nested && f.rank < other.rank
}

// known is a field of the table.
type known struct {
	dialect.LogField
	rank int
}

// knownPath is what the table says about a path.
type knownPath struct {
	fields []*known
	// goesOn is set if it is the beginning of a longer path.
	goesOn bool
}

// paths has the table by the paths that appendPlain gives.
var paths = func() map[string]knownPath {
	all := map[string]knownPath{}
	rank := 0
	for _, logger := range dialect.Loggers {
		for _, f := range logger.Fields {
			var path []byte
			for key := range strings.SplitSeq(strings.ReplaceAll(f.Path, "_id", ".id"), ".") { // ECS has {"trace": {"id": …}}
				all[string(path)] = knownPath{all[string(path)].fields, true}
				path = appendPlain(path, []byte(key))
			}
			rank++
			all[string(path)] = knownPath{append(all[string(path)].fields, &known{f, rank}), all[string(path)].goesOn}
		}
	}
	return all
}()

// maxKey is longer than any path in the table.
const maxKey = 48

// appendPlain appends a key in lower case, without dots, dashes and underscores.
func appendPlain(path, key []byte) []byte {
	for _, c := range key {
		switch {
		case c >= 'A' && c <= 'Z':
			path = append(path, c|0x20)
		case c != '.' && c != '-' && c != '_':
			path = append(path, c)
		}
	}
	return path
}

// maxLineDepth bounds the objects and lists around a field.
const maxLineDepth = 6

// position says where the fields of an object are.
type position struct {
	path           string // of the object, as appendPlain gives it
	object, stored []byte
	// depth counts the objects and lists around the fields, and nested those with the role Nested.
	depth, nested int
}

var bodyKey = []byte(semconv.LogBody)

// fieldsOfLine reads the record's line, once.
func (r *sent) fieldsOfLine() *line {
	if r.hasLine {
		return r.line
	}
	if r.line == nil {
		r.line = new(line)
	}
	*r.line = line{parsed: r.line.parsed[:0]}
	r.hasLine = true
	for _, kv := range r.attributes {
		key := field(kv, 1)
		r.readField(key, field(kv, 2), position{stored: key})
	}
	if r.kind() != Message { // the body of a message is large, and has what a user wrote
		r.line.isObject = r.readWrapped(r.body, position{stored: bodyKey})
	}
	return r.line
}

// readWrapped reads an AnyValue that may be a whole line, and reports whether it is an object.
func (r *sent) readWrapped(value []byte, at position) bool {
	if memberOf(value).Num != valueMap {
		start := len(r.line.parsed)
		parsed, ok := appendObject(r.line.parsed, textOf(value))
		if !ok {
			return false
		}
		r.line.parsed = parsed
		value = parsed[start:]
	}
	r.readObjects(value, at)
	return true
}

// readObjects reads the fields of an AnyValue that is a map, or a list of maps.
func (r *sent) readObjects(value []byte, at position) {
	at.depth++
	if at.depth > maxLineDepth {
		return
	}
	at.object = value
	for key, inner := range pairs(field(value, valueMap), 1) {
		r.readField(key, inner, at)
	}
	for element := range fields(field(value, valueList)) {
		r.readObjects(element.Data, at)
	}
}

// wrapsLine reports whether a key may hold the line that a program has written, or an object with its level. Docker and
// Elastic's schema have log, and journald has MESSAGE, with a PRIORITY that is the same for all lines.
func wrapsLine(key []byte) bool { return string(key) == "log" || string(key) == "MESSAGE" }

// wrappedText is the field of a line that is wrapped, and is no object.
var wrappedText = &known{dialect.LogField{Role: dialect.Message}, 1 << 20}

func (r *sent) readField(key, value []byte, at position) {
	if len(key) > maxKey {
		return
	}
	if at.path == "" && at.nested == 0 {
		r.raise(key, value)
		if wrapsLine(key) && at.depth <= 2 { // a shipper's object, around Docker's or Elastic's
			if !r.readWrapped(value, position{stored: at.stored, depth: max(at.depth, 1)}) {
				r.note(wrappedText, value, at)
			}
			return
		}
	}
	var space [2 * maxKey]byte
	path := appendPlain(append(space[:0], at.path...), key)
	of := paths[string(path)]
	for _, k := range of.fields {
		r.note(k, value, at)
	}
	if holds := memberOf(value).Num; of.goesOn && (holds == valueMap || holds == valueList) {
		at.path = string(path)
		r.readObjects(value, at)
	}
}

// note keeps a field if it can have its role, and no better field has that.
func (r *sent) note(k *known, value []byte, at position) {
	switch k.Role {
	case dialect.Nested:
		r.readObjects(value, position{stored: at.stored, depth: at.depth, nested: at.nested + 1})
		if memberOf(value).Num == valueMap { // the outermost counts
			r.line.found[k.Role] = found{known: k, value: value}
		}
		return
	case dialect.Level:
		r.line.level = max(r.line.level, commonScale.of(scalarOf(value)))
		return
	case dialect.ErrorType, dialect.ErrorMessage, dialect.ErrorStack, dialect.ErrorFrames:
		if r.fromSDK && !bytes.Equal(at.stored, bodyKey) { // an SDK's appender has already decided what is an exception
			return
		}
	default:
	}
	best := &r.line.found[k.Role]
	this := found{k, value, at.object, at.stored, at.nested}
	// Loggers repeat a key that a child logger has bound, and parsers of JSON take the last.
	isRepeated := best.known == k && len(at.object) > 0 && len(best.object) > 0 && &at.object[0] == &best.object[0]
	if (this.isBetterThan(best) || isRepeated) && fits(k.Role, value) {
		*best = this
	}
}

// fits reports whether an AnyValue can have a role.
func fits(role dialect.LogRole, value []byte) bool {
	switch role {
	case dialect.ErrorFrames:
		return memberOf(firstIn(value)).Num == valueMap
	case dialect.ErrorStack:
		return len(textOf(value)) > 0 || len(textOf(firstIn(value))) > 0
	case dialect.ErrorType, dialect.ErrorMessage:
		return !meansNoError(textOf(value))
	case dialect.TraceID, dialect.SpanID, dialect.WideTraceID, dialect.DecimalSpanID:
		return strings.Trim(scalarOf(value), "0") != "" // loggers write zeros outside a span
	default:
		return len(textOf(value)) > 0
	}
}

// firstIn returns the first element of an AnyValue that is a list, or nil.
func firstIn(value []byte) []byte { return field(field(value, valueList), 1) }

// isPlain reports whether the program has written plain text, also if a shipper has wrapped it.
func (l *line) isPlain() bool {
	message := l.found[dialect.Message].known
	return message == wrappedText || message == nil && !l.isObject
}

// mayBeLine reports, at almost no cost, whether a record may have a message or an exception in the fields of a line.
func (r *sent) mayBeLine() bool {
	if len(r.name) > 0 {
		return false
	}
	body := memberOf(r.body)
	return !r.fromSDK || body.Num == valueMap || bytes.HasPrefix(body.Data, []byte("{"))
}

// message returns the message of a record whose body is an object or is missing, or nil. It is found when the record is
// shown, so that no copy outlasts a redaction.
func (r *sent) message() []byte {
	if !r.mayBeLine() {
		return nil
	}
	l := r.fieldsOfLine()
	if !l.isObject && memberOf(r.body).Num != 0 {
		return nil
	}
	template := &l.found[dialect.Template]
	if message := &l.found[dialect.Message]; message.known != nil && message.isBetterThan(template) {
		return bytes.TrimRight(message.text(), "\r\n")
	}
	if template.known == nil {
		return nil
	}
	values := r.attributes
	if template.object != nil {
		values = keyValuesIn(template.object)
	}
	values = slices.Concat(values, keyValuesIn(l.found[dialect.Nested].value))
	text, _ := newFiller(values).fill(template.text())
	return text
}

// MessageIn returns the message of a body that is a logger's JSON line, or else the body itself.
func MessageIn(body string) string {
	r := sent{body: appendField(nil, valueString, []byte(body))}
	if message := r.message(); len(message) > 0 {
		return string(message)
	}
	return body
}

// keyValuesIn returns the KeyValue messages of an AnyValue that is a map.
func keyValuesIn(value []byte) (all [][]byte) {
	for kv := range fields(field(value, valueMap)) {
		all = append(all, kv.Data)
	}
	return all
}

// plainText returns the body if that is plain text, or else the message of the line, without a terminal's colours.
// stored is the key of the attribute that has it.
func (r *sent) plainText() (text, stored []byte) {
	l := r.fieldsOfLine()
	text = textOf(r.body)
	stored = bodyKey
	if l.isObject || len(text) == 0 {
		text = l.found[dialect.Message].text()
		stored = l.found[dialect.Message].stored
	}
	if len(text) <= MaxLine && bytes.Contains(text, []byte("\x1b")) {
		text = colourCode.ReplaceAll(text, nil)
	}
	return text, stored
}
