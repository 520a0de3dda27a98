package rollups

import (
	"encoding/binary"
	"slices"
)

// Packed is the serialized content of a Table. It takes a tenth of the memory and has no pointers, so
// caches keep this form. Stored corrections use it too (storage/FORMAT.md). Each series is a
// length-prefixed key followed by length-prefixed points.
type Packed []byte

// Pack serializes the table, which must not be used again.
func (t *Table) Pack() Packed {
	var out, key, points []byte
	for k, r := range t.rows {
		points = points[:0]
		for p := range r.each {
			if p.trim() {
				points = p.appendTo(points)
			}
		}
		if len(points) > 0 {
			key = k.appendTo(key[:0])
			out = appendText(appendText(out, key), points)
		}
	}
	t.rows, t.byPacked = nil, nil
	return slices.Clone(out)
}

// Add adds packed counts, whose view must be at least as fine as the table's.
func (t *Table) Add(p Packed) { t.add(p, 1, nil) }

// Subtract undoes Add.
func (t *Table) Subtract(p Packed) { t.add(p, -1, nil) }

// AddMoved is like Add, but move can assign each point to another minute or skip it.
func (t *Table) AddMoved(p Packed, move func(Minute) (Minute, bool)) { t.add(p, 1, move) }

func (t *Table) add(p Packed, sign int64, move func(Minute) (Minute, bool)) {
	var buckets [2][64]uint64
	for rest := unpacker(p); len(rest) > 0; {
		r, points := t.packedRow(rest.text()), rest.text()
		for r != nil && len(points) > 0 {
			one := Point{Minute: Minute(points.number(1)), Calls: points.number(sign), Errors: points.number(sign)}
			one.Durations, one.ClientDurations = points.histogram(sign, buckets[0][:0]), points.histogram(sign, buckets[1][:0])
			at, ok := one.Minute, true
			if move != nil {
				at, ok = move(at)
			}
			if !ok {
				continue
			}
			if !t.view.Durations {
				one.Durations, one.ClientDurations = Histogram{}, Histogram{}
			}
			if to := r.point(at); to != nil {
				to.Add(&one)
			}
		}
	}
}

// packedRow is like row, for a packed key, which is faster to look up.
func (t *Table) packedRow(key unpacker) *row {
	r, ok := t.byPacked[string(key)]
	if !ok {
		if t.byPacked == nil {
			t.byPacked = map[string]*row{}
		}
		text := string(key)
		r = t.row(key.key())
		t.byPacked[text] = r
		t.bytes += int64(len(text)) + 48
	}
	return r
}

func appendText[T ~string | ~[]byte](b []byte, text T) []byte {
	return append(binary.AppendUvarint(b, uint64(len(text))), text...)
}

// appendNumbers encodes the numbers as signed, so that the negative numbers of corrections are short too.
func appendNumbers(b []byte, list ...uint64) []byte {
	for _, n := range list {
		b = binary.AppendVarint(b, int64(n))
	}
	return b
}

func (k *Key) appendTo(b []byte) []byte {
	for _, text := range []string{k.Service, k.Name, k.Attributes, k.Client.Name, k.Server.Name, string(k.Connection)} {
		b = appendText(b, text)
	}
	return appendNumbers(b, uint64(k.Kind), uint64(k.Status), uint64(k.Client.Kind), uint64(k.Server.Kind))
}

func (p *Point) appendTo(b []byte) []byte {
	return p.ClientDurations.appendTo(p.Durations.appendTo(appendNumbers(b, uint64(p.Minute), p.Calls, p.Errors)))
}

func (h *Histogram) appendTo(b []byte) []byte {
	if h.empty() {
		return append(b, 0)
	}
	return appendNumbers(appendNumbers(append(b, byte(len(h.Counts)+1), h.First), h.SumHigh, h.SumLow), h.Counts...)
}

// unpacker is the unread rest of a Packed.
type unpacker []byte

func (u *unpacker) text() unpacker {
	n, size := binary.Uvarint(*u)
	text := (*u)[size:][:n]
	*u = (*u)[size+int(n):]
	return text
}

func (u *unpacker) number(sign int64) uint64 {
	n, size := binary.Varint(*u)
	*u = (*u)[size:]
	return uint64(sign * n)
}

func (u *unpacker) key() (k Key) {
	k.Service, k.Name, k.Attributes = string(u.text()), string(u.text()), string(u.text())
	k.Client.Name, k.Server.Name, k.Connection = string(u.text()), string(u.text()), Connection(u.text())
	k.Kind, k.Status, k.Client.Kind, k.Server.Kind = int32(u.number(1)), int32(u.number(1)), NodeKind(u.number(1)), NodeKind(u.number(1))
	return k
}

// histogram decodes a histogram, and appends its counts to buf.
func (u *unpacker) histogram(sign int64, buf []uint64) (h Histogram) {
	n := int((*u)[0]) - 1
	if n < 0 {
		*u = (*u)[1:]
		return h
	}
	h.First, *u = (*u)[1], (*u)[2:]
	h.SumHigh, h.SumLow = u.number(sign), u.number(sign)
	if sign < 0 && h.SumLow != 0 {
		h.SumHigh-- // the borrow
	}
	for range n {
		buf = append(buf, u.number(sign))
	}
	h.Counts = buf
	return h
}
