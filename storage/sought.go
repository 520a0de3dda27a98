package storage

import (
	"context"
	"encoding/hex"
	"math"
	"strconv"
	"strings"

	"github.com/clewtrace/clew/internal/validtext"
)

// Sought is a value that a user typed, to be searched for under any key. Strings match case-insensitively.
// A number matches if it formats to the same text, bytes match their hexadecimal digits, and a list or
// a map matches if one of its values does, at any depth.
type Sought struct {
	text            string
	bytes           string // empty if the text is not hexadecimal
	integer         int64
	double          float64
	isInt, isDouble bool
	repaired        bool // text may stand for invalid UTF-8, and is collapsed
}

// NewSought parses text as every type that it can represent.
func NewSought(text string) *Sought {
	if validtext.MayBeRepaired(text) {
		return &Sought{text: validtext.Collapse(text), repaired: true}
	}
	s := &Sought{text: text}
	if b, err := hex.DecodeString(text); err == nil {
		s.bytes = string(b)
	}
	if n, err := strconv.ParseInt(text, 10, 64); err == nil {
		s.integer, s.isInt = n, strconv.FormatInt(n, 10) == text
	}
	if f, err := strconv.ParseFloat(text, 64); err == nil && !math.IsInf(f, 0) && !math.IsNaN(f) {
		s.double, s.isDouble = f, strconv.FormatFloat(f, 'f', -1, 64) == text || strconv.FormatFloat(f, 'g', -1, 64) == text
	}
	return s
}

// In returns v if it matches, or the first value in it that does, or nil.
func (s *Sought) In(v *Value) *Value {
	fits := false
	switch v.Type {
	case Text:
		fits = s.IsText(v.Text)
	case Int:
		fits = s.isInt && int64(v.Num) == s.integer
	case Double:
		fits = s.isDouble && math.Float64frombits(v.Num) == s.double
	case Bytes:
		fits = s.bytes != "" && v.Text == s.bytes
	case List, Map:
		for i := range v.List {
			if e := s.In(&v.List[i]); e != nil {
				return e
			}
		}
	}
	if !fits {
		return nil
	}
	return v
}

// IsText reports whether a string matches. It compares lengths first, which rejects most strings quickly.
// The few letters whose cases differ in byte length therefore match only in the same case.
func (s *Sought) IsText(text string) bool {
	if s.repaired {
		text = validtext.Collapse(text)
	}
	return len(text) == len(s.text) && strings.EqualFold(text, s.text)
}

// MayBe reports whether a value of type t can match.
func (s *Sought) MayBe(t ValueType) bool {
	return t == Text || t == List || t == Map || t == Int && s.isInt || t == Double && s.isDouble || t == Bytes && s.bytes != ""
}

// MayBeSpanID reports whether a span ID can match.
func (s *Sought) MayBeSpanID() bool { return len(s.bytes) == 8 }

// Integer returns the integer that matches, if there is one.
func (s *Sought) Integer() (n int64, ok bool) { return s.integer, s.isInt }

// Seeker is a Batch that can find the attributes that hold a value more cheaply than by reading the Column
// of each attribute. It is only an optimization.
type Seeker interface {
	Batch
	// AttributesWith returns every attribute of spans, resources, scopes, events and links that has the
	// value in some row. The result may contain false positives and repeats.
	AttributesWith(ctx context.Context, s *Sought) ([]Field, error)
	// SeekBytes estimates the most bytes that AttributesWith would read from files.
	SeekBytes(s *Sought) int64
}
