package storage

import (
	"context"
	"encoding/hex"
	"math"
	"strconv"
	"strings"
)

// Sought is a value that is looked for without its key, as somebody has written it down. A text fits
// in any case, a number if it is written so, bytes by their hexadecimal digits, and a list if one of
// its elements does.
type Sought struct {
	text            string
	bytes           string // empty: the text is not hexadecimal
	integer         int64
	double          float64
	isInt, isDouble bool
}

// NewSought reads a text as everything that it can stand for.
func NewSought(text string) *Sought {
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

// In returns v, or its first element that fits; nil if nothing does.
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
	case List:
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

// IsText reports whether a text fits. Of the few letters whose cases differ in length it takes the
// same case, so that most texts are told apart by their length.
func (s *Sought) IsText(text string) bool {
	return len(text) == len(s.text) && strings.EqualFold(text, s.text)
}

// MayBe reports whether some value of a type fits.
func (s *Sought) MayBe(t ValueType) bool {
	return t == Text || t == List || t == Int && s.isInt || t == Double && s.isDouble || t == Bytes && s.bytes != ""
}

// MayBeSpanID reports whether some span ID fits.
func (s *Sought) MayBeSpanID() bool { return len(s.bytes) == 8 }

// Integer returns the one that fits, if there is one.
func (s *Sought) Integer() (n int64, ok bool) { return s.integer, s.isInt }

// Seeker is a Batch that finds out where a value stands for less than a Column of each attribute
// costs. Answers do not depend on it.
type Seeker interface {
	Batch
	// AttributesWith returns the attributes of spans, resources, scopes, events and links in which a
	// row may have the value, each once or more. All that have it are among them.
	AttributesWith(ctx context.Context, s *Sought) ([]Field, error)
	// SeekBytes estimates what AttributesWith reads of files, at most.
	SeekBytes(s *Sought) int64
}
