package columns

import (
	"bytes"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace"
)

// Lists reads fields of events and links. It allocates the elements of many lists together. The zero value
// is ready to use. It is not safe for concurrent use.
type Lists struct {
	buf []storage.Value
	// likely is how many more spans are walked without a search for the key first, because one before had its text.
	likely int
}

// likelyRun is Lists.likely after a search that has found the key.
const likelyRun = 7

// Of returns a list with one element per event or link of a span, up to the last that has the field. ok is
// false if none has it. raw is the wire form of the span's events or links, and start is the span's start
// time. The result aliases raw.
func (l *Lists) Of(f storage.Field, raw []byte, start uint64) (v storage.Value, ok bool) {
	switch {
	case l.likely > 0:
		l.likely--
	case bytes.Contains(raw, []byte(f.Key)): // for a rare key, cheaper than walking messages
		l.likely = likelyRun
	default:
		return v, false
	}
	from, there := len(l.buf), 0 // there counts the elements up to the last that has a value
	for i := 0; i < len(raw); {
		m, n := trace.NextField(raw, i)
		if n < 0 {
			break
		}
		if len(l.buf) == cap(l.buf) { // only the current list moves; earlier lists stay in the old buffer
			from = l.grow(from)
		}
		e, has := element(f, m.Data, start)
		if l.buf = append(l.buf, e); has {
			there = len(l.buf) - from
		}
		i = n
	}
	l.buf = l.buf[:from+there]
	if there == 0 {
		return v, false
	}
	return storage.Value{Type: storage.List, List: l.buf[from:len(l.buf):len(l.buf)]}, true
}

// grow allocates a new buffer and copies the current list, which starts at from, into it. It returns the
// list's new start.
func (l *Lists) grow(from int) int {
	open := l.buf[from:]
	l.buf = append(make([]storage.Value, 0, max(64, 2*len(open))), open...)
	return 0
}

// element returns a field of one event or link.
func element(f storage.Field, b []byte, start uint64) (v storage.Value, ok bool) {
	switch f.Of {
	case storage.OfEvent:
		return first(b, 3, f.Key)
	case storage.OfLink:
		return first(b, 4, f.Key)
	case storage.OfEventName:
		return storage.Value{Type: storage.Text, Text: aliasOf(last(b, 2).Data)}, true
	case storage.OfEventTime:
		return storage.Value{Type: storage.Int, Num: last(b, 1).Val - start}, true
	case storage.OfLinkTrace:
		return storage.Value{Type: storage.Bytes, Text: idOf(last(b, 1).Data, 16)}, true
	case storage.OfLinkSpan:
		return storage.Value{Type: storage.Bytes, Text: idOf(last(b, 2).Data, 8)}, true
	}
	return v, false
}

// last returns the last occurrence of field num in b, which is the one that protobuf uses.
func last(b []byte, num uint32) (out trace.Field) {
	for i := 0; i < len(b); {
		f, n := trace.NextField(b, i)
		if n < 0 {
			break
		}
		if f.Num == num {
			out = f
		}
		i = n
	}
	return out
}

// idOf returns an ID of a link, or zeros if it is missing.
func idOf(b []byte, size int) string {
	if len(b) != size {
		return string(make([]byte, size))
	}
	return aliasOf(b)
}
