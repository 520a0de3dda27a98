package record

import (
	"bytes"
	"encoding/binary"

	"github.com/cespare/xxhash/v2"

	"github.com/clewtrace/clew/storage/trace"
)

// A record that is sent again is usually stored as an equal span, which counts once like any duplicate. If it shares its
// time with others, it may have another position in the second request, and so another ID. The ID therefore also says
// which repetition of its text the record is, and List leaves out an equal record of the same repetition.
//
// Different lines must never become one, so both copies stay where that is in doubt. Nothing tells the retry of a record
// without a time from the same line logged again.

// instant identifies the records of one span and time. It is the hash of those.
type instant uint64

func instantOf(id trace.ID, span trace.SpanID, at uint64) instant {
	return instant(trace.RecordHash(id, span, at))
}

// numbering gives the records of a request their span IDs.
type numbering struct {
	positions   map[instant]uint32
	repetitions map[textAt]uint32
}

// textAt is the hash of a text, at an instant.
type textAt struct {
	instant
	text uint64
}

func (n *numbering) reset() {
	if n.positions == nil {
		n.positions, n.repetitions = map[instant]uint32{}, map[textAt]uint32{}
	}
	clear(n.positions)
	clear(n.repetitions)
}

// next returns the span ID of a record with a body. Its first half counts the records of the instant, which keeps them
// apart and in their order. Its second half is the instant, plus the repetition for all but the first record. No hash
// of the content is in it, or it would let somebody test guesses of a value that was dropped or redacted.
func (n *numbering) next(at instant, body []byte) (id trace.SpanID) {
	key := textAt{at, xxhash.Sum64(lastingText(body))}
	n.positions[at]++
	n.repetitions[key]++
	second := uint32(at)
	if n.positions[at] > 1 {
		second += n.repetitions[key]
	}
	binary.BigEndian.PutUint32(id[:], n.positions[at])
	binary.BigEndian.PutUint32(id[4:], second)
	return id
}

// lastingText returns a body if dropping or redacting can only remove it whole, and otherwise nothing. They reach into
// attributes, maps and JSON, so records that differ only there must be different repetitions.
func lastingText(body []byte) []byte {
	text := field(body, valueString)
	if bytes.IndexByte(text, '{') >= 0 {
		return nil
	}
	return text
}

// repetitionOf returns the repetition in a record's ID, from 1. It is 0 where releases up to 0.6.0 have not counted it.
func repetitionOf(id trace.SpanID, at instant) uint32 {
	if binary.BigEndian.Uint32(id[:]) == 1 {
		return 1
	}
	return binary.BigEndian.Uint32(id[4:]) - uint32(at)
}

// copies recognizes the records of a trace that were sent again.
type copies map[identity]bool

type identity struct {
	instant
	repetition      uint32
	resource, event uint64 // hashes
	scope           string
}

// isCopy reports whether it has been asked about another copy of a record. The record must have a body, because different
// lines can be equal once theirs is redacted.
func (c copies) isCopy(id trace.ID, r *Record, resource uint64) bool {
	at := instantOf(id, r.Span, r.Time)
	key := identity{at, repetitionOf(r.id, at), resource, xxhash.Sum64(r.Event), r.Scope}
	seen := c[key]
	c[key] = key.repetition > 0
	return seen
}
