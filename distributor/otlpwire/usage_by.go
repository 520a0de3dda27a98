package otlpwire

import (
	"bytes"
	"slices"

	"github.com/clewtrace/clew/storage/trace"
)

// UsageKey is an attribute that UsageBy looks up.
type UsageKey struct {
	Key                string
	OfResource, OfSpan bool
	// Value is the position of its value among those that UsageBy yields.
	Value int
}

// UsageBy divides all bytes of a request that Split accepted by the values of some attributes. It calls
// yield with n values as text, which are empty if missing and valid only during the call. A span's value
// replaces its resource's. What surrounds the spans of a resource is divided evenly among them. Spans are
// parsed only if a key needs that.
func UsageBy(req []byte, keys []UsageKey, n int, yield func(values [][]byte, bytes int)) {
	buffer := make([][]byte, 3*n)
	u := usageBy{keys: keys, ofResource: buffer[:n], ofSpan: buffer[n : 2*n], ofRun: buffer[2*n:], yield: yield}
	readsSpans := slices.ContainsFunc(keys, func(k UsageKey) bool { return k.OfSpan })
	for i := 0; i < len(req); {
		rs, next, err := message(req, i, 1, "")
		if err != nil {
			return
		}
		clear(u.ofResource)
		trace.EachOccurrence(rs, 1, func(resource []byte) { u.lookUp(resource, 1, false, u.ofResource) })
		if !readsSpans || !u.spans(rs, next-i) {
			yield(u.ofResource, next-i)
		}
		i = next
	}
}

type usageBy struct {
	keys                      []UsageKey
	ofResource, ofSpan, ofRun [][]byte
	yield                     func([][]byte, int)
}

// lookUp sets the values that the attributes in a field of a span or resource have.
func (u *usageBy) lookUp(b []byte, field uint32, ofSpan bool, values [][]byte) {
	trace.EachOccurrence(b, field, func(keyValue []byte) {
		var key []byte
		if len(keyValue) > 2 && keyValue[0] == 0x0a && keyValue[1] < 0x80 && 2+int(keyValue[1]) <= len(keyValue) { // the usual encoding
			key = keyValue[2 : 2+keyValue[1]]
		} else {
			trace.EachOccurrence(keyValue, 1, func(k []byte) { key = k })
		}
		for i := range u.keys {
			if k := &u.keys[i]; k.Key == string(key) && (ofSpan && k.OfSpan || !ofSpan && k.OfResource) {
				trace.EachOccurrence(keyValue, 2, func(v []byte) {
					if text := textBytes(v); len(text) > 0 {
						values[k.Value] = text
					}
				})
			}
		}
	})
}

// textBytes is like textOf, but does not copy a string.
func textBytes(v []byte) []byte {
	if len(v) > 0 && v[0] == 0x0a {
		if f, next := trace.NextField(v, 0); next > 0 {
			return f.Data
		}
	}
	return []byte(textOf(v))
}

// spans divides the size of a ResourceSpans among its spans, and yields runs of spans with equal values. It
// returns false if there are no spans.
func (u *usageBy) spans(rs []byte, size int) bool {
	each := func(fn func(span []byte)) {
		trace.EachOccurrence(rs, 2, func(ss []byte) { trace.EachOccurrence(ss, 2, fn) })
	}
	left, around, run := 0, size, 0
	each(func(span []byte) { left, around = left+1, around-len(span) })
	if left == 0 {
		return false
	}
	each(func(span []byte) {
		copy(u.ofSpan, u.ofResource)
		u.lookUp(span, 9, true, u.ofSpan)
		if run > 0 && !slices.EqualFunc(u.ofSpan, u.ofRun, bytes.Equal) {
			u.yield(u.ofRun, run)
			run = 0
		}
		copy(u.ofRun, u.ofSpan)
		share := around / left
		run, around, left = run+len(span)+share, around-share, left-1
	})
	u.yield(u.ofRun, run)
	return true
}
