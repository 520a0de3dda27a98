// Package otlpwire validates, edits and splits OTLP trace requests in their protobuf encoding, for the
// distributor. It parses only as far as each span's IDs and leaves the rest unchanged, so attributes are
// neither decoded nor copied individually.
//
//	Editor.Edit    ─► removes the spans and attributes that a tenant's limits do not allow
//	Splitter.Split ─► removes spans with invalid IDs, and builds one payload per list of owners
//	Usage          ─► counts bytes and spans by the value of a resource attribute
package otlpwire

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/clewtrace/clew/storage/tenant/reasons"
	"github.com/clewtrace/clew/storage/trace"
)

// ErrMalformed reports that the structure around the spans cannot be parsed, so no part of the request is
// usable.
var ErrMalformed = errors.New("malformed OTLP request")

// Part is the share of a request for one group of owners.
type Part struct {
	// Payload is OTLP TracesData. It aliases the request if all spans are accepted and belong to this
	// group.
	Payload []byte
	Spans   int
}

// Result of a split.
type Result struct {
	// Parts has one entry per group, at least one; an entry without spans has no
	// payload.
	Parts []Part
	// Dropped counts refused spans by reason; nil if there are none.
	Dropped map[string]int
}

// Splitter holds the scratch space and the output buffers of Split. The zero Splitter is ready to use. It
// is not safe for concurrent use.
type Splitter struct {
	group []int32 // by span, in order; -1 = refused
	parts []Part
	made  []builder // by group
	// scope and resource hold the fields of the current envelopes other than their children.
	scope, resource []byte
}

// Split divides the spans of an ExportTraceServiceRequest into groups, which groupOf numbers from 0. If
// groupOf is nil, there is one group. Spans with invalid IDs are rejected individually. The result is
// valid until the next Split.
//
// Within a group, spans keep their order, resource and scope.
func (s *Splitter) Split(req []byte, groupOf func(trace.ID) int) (Result, error) {
	var res Result
	s.group = s.group[:0]
	s.parts = append(s.parts[:0], Part{})
	for i := 0; i < len(req); {
		rs, n, err := message(req, i, 1, "ExportTraceServiceRequest")
		if err != nil {
			return Result{}, err
		}
		for j := 0; j < len(rs); {
			ss, m, err := message(rs, j, 2, "ResourceSpans")
			if err != nil {
				return Result{}, err
			}
			for k := 0; k < len(ss); {
				span, o, err := message(ss, k, 2, "ScopeSpans")
				if err != nil {
					return Result{}, err
				}
				if k = o; span == nil {
					continue
				}
				id, reason := checkSpan(span)
				if reason != "" {
					if res.Dropped == nil {
						res.Dropped = map[string]int{}
					}
					res.Dropped[reason]++
					s.group = append(s.group, -1)
					continue
				}
				g := 0
				if groupOf != nil {
					g = groupOf(id)
				}
				for g >= len(s.parts) {
					s.parts = append(s.parts, Part{})
				}
				s.group = append(s.group, int32(g))
				s.parts[g].Spans++
			}
			j = m
		}
		i = n
	}
	res.Parts = s.parts
	for g := range s.parts {
		if s.parts[g].Spans == len(s.group) && len(s.group) > 0 {
			s.parts[g].Payload = req
			return res, nil
		}
	}
	s.build(req)
	return res, nil
}

// message decodes the field at b[i:], where i < len(b), and returns the offset after it. m is nil unless
// the field is sub-message num, which must be at most 15.
func message(b []byte, i int, num uint32, name string) (m []byte, next int, err error) {
	if rest := b[i:]; len(rest) > 3 && rest[0] == byte(num<<3|2) {
		l, j := int(rest[1]), 2
		if l >= 0x80 {
			l, j = l&0x7f|int(rest[2])<<7, 3
		}
		if l < 1<<14 && l <= len(rest)-j {
			return rest[j : j+l : j+l], i + j + l, nil
		}
	}
	f, n := trace.NextField(b, i)
	if n < 0 {
		return nil, 0, fmt.Errorf("%w: %s: byte %d of %d cannot be read", ErrMalformed, name, i, len(b))
	}
	if f.Num != num {
		return nil, n, nil
	}
	if f.Wire != 2 {
		return nil, 0, fmt.Errorf("%w: %s: field %d has wire type %d, want 2", ErrMalformed, name, num, f.Wire)
	}
	return f.Data, n, nil
}

