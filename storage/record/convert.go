package record

import (
	"cmp"
	"fmt"

	"github.com/clewtrace/clew/internal/protofield"
	"github.com/clewtrace/clew/storage/semconv"
	"github.com/clewtrace/clew/storage/tenant/reasons"
	"github.com/clewtrace/clew/storage/trace"
)

// Converter turns OTLP logs into the spans that store them. The zero Converter is ready to use. It is not safe
// for concurrent use.
type Converter struct {
	keep    Selection
	now     uint64
	out     []byte
	dropped map[string]int
	record  sent
	ids     numbering
	notes   Notes
	// These describe the current resource and scope.
	language  []byte
	hasLogger bool
}

// Notes describe the records of a request.
type Notes struct {
	Kept int
	// WithoutLevel counts the records of the kinds Log and Event that have a trace ID, but no level that can be read.
	WithoutLevel int
	// UnreadIDs counts the records that were dropped for lack of a trace ID, although their line seems to have one.
	UnreadIDs int
	// WrongTimes has the times of kept records that were in a wrong unit, or gave way to the observed time.
	WrongTimes []uint64
}

// Notes describes the request of the last Convert. The result is valid until the next call.
func (c *Converter) Notes() Notes { return c.notes }

// Convert returns an ExportLogsServiceRequest as an ExportTraceServiceRequest, and counts the records that it
// leaves out by reason. The result is valid until the next call. now is the time of arrival, which a record
// without any time gets, and by which List tells requests apart. An error means that the request is malformed.
func (c *Converter) Convert(req []byte, keep Selection, now uint64) (spans []byte, dropped map[string]int, err error) {
	c.ids.reset()
	c.notes = Notes{WrongTimes: c.notes.WrongTimes[:0]}
	c.keep, c.now, c.out, c.dropped = keep, now, c.out[:0], nil
	if _, err = c.envelope(req, 0); err == nil {
		c.ids.markShared(c.out, now)
	}
	return c.out, c.dropped, err
}

// envelopes are the messages around the records, outermost first, each with the field of its children. Their
// counterparts for spans have the same field numbers.
var envelopes = []struct {
	name     string
	children byte
}{{"ExportLogsServiceRequest", 1}, {"ResourceLogs", 2}, {"ScopeLogs", 2}}

// envelope copies the fields of a message, converts its children, and reports whether it has kept any.
func (c *Converter) envelope(b []byte, depth int) (kept bool, err error) {
	name, children := envelopes[depth].name, envelopes[depth].children
	for i := 0; i < len(b); {
		f, next := trace.NextField(b, i)
		switch {
		case next < 0, f.Num == uint32(children) && f.Wire != wireBytes:
			return false, fmt.Errorf("%s: byte %d of %d cannot be read", name, i, len(b))
		case f.Num == uint32(children):
			keptChild, err := c.child(f.Data, depth)
			if err != nil {
				return false, err
			}
			kept = kept || keptChild
		default:
			c.out = append(c.out, b[i:next]...)
		}
		i = next
	}
	return kept, nil
}

// child writes a child of the envelope at a depth, unless nothing in it is kept.
func (c *Converter) child(b []byte, depth int) (kept bool, err error) {
	switch depth {
	case 0:
		c.language = languageOf(b)
	case 1:
		c.hasLogger = namesLogger(string(field(field(b, 1), 1)))
	}
	before := len(c.out)
	var start int
	c.out, start = open(c.out, envelopes[depth].children)
	if depth+1 < len(envelopes) {
		kept, err = c.envelope(b, depth+1)
	} else {
		kept = c.convertRecord(b)
	}
	if kept {
		c.out = trace.CloseField(c.out, start)
	} else {
		c.out = c.out[:before]
	}
	return kept, err
}

