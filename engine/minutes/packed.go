package minutes

import (
	"encoding/binary"
	"slices"
)

// Packed is what a table has counted, in a tenth of its memory and without pointers: so it is kept. Corrections
// are stored so too (storage/FORMAT.md). For each series it has, behind their lengths, the key and the points.
type Packed []byte

// Pack returns what was counted. The table is not used again.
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

// Add adds what was counted in a view as fine as that of the table, or finer.
func (t *Table) Add(p Packed) { t.add(p, 1, nil) }

// Subtract undoes Add.
func (t *Table) Subtract(p Packed) { t.add(p, -1, nil) }

// AddMoved is Add with each point in another minute, or left out.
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

// packedRow is row for a key as it is packed, which is quicker to look up.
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

// appendNumbers takes them as signed, so that those of corrections are short too.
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

// unpacker is what is left of packed bytes.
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

// histogram returns one whose counts are appended to room.
func (u *unpacker) histogram(sign int64, room []uint64) (h Histogram) {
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
		room = append(room, u.number(sign))
	}
	h.Counts = room
	return h
}
