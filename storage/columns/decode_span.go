package columns

import (
	"encoding/binary"

	"github.com/clewtrace/clew/storage/tenant/reasons"
	"github.com/clewtrace/clew/storage/trace"
)

// Tags of the fields of a span as encoders write them.
const (
	tagTraceID   = 1<<3 | 2
	tagSpanID    = 2<<3 | 2
	tagParent    = 4<<3 | 2
	tagName      = 5<<3 | 2
	tagKind      = 6 << 3
	tagStart     = 7<<3 | 1
	tagEnd       = 8<<3 | 1
	tagAttribute = 9<<3 | 2
	tagStatus    = 15<<3 | 2
	tagFlags     = 16<<3 | 5 // encoded as two bytes
)

// appendSpan decodes one span and appends it, but only after the whole span has been read. The distributor
// has already validated the IDs and reported any problem to the client.
//
// Fields may be in any order and any legal encoding. The encodings that real encoders produce take fast
// paths that match their bytes. Everything else falls through to trace.NextField at the end of the loop.
func (s *Set) appendSpan(b []byte, res, scope uint32) (reason string) {
	d := &s.dec
	r := s.nextRow() // not part of the Set until nrows is incremented
	*r = Row{Resource: res, Scope: scope}
	var (
		id       trace.ID
		haveName bool
		nameIdx  uint32
		kind     int32
	)
	d.edit.t, d.extra = nil, d.extra[:0]
	i, name := usualHead(b, &id, r)
	if name != nil {
		nameIdx, haveName = s.spanName(name), true
		i, kind = usualTimes(b, i, r)
	}
	for i < len(b) {
		if rest := b[i:]; len(rest) >= 2 {
			switch rest[0] {
			case tagAttribute:
				if d.edit.t == nil {
					d.edit.begin(s.expect(res, nameIdx, kind, haveName, rest), i)
				}
				if next := s.usualAttrs(b, i); next > i {
					i = next
					continue
				}
			case tagTraceID:
				if rest[1] == 16 && len(rest) >= 18 {
					id = trace.ID(rest[2:18])
					i += 18
					continue
				}
			case tagSpanID:
				if rest[1] == 8 && len(rest) >= 10 {
					r.SpanID = trace.SpanID(rest[2:10])
					i += 10
					continue
				}
			case tagParent:
				if rest[1] == 8 && len(rest) >= 10 {
					r.Parent = trace.SpanID(rest[2:10])
					i += 10
					continue
				}
			case tagName:
				if l := int(rest[1]); l < 0x80 && l <= len(rest)-2 {
					nameIdx, haveName = s.spanName(rest[2:2+l]), true
					i += 2 + l
					continue
				}
			case tagKind:
				if rest[1] < 0x80 {
					kind = int32(rest[1])
					i += 2
					continue
				}
			case tagStart:
				if len(rest) >= 9 {
					r.Start = binary.LittleEndian.Uint64(rest[1:])
					i += 9
					continue
				}
			case tagEnd:
				if len(rest) >= 9 {
					r.End = binary.LittleEndian.Uint64(rest[1:])
					i += 9
					continue
				}
			case tagStatus:
				if rest[1] == 0 {
					r.Status = 0
					i += 2
					continue
				}
				if rest[1] == 2 && len(rest) >= 4 && rest[2] == 3<<3 && rest[3] < 0x80 {
					r.Status = int32(rest[3])
					i += 4
					continue
				}
			case tagFlags&0x7f | 0x80:
				if rest[1] == tagFlags>>7 && len(rest) >= 6 {
					r.Flags = binary.LittleEndian.Uint32(rest[2:])
					i += 6
					continue
				}
			}
		}
		start := i
		f, n := trace.NextField(b, i)
		if n < 0 {
			return reasons.MalformedSpan
		}
		i = n
		switch {
		case f.Num == 9 && f.Wire == 2:
			if d.edit.t == nil {
				d.edit.begin(s.expect(res, nameIdx, kind, haveName, b[start:]), start)
			}
			if !s.otherAttr(f.Data, start, n) {
				return reasons.MalformedAttribute
			}
		case f.Num == 1 && f.Wire == 2:
			id, _ = trace.IDFromBytes(f.Data)
		case f.Num == 2 && f.Wire == 2:
			if len(f.Data) != len(r.SpanID) {
				return reasons.MalformedSpan
			}
			copy(r.SpanID[:], f.Data)
		case f.Num == 4 && f.Wire == 2:
			switch len(f.Data) {
			case 0:
				r.Parent = trace.SpanID{}
			case 8:
				copy(r.Parent[:], f.Data)
			default:
				return reasons.MalformedSpan
			}
		case f.Num == 5 && f.Wire == 2:
			nameIdx, haveName = s.names.intern(f.Data), true
		case f.Num == 6 && f.Wire == 0:
			kind = int32(f.Val)
		case f.Num == 7 && f.Wire == 1:
			r.Start = f.Val
		case f.Num == 8 && f.Wire == 1:
			r.End = f.Val
		case f.Num == 16 && f.Wire == 5:
			r.Flags = uint32(f.Val)
		case f.Num == 15 && f.Wire == 2:
			code, msg, ok := parseStatus(f.Data)
			if !ok {
				return reasons.MalformedSpan
			}
			r.Status = code
			if len(msg) > 0 {
				d.extra = append(d.extra, b[start:n]...)
			}
		default:
			switch {
			case f.Num <= maxSpanField && f.Wire != spanWire[f.Num]:
				return reasons.MalformedSpan
			case f.Num == 11 && !validEvent(f.Data):
				return reasons.MalformedEvent
			case f.Num == 13 && !validLink(f.Data):
				return reasons.MalformedLink
			}
			d.extra = append(d.extra, b[start:n]...)
		}
	}
	if id.IsZero() || r.SpanID.IsZero() {
		return reasons.MalformedSpan
	}
	if !haveName {
		nameIdx = s.names.intern(nil)
	}
	t := d.edit.t
	if t != nil {
		s.storeAttrs(r, b)
	} else {
		t = s.template(res, nameIdx, kind)
		s.shapes[0].Rows++
	}
	if t.is(s.serviceNums[res], nameIdx, kind) {
		r.Op = t.op
	} else {
		r.Op = s.op(res, nameIdx, kind)
	}
	if len(d.extra) > 0 {
		if r.Parent.IsZero() {
			r.Parent, d.extra = WithLinkedParent(id, d.extra, d.extra)
		}
		r.Extra = s.blobs.put(d.extra)
	}
	s.lookUpTrace(&id)
	s.nrows++
	d.result.Spans++
	return ""
}

