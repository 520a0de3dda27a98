package columns

import (
	"encoding/binary"
	"math"
	"math/bits"
	"slices"
	"unsafe"

	"github.com/clewtrace/clew/storage/prefetch"
)

// template is the attributes of the last span of one operation, as they were written and as they
// were understood. The next span is compared with it byte by byte. What is the same is not read at
// all, and where it differs the template is changed, until it is that span.
//
// A template is a guess: what it does not know costs time and nothing else.
type template struct {
	service, name uint32 // numbers
	kind          int32
	bound         bool // the four fields around are set; else it stands for any operation
	op            uint32

	open    bool // it is among lookups.templates
	shaped  bool // shape is that of entries
	shape   uint32
	entries []templateEntry
	// raw is the fields of entries, one after the other. While it is empty their values and sizes
	// mean nothing.
	raw   []byte
	bytes int64 // of entries and raw, as templates has counted them
}

// templateEntry is one attribute of a template.
type templateEntry struct {
	first, last uint32 // its slots, which are the same one unless it takes two
	attr        uint32
	size        uint16 // in raw
	typ         ValueType
	slots       uint8
	open        bool // first is a place in lookups.values, and no code yet
	// A text lies behind head bytes of its field and before tail bytes. head is 0 if that is not known.
	head, tail uint8
}

const (
	templateSize      = int64(unsafe.Sizeof(template{}))
	templateEntrySize = int64(unsafe.Sizeof(templateEntry{}))
	// maxTemplates bounds the templates of a Set; all are dropped when there
	// are more. Operations that are seen once get none.
	maxTemplates = 1024
	// maxEntries and maxRaw bound what a template keeps of a span.
	maxEntries, maxRaw = 128, 4 << 10
	// lookAhead is how many attributes of a template may be missing in a row.
	lookAhead = 8
)

// is reports whether t is the template of an operation.
func (t *template) is(service, name uint32, kind int32) bool {
	return t.bound && t.name == name && t.service == service && t.kind == kind
}

// edit is a template on its way from one span to the next: the entries before at are those of the
// new one, the others of the old.
type edit struct {
	t   *template // nil until the first attribute
	at  int
	old []byte // what raw was
	off int    // of entry at in old
	// The attributes so far lie in [from, to) of the span, and take size bytes of these.
	from, to, size int
	pending        []pending
}

// pending is the value of an entry that has to be looked up in its column once the whole span
// has been read.
type pending struct {
	data  []byte
	entry int
}

// begin starts with an attribute at a place of the span. If the span is given up, the template
// stays without raw.
func (e *edit) begin(t *template, from int) {
	e.t, e.at, e.old, e.off, e.from, e.size, e.pending = t, 0, t.raw, 0, from, 0, e.pending[:0]
	prefetch.Slice(t.raw)
	prefetch.Slice(t.entries)
	t.raw = t.raw[:0]
}

// usualAttrs reads the attributes from span[i] on, as long as they are as in the template or
// written as encoders do, and returns the place behind them.
func (s *Set) usualAttrs(span []byte, i int) int {
	e, from := &s.dec.edit, i
	for i < len(span) && span[i] == tagAttribute {
		if i += e.skipSame(span[i:]); i == len(span) || span[i] != tagAttribute {
			break
		}
		key, typ, v, size := usualAttr(span[i:])
		if size == 0 {
			break
		}
		n := s.setAttr(key, typ, v, size)
		// The text is a part of span, so their capacities tell where it begins.
		if head := cap(span) - i - cap(v.data); len(v.data) > 0 && size-len(v.data) <= math.MaxUint8 {
			n.head, n.tail = uint8(head), uint8(size-head-len(v.data))
		}
		i += size
	}
	e.to, e.size = i, e.size+i-from
	return i
}

// otherAttr reads any KeyValue, of a field that takes [from, to) of its span. It is false if that
// is malformed.
func (s *Set) otherAttr(kv []byte, from, to int) bool {
	key, typ, v, ok := parseKeyValue(kv)
	if ok {
		e := &s.dec.edit
		s.setAttr(key, typ, v, to-from)
		e.to, e.size = to, e.size+to-from
	}
	return ok
}

// skipSame passes the entries that b begins with, and returns their bytes. A text may be another one of
// the same length, as IDs are.
func (e *edit) skipSame(b []byte) (n int) {
	if e.off >= len(e.old) {
		return 0
	}
	old, entries, at := e.old[e.off:], e.t.entries, e.at
	for same := commonPrefix(b, old); at < len(entries); at++ {
		entry := &entries[at]
		end := n + int(entry.size)
		if end > same {
			from, to := n+int(entry.head), end-int(entry.tail)
			if entry.head == 0 || from > same || end > len(b) {
				break
			}
			if same = to + commonPrefix(b[to:], old[to:]); end > same {
				break
			}
			e.pending = append(e.pending, pending{b[from:to], at})
		}
		n = end
	}
	e.at, e.off = at, e.off+n
	return n
}