// convertRecord writes the fields of a record's span, or counts why the record is not kept.
func (c *Converter) convertRecord(b []byte) (kept bool) {
	r := &c.record
	switch {
	case c.keep.Off:
		c.drop(reasons.LogsDisabled)
		return false
	case !r.read(b), !r.hasWellFormedIDs():
		c.drop(reasons.MalformedRecord)
		return false
	}
	r.setSender(c.language, c.hasLogger)
	isUnread := r.findIDs()
	id, hasTrace := trace.IDFromBytes(r.traceID)
	if hasTrace {
		return c.selectRecord(r, id)
	}
	if isUnread {
		c.notes.UnreadIDs++
	}
	c.drop(reasons.NoTrace)
	return false
}

// selectRecord is convertRecord for a record of a trace.
func (c *Converter) selectRecord(r *sent, id trace.ID) (kept bool) {
	r.findSeverity()
	if !r.exposeMembers(c.keep.HidesMember) { // a copy could hold what is hidden
		r.copyException(c.keep.Hides)
	}
	kind := r.kind()
	if r.severity == 0 && (kind == Log || kind == Event) {
		c.notes.WithoutLevel++
	}
	if !c.keep.keeps(r, kind) {
		c.drop(reasons.LowSeverity)
		return false
	}
	if c.keep.WithoutText {
		r.removeTexts()
	}
	c.notes.Kept++
	c.writeSpan(r, id, kind)
	return true
}

func (c *Converter) drop(reason string) {
	if c.dropped == nil {
		c.dropped = map[string]int{}
	}
	c.dropped[reason]++
}

// The kind of every record's span is internal, which keeps it out of the service graph.
const kindInternal = 1

const kindServer = 2

// statusError is a Status with the code for errors.
var statusError = []byte{3<<3 | wireVarint, 2}

func (c *Converter) writeSpan(r *sent, id trace.ID, kind Kind) {
	var parent trace.SpanID
	copy(parent[:], r.spanID)
	at := inNanoseconds(r.timeOr(c.now), c.now)
	own := c.ids.next(trace.RecordHash(id, parent, at))
	if given := cmp.Or(r.time, r.observed); inWrongUnit(given) || given != 0 && given != at {
		c.notes.WrongTimes = append(c.notes.WrongTimes, given)
	}

	b := appendField(c.out, spanTraceID, id[:])
	b = appendField(b, spanID, own[:])
	if !parent.IsZero() {
		b = appendField(b, spanParent, parent[:])
	}
	b = appendField(b, spanName, string(kind))
	b = protofield.AppendNumber(b, spanKind, kindInternal)
	b = appendTime(b, spanStart, at)
	b = appendTime(b, spanEnd, at)
	b, event := open(b, spanEvents)
	b = trace.CloseField(appendEvent(b, r, kind, at), event)
	if kind == Exception {
		b = appendField(b, spanStatus, statusError)
	}
	c.out = appendMark(b, alone)
}

func appendEvent(b []byte, r *sent, kind Kind, at uint64) []byte {
	b = appendFields(b, r, kind, at)
	for _, kv := range r.attributes {
		b = appendField(b, eventAttributes, kv)
	}
	return protofield.AppendNumber(b, eventDropped, r.dropped)
}

// appendFields appends what a record's event has before the record's own attributes.
func appendFields(b []byte, r *sent, kind Kind, at uint64) []byte {
	b = appendTime(b, eventTime, at)
	if kind == Message || kind == Event {
		b = appendField(b, eventName, r.name)
	} else {
		b = appendField(b, eventName, string(kind))
	}
	if kind == Exception && len(r.name) > 0 && len(r.nameInAttribute) == 0 {
		b = appendText(b, semconv.EventName, r.name)
	}
	if r.severity > 0 {
		b = appendInt(b, semconv.LogSeverity, r.severity)
	}
	if len(r.severityText) > 0 {
		b = appendText(b, semconv.LogSeverityText, r.severityText)
	}
	if len(r.body) > 0 {
		b = appendAttribute(b, semconv.LogBody, r.body)
	}
	return b
}
