package otlpwire

import (
	"time"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/clewtrace/clew/storage/tenant/limits"
	"github.com/clewtrace/clew/storage/tenant/reasons"
	"github.com/clewtrace/clew/storage/trace"
)

// TruncatedKey is the attribute that lists the attributes whose values were truncated.
const TruncatedKey = "clew.truncated"

// Edits counts what an Editor has changed.
type Edits struct {
	DroppedSpans                                       map[string]int // spans by reason; nil if there are none
	DroppedAttributes, HashedAttributes, CutAttributes int            // attributes
}

// Editor applies a tenant's limits to requests. The zero Editor is ready to use. It is not safe for
// concurrent use.
type Editor struct {
	rules  *limits.Rules
	out    []byte
	cut    [][]byte // keys of the truncated attributes in the messages being written
	edits  Edits
	scope  limits.Scope // of the attribute whose value is being written
	path   []byte       // its key, and those of the maps around the current value, each followed by a dot
	oldest uint64       // the earliest allowed span end; 0 means unlimited
	newest uint64       // the latest allowed span start; 0 means unlimited
}

// Edit applies rules to the spans and attributes of an ExportTraceServiceRequest. The result is valid
// until the next Edit. Malformed parts are left unchanged for Split to reject. Equal requests get equal
// attributes, so a retried push is still recognized as a duplicate.
func (e *Editor) Edit(req []byte, rules *limits.Rules, now time.Time) ([]byte, Edits) {
	*e = Editor{rules: rules, out: e.out[:0], cut: e.cut[:0], path: e.path[:0]}
	if rules.MaxAge > 0 {
		e.oldest = uint64(max(now.Add(-rules.MaxAge).UnixNano(), 1))
	}
	if rules.MaxAhead > 0 {
		e.newest = uint64(now.Add(rules.MaxAhead).UnixNano())
	}
	e.each(req, func(f trace.Field) bool {
		return f.Num == 1 && e.inside(1, f.Data, e.resourceSpans)
	})
	return e.out, e.edits
}

// each walks a message and copies the fields that edit does not handle. From the first malformed field on,
// it copies the rest unchanged.
func (e *Editor) each(b []byte, edit func(trace.Field) bool) {
	for i := 0; i < len(b); {
		f, next := trace.NextField(b, i)
		if next < 0 {
			e.out = append(e.out, b[i:]...)
			return
		}
		if f.Wire != 2 || !edit(f) {
			e.out = append(e.out, b[i:next]...)
		}
		i = next
	}
}

// inside writes a message in field num.
func (e *Editor) inside(num byte, b []byte, write func([]byte)) bool {
	at := e.open(num)
	write(b)
	e.close(at)
	return true
}

// open starts a message in field num and reserves one byte for its length. close widens the length if
// needed.
func (e *Editor) open(num byte) (at int) {
	e.out = append(e.out, num<<3|2, 0)
	return len(e.out)
}

func (e *Editor) close(at int) { e.out = trace.CloseField(e.out, at) }

// oldScopeSpans is the field in which early senders have their spans. It is stored with the resource.
const oldScopeSpans = 1000

func (e *Editor) resourceSpans(b []byte) {
	e.each(b, func(f trace.Field) bool {
		switch f.Num {
		case 1:
			return e.inside(1, f.Data, func(b []byte) { e.attributes(b, 1, limits.Resource) })
		case 2:
			return e.inside(2, f.Data, e.scopeSpans)
		case oldScopeSpans:
			e.out = append(protowire.AppendTag(e.out, oldScopeSpans, protowire.BytesType), 0)
			at := len(e.out)
			e.scopeSpans(f.Data)
			e.close(at)
			return true
		}
		return false
	})
}

func (e *Editor) scopeSpans(b []byte) {
	e.each(b, func(f trace.Field) bool {
		switch f.Num {
		case 1:
			return e.inside(1, f.Data, func(b []byte) { e.attributes(b, 3, limits.Instrumentation) })
		case 2:
			return e.dropsSpan(f.Data) || e.inside(2, f.Data, func(b []byte) { e.attributes(b, 9, limits.Span) })
		}
		return false
	})
}

// dropsSpan reports whether a span is too old or too far in the future, and counts it if so.
func (e *Editor) dropsSpan(span []byte) bool {
	if e.oldest == 0 && e.newest == 0 {
		return false
	}
	var start, end uint64
	for i := 0; i < len(span); {
		f, next := trace.NextField(span, i)
		if next < 0 {
			return false
		}
		if f.Wire == 1 && f.Num == 7 {
			start = f.Val
		} else if f.Wire == 1 && f.Num == 8 {
			end = f.Val
		}
		i = next
	}
	reason := ""
	switch {
	case max(start, end) < e.oldest:
		reason = reasons.TooOld
	case e.newest > 0 && start > e.newest:
		reason = reasons.TooFarAhead
	default:
		return false
	}
	if e.edits.DroppedSpans == nil {
		e.edits.DroppedSpans = map[string]int{}
	}
	e.edits.DroppedSpans[reason]++
	return true
}

// attributes writes a message whose attributes are in field num. If it truncates any values, it adds
// TruncatedKey.
func (e *Editor) attributes(b []byte, num uint32, scope limits.Scope) {
	if most := e.rules.MaxBytes; (most == 0 || len(b) <= most) && !e.rules.Names(scope) {
		e.out = append(e.out, b...) // no rule can apply
		return
	}
	before := len(e.cut)
	e.each(b, func(f trace.Field) bool {
		switch {
		case f.Num == num:
			return e.attribute(f.Data, byte(num), scope)
		case scope == limits.Span && f.Num == 11:
			return e.inside(11, f.Data, func(b []byte) { e.attributes(b, 3, limits.Event) })
		case scope == limits.Span && f.Num == 13:
			return e.inside(13, f.Data, func(b []byte) { e.attributes(b, 4, limits.Link) })
		}
		return false
	})
	if len(e.cut) == before {
		return
	}
	at := e.open(byte(num))
	e.text(1, TruncatedKey)
	value := e.open(2)
	array := e.open(5)
	for _, key := range e.cut[before:] {
		one := e.open(1)
		e.text(1, string(key))
		e.close(one)
	}
	e.close(array)
	e.close(value)
	e.close(at)
	e.cut = e.cut[:before]
}

