package spanfile

import (
	"bytes"
	"io"
	"strings"
)

const (
	// requestStart begins each line of the Collector. A Collector that was killed in the middle of a line
	// appends the next one to it.
	requestStart = `{"resourceSpans":`
	// maxAppendedBytes limits how far such a line is examined, because undamaged documents have that text too.
	maxAppendedBytes = 8 << 20
)

// text divides a stream into JSON documents, so that a damaged one cannot swallow the next. A document may have
// any number of lines. It ends before a line that cannot be its continuation.
//
// Call next, Read up to the end of the document, and finish.
type text struct {
	in *window

	line, nextLine int // the numbers of the line that was read last, and of the one at the position
	zeroBytes      int64
	// isRemnant is set if the document is an element of a list or an object whose beginning was damaged.
	isRemnant bool

	last        byte // of the document so far, without spaces; 0 at its start
	ended       bool
	atLineStart bool
	isDamaged   bool // the position is in or right after a document that could not be read
}

// next moves to the start of a document, and reports whether there is one.
func (t *text) next() bool {
	t.skipSpace()
	t.isRemnant = t.isDamaged && t.ahead(false) == element
	t.last, t.ended, t.isDamaged = 0, false, t.isRemnant
	return len(t.in.peek(1)) > 0
}

// finish skips the rest of the document.
func (t *text) finish(isDamaged bool) {
	t.isDamaged = t.isDamaged || isDamaged
	_, _ = io.Copy(io.Discard, t) // t.in keeps the error
}

// Read implements io.Reader. It returns at most one line at a time.
func (t *text) Read(p []byte) (int, error) {
	b := t.in.peek(len(requestStart))
	if t.ended || len(b) == 0 {
		return 0, io.EOF
	}
	if isBreak(b[0]) {
		p[0] = t.skipSpace()
		t.ended = len(t.in.peek(1)) == 0 || t.startsDocument(false)
		if t.ended {
			return 0, io.EOF
		}
		t.atLineStart = true
		return 1, nil
	}
	if t.atLineStart { // the break itself may have shown the damage
		t.ended = t.isDamaged && t.startsDocument(false)
	} else {
		t.ended = t.last != 0 && bytes.HasPrefix(b, []byte(requestStart)) && t.startsDocument(true)
	}
	t.atLineStart = false
	if t.ended {
		return 0, io.EOF
	}
	b = t.in.peek(1)
	n := 1
	for n < min(len(b), len(p)) && !isBreak(b[n]) && !mayStartRequest(b[n:]) {
		n++
	}
	if words := bytes.TrimRight(b[:n], " \t"); len(words) > 0 {
		t.last = words[len(words)-1]
	}
	t.line = t.nextLine
	return t.in.Read(p[:n])
}

// isBreak reports whether a byte ends a line. No control character can be part of a value.
func isBreak(c byte) bool { return c < ' ' && c != '\t' }

func opensValue(c byte) bool { return c == '{' || c == '[' }

// mayStartRequest reports whether b starts with requestStart, as far as b goes.
func mayStartRequest(b []byte) bool {
	n := min(len(b), len(requestStart))
	return b[0] == '{' && string(b[:n]) == requestStart[:n]
}

// skipSpace skips what may stand between two documents. It returns the byte that stands for it within a document:
// a line break, or a byte that is invalid there.
func (t *text) skipSpace() byte {
	stands := byte('\n')
	for {
		b := t.in.peek(len(utf8BOM))
		switch {
		case bytes.HasPrefix(b, []byte(utf8BOM)): // of files that were joined
			t.in.skip(len(utf8BOM))
			continue
		case len(b) == 0 || b[0] > ' ':
			return stands
		case b[0] == '\n':
			t.nextLine++
		case b[0] == 0:
			t.zeroBytes++
			stands = 0
		case b[0] != '\r' && isBreak(b[0]):
			stands = b[0]
		}
		t.in.skip(1)
	}
}

// startsDocument reports whether a new document starts at the position, which may be in the middle of a line.
func (t *text) startsDocument(midLine bool) bool {
	if !opensValue(t.in.peek(1)[0]) {
		return false
	}
	if strings.IndexByte("[,:", t.last) < 0 { // the document expects no value
		return true
	}
	shape := t.ahead(midLine)
	return shape == alone || shape == element && t.isDamaged
}

// shape is what a list or an object at the position looks like.
type shape int

const (
	unclosed shape = iota // it does not end in its line
	element               // what follows it continues a larger document
	alone
)

// ahead examines the value at the position. It only matches brackets.
func (t *text) ahead(midLine bool) shape {
	limit := maxItemBytes
	if midLine {
		limit = maxAppendedBytes
	}
	depth, inString, escaped := 0, false, false
	for i := range limit {
		b := t.in.peek(i + len(requestStart))[i:]
		switch {
		case len(b) == 0 || isBreak(b[0]) || i == 0 && !opensValue(b[0]):
			return unclosed
		case midLine && i > 0 && mayStartRequest(b): // it gets its own turn, which keeps the time linear
			return unclosed
		case inString:
			inString, escaped = escaped || b[0] != '"', !escaped && b[0] == '\\'
		case b[0] == '"':
			inString = true
		case opensValue(b[0]):
			depth++
		case b[0] == '}' || b[0] == ']':
			depth--
		}
		if depth == 0 {
			return t.shapeBefore(i + 1)
		}
	}
	return unclosed
}

// shapeBefore returns the shape of the value that ends at an offset.
func (t *text) shapeBefore(end int) shape {
	const maxSpace = 64 << 10
	for i := end; i < end+maxSpace; i++ {
		b := t.in.peek(i + 1)[i:]
		if len(b) > 0 && strings.IndexByte(",]}", b[0]) >= 0 {
			return element
		}
		if len(b) == 0 || b[0] > ' ' {
			break
		}
	}
	return alone
}
