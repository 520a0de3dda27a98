package otlpwire

// builder builds the message for one group: the request's envelopes with only that group's spans. It omits
// empty envelopes.
type builder struct {
	out             []byte
	resource, scope int // offsets of the open messages' lengths; 0 means not open
}

// lengthBytes is the space reserved for a length that is filled in when its message is complete. It fits
// the largest length, and smaller ones are padded, which varints allow.
const lengthBytes = 5

// open begins a message in field num, unless it is open already.
func (b *builder) open(at *int, num byte) {
	if *at == 0 {
		b.out = append(b.out, num<<3|2)
		*at = len(b.out)
		b.out = append(b.out, make([]byte, lengthBytes)...)
	}
}

// close appends the remaining fields to a message and fills in its length, if the message is open.
func (b *builder) close(at *int, rest []byte) {
	if *at == 0 {
		return
	}
	b.out = append(b.out, rest...)
	length := b.out[*at : *at+lengthBytes]
	n := len(b.out) - *at - lengthBytes
	for i := range length {
		length[i] = byte(n)&0x7f | 0x80
		n >>= 7
	}
	length[lengthBytes-1] &= 0x7f
	*at = 0
}

// build builds the payloads of all groups in one pass over a request that Split has validated.
func (s *Splitter) build(req []byte) {
	for len(s.made) < len(s.parts) {
		s.made = append(s.made, builder{})
	}
	made := s.made[:len(s.parts)]
	for g := range made {
		made[g].out = made[g].out[:0]
	}
	span := 0
	for i := 0; i < len(req); {
		rs, next, _ := message(req, i, 1, "")
		if rs == nil {
			for g := range made {
				made[g].out = append(made[g].out, req[i:next]...)
			}
			i = next
			continue
		}
		s.resource = s.resource[:0]
		for j := 0; j < len(rs); {
			ss, next, _ := message(rs, j, 2, "")
			if ss == nil {
				s.resource = append(s.resource, rs[j:next]...)
			} else {
				span = s.buildScope(made, ss, span)
			}
			j = next
		}
		for g := range made {
			made[g].close(&made[g].resource, s.resource)
		}
		i = next
	}
	for g := range made {
		if s.parts[g].Spans > 0 {
			s.parts[g].Payload = made[g].out
		}
	}
}

// buildScope distributes the spans of one scope to their groups. span is the index of the scope's first
// span, and next is the index after its last.
func (s *Splitter) buildScope(made []builder, ss []byte, span int) (next int) {
	s.scope = s.scope[:0]
	for k := 0; k < len(ss); {
		m, next, _ := message(ss, k, 2, "")
		if m == nil {
			s.scope = append(s.scope, ss[k:next]...)
		} else {
			if g := s.group[span]; g >= 0 {
				b := &made[g]
				b.open(&b.resource, 1)
				b.open(&b.scope, 2)
				b.out = append(b.out, ss[k:next]...)
			}
			span++
		}
		k = next
	}
	for g := range made {
		made[g].close(&made[g].scope, s.scope)
	}
	return span
}
