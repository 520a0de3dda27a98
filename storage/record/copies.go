package record

import (
	"bytes"
	"encoding/binary"
	"iter"
	"slices"

	"github.com/clewtrace/clew/storage/semconv"
	"github.com/clewtrace/clew/storage/trace"
)

// A record has no ID, and a request may have the same line several times. So among equal records of one span and time,
// a trace shows as many as one request has had: those of other requests were sent again.
//
// For that, a record that shares its span and time with others of its request carries a mark of that request. Any other
// is stored as the same span whenever it is sent, which counts once like any duplicate. Nothing that is stored is a hash
// of the content, or it would let somebody test guesses of a value that was dropped or redacted.
//
// Nothing tells the retry of a record without a time from the same line logged again.

// mark is the field flags of a record's span. It is 0 in the records of releases up to 0.6.0.
type mark uint32

const (
	// alone marks a record that is the only one of its span and time in its request.
	alone mark = 1
	// The mark of any other has the bit shared, a number for the request, and in keyBits the result of countKeys.
	shared  mark = 1 << 31
	keyBits mark = 0xff
	// requestShift leaves out the bits by which OTLP says that a parent is remote.
	requestShift = 10
)

// request is equal for the records of one span and time that have come together.
func (m mark) request() mark {
	if m&shared == 0 {
		return m
	}
	return m &^ keyBits
}

// numbering gives the records of a request their span IDs and their marks. An instant is a trace.RecordHash.
type numbering struct {
	instants []uint64          // of each record
	counts   map[uint64]uint32 // by instant
}

func (n *numbering) reset() {
	if n.counts == nil {
		n.counts = map[uint64]uint32{}
	}
	clear(n.counts)
	n.instants = n.instants[:0]
}

// next returns the span ID of a record. Its first half counts the records of the instant, which keeps them apart and in
// their order.
func (n *numbering) next(instant uint64) (id trace.SpanID) {
	n.instants = append(n.instants, instant)
	n.counts[instant]++
	binary.BigEndian.PutUint32(id[:], n.counts[instant])
	binary.BigEndian.PutUint32(id[4:], uint32(instant))
	return id
}

// markShared marks the records that share an instant. spans is the converted request, in which each span ends with the
// mark alone. The time of its arrival tells it from other requests.
func (n *numbering) markShared(spans []byte, arrival uint64) {
	if len(n.counts) == len(n.instants) {
		return
	}
	i := 0
	for span := range spansIn(spans) {
		if n.counts[n.instants[i]] > 1 {
			m := shared | mark(arrival)<<requestShift | countKeys(field(span, spanEvents))
			binary.LittleEndian.PutUint32(span[len(span)-4:], uint32(m))
		}
		i++
	}
}

// spansIn yields the spans of an ExportTraceServiceRequest.
func spansIn(request []byte) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for resource := range messages(request, 1) {
			for scope := range messages(resource, 2) {
				for span := range messages(scope, 2) {
					if !yield(span) {
						return
					}
				}
			}
		}
	}
}

// countKeys returns the low bits of the number of attributes in an event, with the members of their maps. Dropping,
// redacting and truncating change it.
func countKeys(event []byte) mark {
	n := 0
	for _, value := range pairs(event, eventAttributes) {
		n += 1 + countMembers(value, 0)
	}
	return mark(n) & keyBits
}

func countMembers(value []byte, depth int) (n int) {
	if depth > maxValueDepth {
		return 0
	}
	for _, inner := range pairs(field(value, valueMap), 1) {
		n += 1 + countMembers(inner, depth+1)
	}
	for element := range messages(field(value, valueList), 1) {
		n += countMembers(element, depth+1)
	}
	return n
}

// hasLostValues reports whether Clew has removed something from a shared record. It may then equal a different one.
func (r *Record) hasLostValues() bool {
	isTextRemoved := bytes.Equal(valueIn(r.Event, eventAttributes, semconv.LogBody), removedBody)
	return r.mark&shared != 0 && (isTextRemoved || countKeys(r.Event) != r.mark&keyBits)
}

// withoutCopies removes the records that were sent again from a list that is sorted by time and ID.
func withoutCopies(list []Record) []Record {
	kept := list[:0]
	for len(list) > 0 {
		n, isMixed := 1, false
		for ; n < len(list) && list[n].Time == list[0].Time; n++ {
			isMixed = isMixed || list[n].mark.request() != list[0].mark.request()
		}
		ofTime := list[:n]
		if isMixed {
			ofTime = distinct(ofTime)
		}
		kept = append(kept, ofTime...)
		list = list[n:]
	}
	return kept
}

// distinct is withoutCopies for records of one time. Different lines must not become one, so equal records that have lost
// values are copies only at the same position, as in a request that is repeated whole.
func distinct(list []Record) (kept []Record) {
	type line struct {
		content [32]byte
		id      trace.SpanID
	}
	type sending struct {
		line
		request mark
	}
	lines := make([]line, len(list))
	inDoubt := map[[32]byte]bool{}
	for i := range list {
		lines[i].content = list[i].content()
		if list[i].hasLostValues() {
			inDoubt[lines[i].content] = true
		}
	}
	sent, shown := map[sending]int{}, map[line]int{}
	for i, r := range slices.Backward(list) { // the copy with the highest position stays behind its predecessors
		l := lines[i]
		if inDoubt[l.content] {
			l.id = r.id
		}
		in := sending{l, r.mark.request()}
		sent[in]++
		if sent[in] > shown[l] {
			shown[l]++
			kept = append(kept, r)
		}
	}
	slices.Reverse(kept)
	return kept
}

// content identifies all of a record but its ID and its mark, however it is encoded.
func (r *Record) content() [32]byte {
	span := appendField(nil, spanParent, r.Span[:])
	span = appendField(span, spanEvents, r.Event)
	id, _ := trace.Identity(r.source.resource, r.scope, span) // all three are from an assembled trace
	return id
}