func (e *Editor) text(num byte, s string) {
	at := e.open(num)
	e.out = append(e.out, s...)
	e.close(at)
}

// attribute applies the rules to a KeyValue. It returns false if the caller must copy the attribute
// unchanged.
func (e *Editor) attribute(kv []byte, num byte, scope limits.Scope) bool {
	key, value, ok := keyAndValue(kv)
	if !ok {
		return false
	}
	if e.hide(e.rules.Of(scope, key), num, key, value) {
		return true
	}
	mayBeCut := e.rules.MaxBytes > 0 && len(value) > e.rules.MaxBytes
	if !mayBeCut && (!e.rules.NamesMembers(scope) || isSingle(value)) {
		return false
	}
	start := len(e.out)
	was := e.edits
	e.scope = scope
	e.path = append(append(e.path[:0], key...), '.')
	at := e.open(num)
	e.text(1, string(key))
	e.inside(2, value, func(b []byte) { e.value(b, 0) })
	e.close(at)
	switch {
	case e.edits.CutAttributes > was.CutAttributes:
		e.edits.CutAttributes = was.CutAttributes + 1 // count the attribute once, however many elements were truncated
		e.cut = append(e.cut, key)
	case e.edits.DroppedAttributes == was.DroppedAttributes && e.edits.HashedAttributes == was.HashedAttributes:
		e.out = e.out[:start]
		return false
	}
	return true
}

// keyAndValue returns the fields of a KeyValue, and whether it is well formed.
func keyAndValue(kv []byte) (key, value []byte, ok bool) {
	for i := 0; i < len(kv); {
		f, next := trace.NextField(kv, i)
		if next < 0 {
			return nil, nil, false
		}
		if f.Wire == 2 && f.Num == 1 {
			key = f.Data
		} else if f.Wire == 2 && f.Num == 2 {
			value = f.Data
		}
		i = next
	}
	return key, value, true
}

// isSingle reports whether an AnyValue has neither a list nor a map.
func isSingle(value []byte) bool {
	if len(value) == 0 {
		return true
	}
	f, next := trace.NextField(value, 0)
	return next == len(value) && f.Num != 5 && f.Num != 6
}

// hide drops or hashes the KeyValue in field num. It returns false, and writes nothing, if the action is to keep it.
func (e *Editor) hide(action limits.Action, num byte, key, value []byte) bool {
	switch action {
	case limits.Drop:
		e.edits.DroppedAttributes++
	case limits.Hash:
		e.edits.HashedAttributes++
		at := e.open(num)
		e.text(1, string(key))
		v := e.open(2)
		text := e.open(1)
		e.out = e.rules.Hash(e.out, plain(value))
		e.close(text)
		e.close(v)
		e.close(at)
	default:
		return false
	}
	return true
}

// plain returns the bytes to hash for an AnyValue: the content of a string, or the wire form of any other
// type.
func plain(value []byte) []byte {
	if len(value) > 0 {
		if f, next := trace.NextField(value, 0); next == len(value) && f.Num == 1 && f.Wire == 2 {
			return f.Data
		}
	}
	return value
}

// maxDepth is the nesting depth at which the Editor stops inspecting values. Deeper values are rejected
// later.
const maxDepth = 64

// value writes an AnyValue with its long strings and byte arrays truncated, and the named members of its maps hidden.
func (e *Editor) value(b []byte, depth int) {
	if depth > maxDepth {
		e.out = append(e.out, b...)
		return
	}
	e.each(b, func(f trace.Field) bool {
		switch f.Num {
		case 1, 7:
			most := e.rules.MaxBytes
			if most == 0 || len(f.Data) <= most {
				return false
			}
			for f.Num == 1 && most > 0 && e.rules.MaxBytes-most < utf8.UTFMax && !utf8.RuneStart(f.Data[most]) {
				most--
			}
			e.edits.CutAttributes++
			e.text(byte(f.Num), string(f.Data[:most]))
			return true
		case 5:
			return e.inside(5, f.Data, func(b []byte) {
				e.each(b, func(f trace.Field) bool {
					return f.Num == 1 && e.inside(1, f.Data, func(b []byte) { e.value(b, depth+1) })
				})
			})
		case 6:
			return e.inside(6, f.Data, func(b []byte) {
				e.each(b, func(f trace.Field) bool { return f.Num == 1 && e.member(f.Data, depth) })
			})
		}
		return false
	})
}

// member is attribute for a KeyValue in a map.
func (e *Editor) member(kv []byte, depth int) bool {
	key, value, ok := keyAndValue(kv)
	if !ok {
		return false
	}
	own := len(e.path)
	e.path = append(e.path, key...)
	if !e.hide(e.rules.OfMember(e.scope, e.path, own), 1, key, value) {
		e.path = append(e.path, '.')
		e.inside(1, kv, func(b []byte) {
			e.each(b, func(f trace.Field) bool {
				return f.Num == 2 && e.inside(2, f.Data, func(b []byte) { e.value(b, depth+1) })
			})
		})
	}
	e.path = e.path[:own]
	return true
}
