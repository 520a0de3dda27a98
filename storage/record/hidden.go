package record

import (
	"bytes"
	"slices"

	"github.com/clewtrace/clew/storage/dialect"
	"github.com/clewtrace/clew/storage/semconv"
)

// The distributor drops and hashes the attributes of a converted record by their names, as it does those of spans. This
// file is about the texts of a record, in which a value has no name.

// Removed is the body of a record whose texts were removed.
const Removed = "[text removed: it may hold an attribute that is dropped or hashed]"

var removedBody = appendField(nil, valueString, Removed)

// textRoles are those of the fields in which a program says in words what has happened.
var textRoles = []dialect.LogRole{dialect.Message, dialect.ErrorMessage, dialect.ErrorStack, dialect.ErrorFrames}

// removeTexts removes the body, and the attributes that hold a line, a message or a stack trace. It counts them as
// dropped, and leaves a body that says so.
func (r *sent) removeTexts() {
	l := r.fieldsOfLine()
	before := len(r.attributes)
	r.attributes = slices.DeleteFunc(r.attributes, func(kv []byte) bool {
		key := field(kv, 1)
		isSource := func(role dialect.LogRole) bool {
			return l.found[role].known != nil && bytes.Equal(l.found[role].stored, key)
		}
		return namesText(key) || slices.ContainsFunc(textRoles, isSource)
	})
	removed := before - len(r.attributes)
	if memberOf(r.body).Num != 0 {
		removed++
	}
	if removed > 0 {
		r.dropped += uint64(removed)
		r.body = removedBody
	}
}

// namesText reports whether a shipper or a logger keeps a line, a message or a stack trace under a key.
func namesText(key []byte) bool {
	if wrapsLine(key) || string(key) == semconv.LogBody || string(key) == semconv.LogOriginal {
		return true
	}
	return len(key) <= maxKey && slices.ContainsFunc(paths[string(appendPlain(nil, key))].fields, func(k *known) bool {
		return slices.Contains(textRoles, k.Role)
	})
}

// memberFinder looks for the members of maps that a tenant hides.
type memberFinder struct {
	hides func(path []byte, own int) bool
	path  []byte
}

// exposeMembers turns each text of a record that is a JSON object with a hidden member into a map, where the
// distributor finds that member. It reports whether the record has any hidden member. hides may be nil.
func (r *sent) exposeMembers(hides func(path []byte, own int) bool) (found bool) {
	if hides == nil {
		return false
	}
	f := memberFinder{hides: hides}
	if value := f.withHidden(bodyKey, r.body); value != nil {
		r.body = value
		found = true
	}
	for i, kv := range r.attributes {
		key := field(kv, 1)
		if value := f.withHidden(key, field(kv, 2)); value != nil {
			r.attributes[i] = appendField(appendField(nil, 1, key), 2, value)
			found = true
		}
	}
	return found
}

// withHidden returns the value of an attribute, parsed if it is a JSON object, or nil if it has no hidden member.
func (f *memberFinder) withHidden(key, value []byte) []byte {
	if parsed, ok := appendObject(nil, bytes.TrimSpace(field(value, valueString))); ok {
		value = parsed
	}
	f.path = append(f.path[:0], key...)
	if !f.hasHidden(value, 0) {
		return nil
	}
	return value
}

// maxValueDepth is more than the ingester accepts.
const maxValueDepth = 64

func (f *memberFinder) hasHidden(value []byte, depth int) bool {
	if depth > maxValueDepth {
		return false
	}
	outer := len(f.path)
	for key, inner := range pairs(field(value, valueMap), 1) {
		f.path = append(append(f.path[:outer], '.'), key...)
		if f.hides(f.path, outer+1) || f.hasHidden(inner, depth+1) {
			return true
		}
	}
	for element := range fields(field(value, valueList)) {
		f.path = f.path[:outer]
		if f.hasHidden(element.Data, depth+1) {
			return true
		}
	}
	return false
}
