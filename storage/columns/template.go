package columns

import (
	"encoding/binary"
	"math"
	"math/bits"
	"slices"
	"unsafe"

	"github.com/clewtrace/clew/internal/prefetch"
)

// template holds the attributes of an operation's previous span, both as wire bytes and decoded. The
// decoder compares the next span with it byte by byte. It skips decoding the bytes that are equal, and
// edits the template where they differ, until the template describes the new span.
//
// A template is only a prediction. A wrong prediction costs time, but never changes the result.
type template struct {
	service, name uint32 // numbers
	kind          int32
	bound         bool // service, name, kind and op are set; otherwise the template serves any operation
	op            uint32

	open    bool // the template is in lookups.templates
	shaped  bool // shape matches entries
	shape   uint32
	entries []templateEntry
	// raw holds the concatenated wire bytes of the entries. While it is empty, the entries' values and
	// sizes are invalid.
	raw   []byte
	bytes int64 // memory of entries and raw, as last counted in templates.bytes
}

// templateEntry is one attribute of a template.
type templateEntry struct {
	first, last uint32 // the value's slots; equal unless the value takes two
	attr        uint32
	size        uint16 // in raw
	typ         ValueType
	slots       uint8
	open        bool // first is an index in lookups.values, not yet a code
	// head and tail are the numbers of bytes in the field before and after a string value. head is 0 if
	// they are unknown.
	head, tail uint8
}

const (
	templateSize      = int64(unsafe.Sizeof(template{}))
	templateEntrySize = int64(unsafe.Sizeof(templateEntry{}))
	// maxTemplates limits the templates of a Set. When the limit is exceeded, all are dropped. An
	// operation gets no template until its second span.
	maxTemplates = 1024
	// maxEntries and maxRaw limit the attributes and the wire bytes that a template keeps.
	maxEntries, maxRaw = 128, 4 << 10
	// lookAhead is how many consecutive entries reshape searches when a span lacks attributes of the
	// template.
	lookAhead = 8
)

// is reports whether t is the template of an operation.
func (t *template) is(service, name uint32, kind int32) bool {
	return t.bound && t.name == name && t.service == service && t.kind == kind
}

// edit is the state of a template while it is updated from one span to the next. The entries before at
// describe the new span, and the rest still describe the old span.
type edit struct {
	t   *template // nil until the first attribute
	at  int
	old []byte // the previous contents of raw
	off int    // offset of entry at in old
	// The attributes read so far are in the range [from, to) of the span, and occupy size bytes of it.
	from, to, size int
	pending        []pending
}

// pending is the value of an entry that has to be looked up in its column once the whole span
// has been read.
type pending struct {
	data  []byte
	entry int
}

// begin starts an edit at the attribute at offset from of the span. If the span is then rejected, the
// template's raw stays empty.
func (e *edit) begin(t *template, from int) {
	e.t, e.at, e.old, e.off, e.from, e.size, e.pending = t, 0, t.raw, 0, from, 0, e.pending[:0]
	prefetch.Slice(t.raw)
	prefetch.Slice(t.entries)
	t.raw = t.raw[:0]
}

// usualAttrs reads attributes starting at span[i], as long as they match the template or have the usual
// encoding. It returns the offset after them.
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
		// v.data is a subslice of span, so the difference of their capacities is its offset.
		if head := cap(span) - i - cap(v.data); len(v.data) > 0 && size-len(v.data) <= math.MaxUint8 {
			n.head, n.tail = uint8(head), uint8(size-head-len(v.data))
		}
		i += size
	}
	e.to, e.size = i, e.size+i-from
	return i
}

// otherAttr is the slow path for a KeyValue whose field occupies [from, to) of the span. It returns false
// if the KeyValue is malformed.
func (s *Set) otherAttr(kv []byte, from, to int) bool {
	key, typ, v, ok := parseKeyValue(kv)
	if ok {
		e := &s.dec.edit
		s.setAttr(key, typ, v, to-from)
		e.to, e.size = to, e.size+to-from
	}
	return ok
}

// skipSame skips the template entries that match the start of b, and returns their length in bytes. An
// entry also matches if only its string differs and has the same length, as IDs do.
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

// commonPrefix returns the length of the common prefix of a and b.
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
	if n >= 16 { // compare the last 16 bytes; those that overlap are known to be equal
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

// setAttr stores an attribute in the next entry, and returns the entry. size is the length of the
// attribute's field.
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

// reshape makes the next entry match a key and type, either by removing the entries that this span lacks
// or by inserting a new entry.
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

// storeAttrs sets the shape and slots of a fully decoded span's row, and ends the edit.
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
	if e.size == e.to-e.from && e.size <= maxRaw { // the attributes are contiguous
		t.raw = append(t.raw, span[e.from:e.to]...)
	}
}

// fillSlots sets the slots of a row, and appends the slots of open entries to open.
func fillSlots(slots []uint32, entries []templateEntry, open []*uint32) []*uint32 {
	at, k := 0, len(open)
	open = slices.Grow(open, len(entries))[:k+len(entries)]
	for i := range entries {
		if n := &entries[i]; n.slots > 0 {
			slots[at], open[k] = n.first, &slots[at] // kept only if n.open; a branch here would be unpredictable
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

// settle trims a template to its limits after an edit, and updates the memory count.
func (ts *templates) settle(t *template) {
	if cap(t.entries) > 2*maxEntries || len(t.entries) > maxEntries {
		t.entries, t.shaped = slices.Clone(t.entries[:min(len(t.entries), maxEntries)]), false
	}
	n := int64(cap(t.entries))*templateEntrySize + int64(cap(t.raw))
	ts.bytes, t.bytes = ts.bytes+n-t.bytes, n
}