// commonPrefix is the number of bytes with which both a and b begin.
func commonPrefix(a, b []byte) (i int) {
	n := min(len(a), len(b))
	a, b = a[:n:n], b[:n:n]
	for ; i <= n-16; i += 16 {
		x, y := a[i:i+16], b[i:i+16]
		if d := binary.LittleEndian.Uint64(x) ^ binary.LittleEndian.Uint64(y); d != 0 {
			return i + bits.TrailingZeros64(d)>>3
		}
		if d := binary.LittleEndian.Uint64(x[8:]) ^ binary.LittleEndian.Uint64(y[8:]); d != 0 {
			return i + 8 + bits.TrailingZeros64(d)>>3
		}
	}
	if n >= 16 { // the last 16, of which the first are known to be the same
		x, y := a[n-16:], b[n-16:]
		if d := binary.LittleEndian.Uint64(x) ^ binary.LittleEndian.Uint64(y); d != 0 {
			return n - 16 + bits.TrailingZeros64(d)>>3
		}
		return n - 8 + bits.TrailingZeros64(binary.LittleEndian.Uint64(x[8:])^binary.LittleEndian.Uint64(y[8:]))>>3
	}
	for i < n && a[i] == b[i] {
		i++
	}
	return i
}

// setAttr makes the next entry an attribute whose field has size bytes, and returns it.
func (s *Set) setAttr(key []byte, typ ValueType, v value, size int) *templateEntry {
	e := &s.dec.edit
	t := e.t
	if e.at < len(t.entries) && s.isAttr(&t.entries[e.at], key, typ) {
		e.off += int(t.entries[e.at].size)
	} else {
		s.reshape(key, typ)
	}
	n := &t.entries[e.at]
	n.size, n.first, n.last = uint16(size), uint32(v.bits), uint32(v.bits>>32)
	n.open, n.head = false, 0
	if typ.HasDict() {
		e.pending = append(e.pending, pending{v.data, e.at})
	} else if typ == Bool {
		n.last = n.first
	}
	e.at++
	return n
}

func (s *Set) isAttr(e *templateEntry, key []byte, typ ValueType) bool {
	return e.typ == typ && s.attrs[e.attr].Key == string(key)
}

// reshape makes the next entry one for a key and type: it takes out those that this span lacks, or
// puts one in.
func (s *Set) reshape(key []byte, typ ValueType) {
	e := &s.dec.edit
	t, off := e.t, e.off
	t.shaped = false
	for q := e.at; q < min(e.at+lookAhead, len(t.entries)); q++ {
		if off += int(t.entries[q].size); s.isAttr(&t.entries[q], key, typ) {
			t.entries, e.off = slices.Delete(t.entries, e.at, q), off
			return
		}
	}
	t.entries = slices.Insert(t.entries, e.at, templateEntry{attr: s.attr(key, typ), typ: typ, slots: uint8(typ.slots())})
}

// storeAttrs gives the row of a span that has been read its shape and its slots, and ends the edit.
func (s *Set) storeAttrs(r *Row, span []byte) {
	d := &s.dec
	e := &d.edit
	t := e.t
	if !t.shaped || e.at < len(t.entries) {
		t.entries, d.attrs = t.entries[:e.at], d.attrs[:0]
		for i := range t.entries {
			d.attrs = append(d.attrs, t.entries[i].attr)
		}
		t.shape, t.shaped = s.shape(d.attrs), true
	}
	entries, shape := t.entries, s.shapes[t.shape]
	r.Shape = t.shape
	shape.Rows++
	for k := range e.pending {
		p := &e.pending[k]
		n := &entries[p.entry]
		n.first, n.open, p.data = s.lookUpValue(n.attr, p.data), true, nil
		n.last = n.first
	}
	if len(e.pending) > 0 && !t.open {
		t.open, d.lookups.templates = true, append(d.lookups.templates, t)
	}
	if shape.Slots > 0 {
		var slots []uint32
		r.Slots, slots = s.slots.reserve(shape.Slots)
		d.lookups.slots = fillSlots(slots, entries, d.lookups.slots)
	}
	if e.size == e.to-e.from && e.size <= maxRaw { // no other field stands between them
		t.raw = append(t.raw, span[e.from:e.to]...)
	}
}

// fillSlots sets the slots of a row, and appends those of open entries to a list.
func fillSlots(slots []uint32, entries []templateEntry, open []*uint32) []*uint32 {
	at, k := 0, len(open)
	open = slices.Grow(open, len(entries))[:k+len(entries)]
	for i := range entries {
		if n := &entries[i]; n.slots > 0 {
			slots[at], open[k] = n.first, &slots[at] // it stays if it is open: no branch, which could not be predicted
			at += int(n.slots)
			slots[at-1] = n.last
			k += count(n.open)
		}
	}
	return open[:k]
}

func count(b bool) int {
	if b {
		return 1
	}
	return 0
}

// settle bounds a template that a span has changed, and counts its memory.
func (ts *templates) settle(t *template) {
	if cap(t.entries) > 2*maxEntries || len(t.entries) > maxEntries {
		t.entries, t.shaped = slices.Clone(t.entries[:min(len(t.entries), maxEntries)]), false
	}
	n := int64(cap(t.entries))*templateEntrySize + int64(cap(t.raw))
	ts.bytes, t.bytes = ts.bytes+n-t.bytes, n
}
