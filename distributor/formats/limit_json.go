package formats

import (
	"bytes"
	"fmt"

	"github.com/clewtrace/clew/distributor/lenient"
	"github.com/clewtrace/clew/internal/bom"
	"github.com/clewtrace/clew/storage/spanlimit"
)

const (
	// usualMembers is more than the fields of any message. Further members of an object are parts, as Zipkin's tags are.
	usualMembers = 32
	// maxJSONDepth is the limit of encoding/json.
	maxJSONDepth = 10_000
)

// listCosts has the cost of an element for the folded names of OTLP's lists of spans, log records and envelopes.
var listCosts = map[string]int64{
	"resourcespans": spanlimit.ResourceCost, "resourcelogs": spanlimit.ResourceCost,
	"scopespans": spanlimit.ScopeCost, "scopelogs": spanlimit.ScopeCost, "instrumentationlibraryspans": spanlimit.ScopeCost,
	"spans": spanlimit.SpanCost, "logrecords": spanlimit.SpanCost,
}

// LimitJSON removes the spans or log records that exceed the limits from OTLP requests in JSON, or from a list of spans.
// It does not decode them: the elements of their lists are their parts.
func LimitJSON(req []byte, budget *spanlimit.Budget) ([]byte, error) {
	if bytes.Count(req, []byte(","))+bytes.Count(req, []byte("[")) <= spanlimit.MaxParts {
		return req, nil
	}
	s := jsonLimiter{in: bom.Decode(req), budget: budget, out: make([]byte, 0, len(req))}
	parts := 0
	for s.peek() != 0 {
		if s.peek() == '[' {
			s.list(spanlimit.SpanCost, 0)
		} else {
			_, own := s.envelope(0)
			parts += own + 1
		}
	}
	switch {
	case s.malformed || s.at < len(s.in):
		return nil, fmt.Errorf("the JSON is malformed near byte %d", s.at)
	case parts > spanlimit.MaxParts:
		return nil, fmt.Errorf("the request has more than %d values that belong to no span", spanlimit.MaxParts)
	}
	return s.out, nil
}

// jsonLimiter copies JSON. It checks the syntax only as far as it must to find the spans.
type jsonLimiter struct {
	in, out   []byte
	at        int // in in
	budget    *spanlimit.Budget
	malformed bool
	open      []int // scratch space of value
}

// peek skips white space and returns the next byte. It returns 0 at the end and after an error.
func (s *jsonLimiter) peek() byte {
	for ; s.at < len(s.in) && !s.malformed; s.at++ {
		if c := s.in[s.at]; c != ' ' && c != '\n' && c != '\t' && c != '\r' {
			return c
		}
	}
	return 0
}

// expect skips a byte that must come next.
func (s *jsonLimiter) expect(c byte) {
	if s.peek() == c {
		s.at++
	} else {
		s.malformed = true
	}
}

// each copies the brackets of a list or an object, and calls copyOne for each of its items. It takes back the item if
// that returns false.
func (s *jsonLimiter) each(opening, closing byte, copyOne func() (keep bool)) {
	s.expect(opening)
	s.out = append(s.out, opening)
	first := len(s.out)
	for n := 0; s.peek() != closing && !s.malformed; n++ {
		if n > 0 {
			s.expect(',')
		}
		before := len(s.out)
		if before > first {
			s.out = append(s.out, ',')
		}
		if !copyOne() {
			s.out = s.out[:before]
		}
	}
	s.expect(closing)
	s.out = append(s.out, closing)
}

// list copies the spans, or the envelopes with spans, that fit. cost is that of an element, and depth is the number of
// envelopes around the list. It returns the number of spans that it has kept.
func (s *jsonLimiter) list(cost int64, depth int) (kept int) {
	s.each('[', ']', func() bool {
		if s.peek() == 'n' { // null is no element
			s.value()
			return false
		}
		if cost == spanlimit.SpanCost {
			span, parts := s.value()
			if s.malformed || !s.budget.Admit(len(span), translatedSize(cost, parts)) {
				return false
			}
			s.out = append(s.out, span...)
			kept++
			return true
		}
		spans, parts := s.envelope(depth)
		size := translatedSize(cost, parts)
		if reason := s.budget.Refusal(size); reason != "" || spans == 0 {
			s.budget.Drop(reason, spans)
			return false
		}
		s.budget.Spend(size)
		kept += spans
		return true
	})
	return kept
}

// envelope copies an object around spans. It returns the number of spans that it has kept, and its own parts.
func (s *jsonLimiter) envelope(depth int) (spans, parts int) {
	const levels = 3 // the request, a resource and a scope
	members := 0
	s.each('{', '}', func() bool {
		members++
		if members > usualMembers {
			parts++
		}
		key, _ := s.value()
		s.expect(':')
		s.out = append(append(s.out, key...), ':')
		if cost := listCosts[lenient.Fold(string(bytes.Trim(key, `"`)))]; cost > 0 && depth < levels && s.peek() == '[' {
			spans += s.list(cost, depth+1)
			return true
		}
		value, n := s.value()
		s.out = append(s.out, value...)
		parts += n
		return true
	})
	return spans, parts
}

// value skips a value, and returns it with the number of its parts.
func (s *jsonLimiter) value() (value []byte, parts int) {
	s.peek()
	start := s.at
	open := s.open[:0] // for each open list or object: how many more of its commas begin no part
	for ; s.at < len(s.in) && len(open) < maxJSONDepth; s.at++ {
		switch c := s.in[s.at]; c {
		case '"':
			s.skipString()
		case '{':
			open = append(open, usualMembers)
		case '[':
			open = append(open, 0)
			if !bytes.HasPrefix(s.in[s.at:], []byte("[]")) {
				parts++
			}
		case ',', ':', ']', '}':
			last := len(open) - 1
			switch {
			case last < 0:
				s.malformed = s.malformed || s.at == start
				s.open = open
				return bytes.TrimSpace(s.in[start:s.at]), parts
			case c == ']', c == '}':
				open = open[:last]
			case c == ',' && open[last] > 0:
				open[last]--
			case c == ',':
				parts++
			}
		}
	}
	s.malformed = true // a value is always inside a list or an object
	return nil, 0
}

// skipString moves from the opening quote of a string to its closing quote, or to the last byte.
func (s *jsonLimiter) skipString() {
	for s.at++; s.at < len(s.in) && s.in[s.at] != '"'; s.at++ {
		if s.in[s.at] == '\\' {
			s.at++
		}
	}
	s.at = min(s.at, len(s.in)-1)
}