// WithLinkedParent returns the parent ID that one of a span's links names. If there is one, it appends an empty
// parent_span_id to the span's other fields. That field follows Row.Parent when the span is emitted, and the last
// occurrence counts, so the span reads as it was sent.
func WithLinkedParent(id trace.ID, links, others []byte) (trace.SpanID, []byte) {
	parent := trace.LinkedParent(id, links)
	if !parent.IsZero() {
		others = append(others, tagParent, 0)
	}
	return parent, others
}

// usualHead is the fast path for a span that begins with its IDs and name in field order. It returns the
// offset after the fields that it read. name is nil if it did not read the name.
func usualHead(b []byte, id *trace.ID, r *Row) (i int, name []byte) {
	if len(b) < 40 || b[0] != tagTraceID || b[1] != 16 || b[18] != tagSpanID || b[19] != 8 {
		return 0, nil
	}
	*id, r.SpanID, i = trace.ID(b[2:18]), trace.SpanID(b[20:28]), 28
	if b[28] == tagParent && b[29] == 8 {
		r.Parent, i = trace.SpanID(b[30:38]), 38
	}
	if to := i + 2 + int(b[i+1]); b[i] == tagName && b[i+1] < 0x80 && to <= len(b) {
		return to, b[i+2 : to]
	}
	return i, nil
}

// usualTimes is the fast path for kind, start and end at b[i].
func usualTimes(b []byte, i int, r *Row) (next int, kind int32) {
	if b = b[i:]; len(b) < 20 || b[0] != tagKind || b[1] >= 0x80 || b[2] != tagStart || b[11] != tagEnd {
		return i, 0
	}
	r.Start, r.End = binary.LittleEndian.Uint64(b[3:]), binary.LittleEndian.Uint64(b[12:])
	return i + 20, int32(b[1])
}

// spanName interns a span name. It first tries the previous span's name, which usually matches.
func (s *Set) spanName(b []byte) uint32 {
	d := &s.dec
	if len(b) == 0 || string(b) != string(d.lastName) {
		d.lastNameIdx = s.names.intern(b)
		d.lastName = s.names.value(d.lastNameIdx)
	}
	return d.lastNameIdx
}