// checkSpan validates a span's IDs and returns its trace ID, or the reason for rejecting it. Later stages
// rely on this validation. A fast path recognizes the bytes that encoders usually write, and
// trace.NextField decodes everything else.
func checkSpan(b []byte) (id trace.ID, reason string) {
	var haveTrace, haveSpan bool
	i := 0
	if len(b) >= 28 && b[0] == 1<<3|2 && b[1] == 16 && b[18] == 2<<3|2 && b[19] == 8 {
		if id = trace.ID(b[2:18]); !id.IsZero() && binary.LittleEndian.Uint64(b[20:]) != 0 {
			i, haveTrace, haveSpan = 28, true, true
		}
	}
	for i < len(b) {
		if i = skipUsual(b, i); i == len(b) {
			break
		}
		if rest := b[i:]; len(rest) >= 10 {
			switch rest[0] {
			case 1<<3 | 2:
				if rest[1] == 16 && len(rest) >= 18 {
					if id = trace.ID(rest[2:18]); id.IsZero() {
						return id, reasons.InvalidTraceID
					}
					haveTrace = true
					i += 18
					continue
				}
			case 2<<3 | 2:
				if rest[1] == 8 {
					if binary.LittleEndian.Uint64(rest[2:]) == 0 {
						return id, reasons.InvalidSpanID
					}
					haveSpan = true
					i += 10
					continue
				}
			}
		}
		f, n := trace.NextField(b, i)
		if n < 0 {
			return id, reasons.MalformedSpan
		}
		i = n
		switch f.Num {
		case 1:
			var ok bool
			if id, ok = trace.IDFromBytes(f.Data); !ok {
				return id, reasons.InvalidTraceID
			}
			haveTrace = true
		case 2:
			if len(f.Data) != 8 || binary.LittleEndian.Uint64(f.Data) == 0 {
				return id, reasons.InvalidSpanID
			}
			haveSpan = true
		case 4:
			if f.Wire != 2 || len(f.Data) != 0 && len(f.Data) != 8 {
				return id, reasons.InvalidParentSpanID
			}
		case 7, 8:
			if f.Wire != 1 {
				return id, reasons.MalformedSpan
			}
		}
	}
	switch {
	case !haveTrace:
		return id, reasons.InvalidTraceID
	case !haveSpan:
		return id, reasons.InvalidSpanID
	}
	return id, ""
}

// skipUsual skips common fields from b[i] on. It returns the offset of the first field that needs
// inspection: a trace or span ID, or a rare or malformed field.
func skipUsual(b []byte, i int) int {
	for uint(i+1) < uint(len(b)) {
		tag, n := b[i], int(b[i+1])
		next := i + 2 + n
		switch {
		case tag == 9<<3|2 && n < 0x80: // most fields are short attributes
		case tag == 7<<3|1 || tag == 8<<3|1: // times
			next = i + 9
		case tag == 4<<3|2 && n == 8: // parent
		case tag == 6<<3 && n < 0x80: // kind
			next = i + 2
		case tag == 0x85 && n == 1: // flags
			next = i + 6
		case tag != 5<<3|2 && tag != 15<<3|2 && tag != 9<<3|2 && tag != 11<<3|2 && tag != 13<<3|2: // name, status, attribute, event, link
			return i
		case n >= 0x80:
			if i+2 == len(b) || b[i+2] >= 0x80 {
				return i
			}
			next = i + 3 + n&0x7f + int(b[i+2])<<7
		}
		if next > len(b) {
			return i
		}
		i = next
	}
	return i
}
