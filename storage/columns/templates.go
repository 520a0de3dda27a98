package columns

import "github.com/clewtrace/clew/storage/trace"

// templates finds templates by operation.
type templates struct {
	slots []*template // power of two, at most half full
	n     int
	bytes int64
	other template // shared by operations that have no template
}

func hashOp(service, name uint32, kind int32) uint32 {
	h := (uint64(name)<<32 | uint64(service)<<4 ^ uint64(uint32(kind))) * 0x9E3779B97F4A7C15
	return uint32(h >> 32)
}

func (ts *templates) add(t *template) {
	if ts.n == maxTemplates {
		*ts = templates{other: ts.other}
		ts.bytes = ts.other.bytes
	}
	if 2*(ts.n+1) > len(ts.slots) {
		old := ts.slots
		ts.slots = make([]*template, max(16, 2*len(old)))
		for _, o := range old {
			if o != nil {
				ts.place(o)
			}
		}
	}
	ts.place(t)
	ts.n++
	ts.bytes += templateSize + 16
}

func (ts *templates) place(t *template) {
	mask := uint32(len(ts.slots) - 1)
	i := hashOp(t.service, t.name, t.kind) & mask
	for ts.slots[i] != nil {
		i = (i + 1) & mask
	}
	ts.slots[i] = t
}

// expect returns the template for a span whose first attribute is at the start of rest. If the span's name
// has not been read yet, expect searches rest for it, because the Collector writes fields in reverse
// order.
func (s *Set) expect(res, name uint32, kind int32, haveName bool, rest []byte) *template {
	if haveName {
		return s.template(res, name, kind)
	}
	for i := 0; i < len(rest); {
		if rest[i] == tagAttribute && i+2 < len(rest) {
			_, i = shortField(rest, i) // the search gives up at a very long attribute
			continue
		}
		f, n := trace.NextField(rest, i)
		if n < 0 {
			break
		}
		switch {
		case f.Num == 5 && f.Wire == 2:
			if name, haveName = s.names.find(f.Data); haveName && kind != 0 {
				return s.template(res, name, kind)
			}
		case f.Num == 6 && f.Wire == 0:
			kind = int32(f.Val)
		}
		i = n
	}
	if !haveName {
		return &s.dec.templates.other
	}
	return s.template(res, name, kind)
}

// template returns the template for spans of an operation.
func (s *Set) template(res, name uint32, kind int32) *template {
	ts := &s.dec.templates
	service := s.serviceNums[res]
	if len(ts.slots) > 0 {
		mask := uint32(len(ts.slots) - 1)
		for i := hashOp(service, name, kind) & mask; ts.slots[i] != nil; i = (i + 1) & mask {
			if t := ts.slots[i]; t.is(service, name, kind) {
				return t
			}
		}
	}
	op, ok := s.findOp(res, name, kind)
	if !ok {
		return &ts.other
	}
	t := &template{service: service, name: name, kind: kind, bound: true, op: op}
	ts.add(t)
	return t
}
