package columns

import (
	"errors"
	"fmt"

	"github.com/clewtrace/clew/internal/prefetch"
	"github.com/clewtrace/clew/storage/tenant/reasons"
	"github.com/clewtrace/clew/storage/trace"
)

// ErrMalformed means that the OTLP TracesData around the spans cannot be decoded.
var ErrMalformed = errors.New("malformed OTLP")

// AppendResult counts the spans of one Append by outcome.
type AppendResult struct {
	Spans    int            // appended
	Rejected map[string]int // dropped, by reason; nil if none
}

// Append decodes OTLP TracesData and appends its spans. It does not retain otlp. receivedUnixNano is the
// arrival time, which determines whether a span is out of window.
//
// A span that cannot be decoded is dropped and counted, without affecting the others. ErrMalformed means
// that the messages enclosing the spans are broken. Spans before the damage may have been appended.
//
// Only one goroutine at a time may append. Concurrent readers wait until the whole append is done.
func (s *Set) Append(otlp []byte, receivedUnixNano uint64) (AppendResult, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.sealed {
		panic("columns: Append to a sealed Set")
	}
	return s.appendLocked(otlp, receivedUnixNano)
}

func (s *Set) appendLocked(otlp []byte, receivedUnixNano uint64) (AppendResult, error) {
	d := &s.dec
	defer s.finishLookups() // also after an error or a panic, because earlier rows are kept
	d.result = AppendResult{}
	d.earliest, d.latest = 0, ^uint64(0)
	if age := uint64(s.opts.MaxAge); age > 0 && receivedUnixNano > age {
		d.earliest = receivedUnixNano - age
	}
	if ahead := uint64(s.opts.MaxAhead); ahead > 0 && receivedUnixNano > 0 {
		d.latest = receivedUnixNano + ahead
	}
	for i := 0; i < len(otlp); {
		d.coming = otlp[min(len(otlp), i+requestPrefetchDistance):]
		f, n := trace.NextField(otlp, i)
		if n < 0 {
			return d.result, fmt.Errorf("%w: TracesData at byte %d", ErrMalformed, i)
		}
		if f.Num == 1 && f.Wire == 2 {
			if err := s.appendResourceSpans(f.Data); err != nil {
				return d.result, err
			}
		}
		i = n
	}
	return d.result, nil
}

// decoder holds the scratch space of Append, and the templates of recent spans.
type decoder struct {
	result           AppendResult
	earliest, latest uint64
	coming           []byte // the part of the request that has not been prefetched yet
	envelope         []byte
	scopes, spans    [][]byte // of the open ResourceSpans, ScopeSpans
	attrs            []uint32 // scratch of storeAttrs
	edit             edit
	extra            []byte
	lastName         []byte
	lastNameIdx      uint32
	lookups          lookups
	badEnvelope      string // why the spans of the current ResourceSpans are rejected
	templates        templates
}

// value is one decoded attribute value.
type value struct {
	bits uint64
	data []byte
}

// requestPrefetchDistance is how many bytes ahead of the decoder the request is prefetched. The request
// was often read on another CPU, and the decoder jumps through envelopes in a way that hardware
// prefetchers cannot predict.
const requestPrefetchDistance = 8 << 10

// prefetchRequest loads the next n bytes of the request into the CPU cache.
func (d *decoder) prefetchRequest(n int) {
	n = min(n, len(d.coming))
	prefetch.Slice(d.coming[:n])
	d.coming = d.coming[n:]
}

func (d *decoder) reject(reason string) {
	if d.result.Rejected == nil {
		d.result.Rejected = map[string]int{}
	}
	d.result.Rejected[reason]++
}

// splitEnvelope appends the fields numbered child to children, and returns the other fields verbatim and
// in order as own. It copies nothing if the other fields are contiguous. child must be at most 15.
func splitEnvelope(b []byte, child uint32, scratch []byte, children [][]byte) (own, buf []byte, kids [][]byte, err error) {
	start, end, contiguous := 0, 0, true
	buf = scratch[:0]
	tag := byte(child<<3 | 2)
	for i := 0; i < len(b); {
		// Nearly all fields are children of less than 16 KiB.
		if b[i] == tag && len(b)-i > 3 {
			l, j := int(b[i+1]), i+2
			if l >= 0x80 {
				l, j = l&0x7f|int(b[i+2])<<7, i+3
			}
			if l < 1<<14 && l <= len(b)-j {
				children = append(children, b[j:j+l:j+l])
				i = j + l
				continue
			}
		}
		f, n := trace.NextField(b, i)
		if n < 0 {
			return nil, buf, children, ErrMalformed
		}
		if f.Num == child {
			if f.Wire == 2 {
				children = append(children, f.Data)
			}
		} else if contiguous && (end == i || start == end) {
			if start == end {
				start = i
			}
			end = n
		} else {
			if contiguous {
				buf = append(buf, b[start:end]...)
				contiguous = false
			}
			buf = append(buf, b[i:n]...)
		}
		i = n
	}
	if contiguous {
		return b[start:end], buf, children, nil
	}
	return buf, buf, children, nil
}

func (s *Set) appendResourceSpans(b []byte) (err error) {
	d := &s.dec
	var own []byte
	own, d.envelope, d.scopes, err = splitEnvelope(b, 2, d.envelope, d.scopes[:0])
	if err != nil {
		return fmt.Errorf("%w: ResourceSpans", ErrMalformed)
	}
	res := s.resources.intern(own)
	if int(res) == len(s.services) {
		svc := trace.ServiceNameFromResource(own)
		num, ok := s.serviceIndex[svc]
		if !ok {
			num = uint32(len(s.serviceIndex))
			s.serviceIndex[svc] = num
		}
		s.services = append(s.services, svc)
		s.serviceNums = append(s.serviceNums, num)
		s.badResource = append(s.badResource, !validResourceSpans(own))
		s.bytes += int64(len(svc)) + 21
	}
	d.badEnvelope = ""
	if s.badResource[res] {
		d.badEnvelope = reasons.MalformedResource
	}
	for _, scope := range d.scopes {
		if err := s.appendScopeSpans(scope, res); err != nil {
			return err
		}
	}
	return nil
}

func (s *Set) appendScopeSpans(b []byte, res uint32) (err error) {
	d := &s.dec
	var own []byte
	own, d.envelope, d.spans, err = splitEnvelope(b, 2, d.envelope, d.spans[:0])
	if err != nil {
		return fmt.Errorf("%w: ScopeSpans", ErrMalformed)
	}
	scope := s.scopes.intern(own)
	if int(scope) == len(s.badScope) {
		s.badScope = append(s.badScope, !validScopeSpans(own))
	}
	bad := d.badEnvelope
	if bad == "" && s.badScope[scope] {
		bad = reasons.MalformedScope
	}
	for _, span := range d.spans {
		d.prefetchRequest(len(span))
		reason := bad
		if reason == "" {
			reason = s.appendSpan(span, res, scope)
			if t := d.edit.t; t != nil {
				d.templates.settle(t)
			}
			if d.lookups.full() {
				s.finishLookups()
			}
		}
		if reason != "" {
			d.reject(reason)
		}
	}
	return nil
}
